/** The app of docs/caching/loading.md in three processes, with other caches and timeouts. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import process from 'node:process';
import { test } from 'node:test';

import { examplesOf } from '../../lib/manual/examples.mjs';
import { textOf } from '../../lib/manual/manual.mjs';
import { PATIENCE } from '../../lib/servers/gateway.mjs';
import { Native, root } from '../../lib/servers/native.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer } from '../../lib/time/leases.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const exampleOf = async (heading) =>
  examplesOf(await textOf(`caching/loading.md#${heading}`))[0].code;
const USERS = await exampleOf('Cache a database query');
const NEWS = await exampleOf('Stale-while-revalidate and stale-if-error');

/** Returns the declarations of an example, with a distributed cache. The test makes its calls. */
function declarationsOf(example, backend) {
  return example
    .replace(/^(import|await|time \+=) .*\n/gm, '')
    .replace(/^ {2}(maxSize|evictionPolicy|clock):.*\n/gm, '')
    .replace("timeout: '2s'", `timeout: ${LONG_TIMEOUT_MS}`)
    .replace('new TTLCache({', `new DistributedCache({ ${backend}, timeout: ${LONG_TIMEOUT_MS},`);
}

const programOf = (backend) => `
import { mock } from 'node:test';
import { Redis } from 'ioredis';
import { DistributedCache } from './pkg/cluster.js';
import { redisEngine } from './pkg/redis.js';
${declarationsOf(USERS, backend)}
${declarationsOf(NEWS, backend)}
const queries = mock.method(database, 'user').mock;
const errors = [];
news.on('error', ({ error }) => errors.push(error.cause.message));
process.on('message', async (code) => process.send([await eval(code)]));
`;

/** Starts the app. Returns a function that resolves with the value of an expression in it. */
function startApp(t, backend) {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', programOf(backend)], {
    cwd: root,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  t.after(() => child.kill());
  let call;
  child.on('message', ([value]) => call.resolve(value));
  child.on('exit', () => call.reject(new Error(`the app has ended during ${call.code}`)));
  return (code) =>
    new Promise((resolve, reject) => {
      call = { code, resolve, reject };
      child.send(code);
    });
}

function assertOne(loads, lease) {
  assert.ok(loads === 1 || (loads > 1 && lease.mayHaveEnded), `${loads} loads`);
}

async function checkApp(t, backend) {
  const apps = [0, 1, 2].map(() => startApp(t, backend));
  const [one, two, three] = apps;
  const inAll = (code) => Promise.all(apps.map((app) => app(code)));
  const sum = async (code) => (await inAll(code)).reduce((a, b) => a + b);
  await inAll('Promise.all([users.connect(), news.connect()])');

  for (let round = 0; round < 2; round++) {
    await inAll('queries.resetCalls()');
    const lease = new LeaseTimer();
    const users = await inAll('Promise.all(Array.from({ length: 100 }, () => user(7)))');
    assert.deepEqual(users.flat(), Array(300).fill({ id: 7, name: 'Ada' }));
    assertOne(await sum('queries.callCount()'), lease);
    assert.equal(await two("users.invalidateTags('users')"), 1);
  }

  // Where the guide waits for time to pass, the test calls `expire` or `delete` instead.
  assert.equal(await one("news.getOrSet('front', load)"), 'edition 1');
  await inAll('edition = 1');
  await two("news.expire('front')");
  const lease = new LeaseTimer();
  assert.ok((await inAll("news.getOrSet('front', load)")).includes('edition 1'));
  await until('it is refreshed', async () => (await three("news.get('front')")) === 'edition 2');
  assertOne(await sum('edition - 1'), lease);

  await two("news.expire('front')");
  const failing = "news.getOrSet('front', fails, { staleWhileRevalidate: 0 }).catch(String)";
  assert.deepEqual(await inAll(failing), Array(3).fill('edition 2'));
  assert.deepEqual(new Set((await inAll('errors')).flat()), new Set(['no network']));
  await two("news.delete('front')");
  assert.equal(await three(failing), 'Error: no network');
}

test('three processes on nodes share queries, tags and stale values', async (t) => {
  const nodes = await Promise.all([0, 1, 2].map(() => Native.start({ env: PATIENCE })));
  t.after(() => Promise.all(nodes.map((node) => node.end())));
  await checkApp(t, `nodes: ${JSON.stringify(nodes.map(({ ws }) => ws))}`);
});

test('three processes on Redis share queries, tags and stale values', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  t.after(() => servers.stop());
  await checkApp(t, `engine: redisEngine({ client: new Redis(${servers.port}, '127.0.0.1') })`);
});
