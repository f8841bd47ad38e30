/** `upstashEngine` with the real client, against a stand-in for the service. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, afterEach, test } from 'node:test';
import { inspect } from 'node:util';

import { build } from 'esbuild';

import { checkDriver, upstashEngine } from '../../../pkg/engine.js';
import { redisEngine } from '../../../pkg/redis.js';
import { unrunExamples } from '../../lib/manual/manual.mjs';
import { inRoot, makeProject } from '../../lib/projects/project.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';
import { manifestOf, startMiniflare, textBindings } from '../../lib/servers/miniflare.mjs';
import { TOKEN, Upstash, upstashAt } from '../../lib/servers/upstash.mjs';
import { loadSource } from '../../lib/source.mjs';
import { letTimePass, LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const upstash = await Upstash.start();
after(() => upstash.stop());
afterEach(() => {
  upstash.beforeRun = () => undefined;
  upstash.beforeAnswer = () => undefined;
  return upstash.primary.flushall();
});
const { upstashDriver } = await loadSource('cluster/engines/upstash/engine.ts');

const range = (count) => Array.from({ length: count }, (_, at) => at);
const isWrite = (commands) => String(commands[0][3]).includes('@receipt:');
const BYTES = Uint8Array.of(1, 2, 3);

function open(t, clientOptions = {}, prefix = 'shop:') {
  const client = upstashAt(upstash.port, clientOptions);
  const cache = newCache({ engine: upstashEngine({ client, prefix }) });
  t.after(() => cache.close());
  return cache;
}

const newDriver = () => upstashDriver({ client: upstashAt(upstash.port) });

function writeOf(how = {}) {
  const { signal } = new AbortController();
  return { ttl: Infinity, ifAbsent: false, deadline: Date.now() + LONG_TIMEOUT_MS, signal, ...how };
}

/** Loses the answer of the next write that `isChosen`, after `meanwhile` has run. */
function loseAnswer(meanwhile, isChosen = () => true) {
  upstash.beforeAnswer = async (commands) => {
    if (!isWrite(commands) || !isChosen(commands[0].join())) return undefined;
    upstash.beforeAnswer = () => undefined;
    await meanwhile();
    return 'lost';
  };
}

test('the driver passes checkDriver', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const line = await TcpProxy.forTest(t, upstash.port);
  const ports = [line.port, upstash.port];
  const openDriver = () => upstashDriver({ client: upstashAt(ports.shift()) });
  const { passed } = await checkDriver(openDriver, { disconnect: () => line.reset() });
  assert.equal(passed.length, 11);
});

test('clients with any options share entries, and stay as they were', async (t) => {
  const caches = [
    {},
    { responseEncoding: 'base64' },
    { automaticDeserialization: false, enableAutoPipelining: false, readYourWrites: false },
  ].map((options) => open(t, options));
  const keys = ['7', '"', 'null', 'é\0*'];
  for (const [at, writer] of caches.entries()) {
    await writer.setMany(keys.map((key) => [key, { at }]));
    for (const reader of caches) {
      assert.deepEqual(await reader.getMany(keys), new Map(keys.map((key) => [key, { at }])));
      assert.deepEqual(new Set(await Array.fromAsync(reader.keys())), new Set(keys));
    }
  }
  const client = upstashAt(upstash.port);
  await newCache({ engine: upstashEngine({ client }) }).set('k', 1);
  assert.deepEqual(await client.eval('return ARGV[1]', [], ['{"a":1}']), { a: 1 });
});

test('a hit is one request, apart from the pipeline of the application', async () => {
  const client = upstashAt(upstash.port);
  const users = newCache({ engine: upstashEngine({ client }) }).namespace('users');
  const load = () => users.getOrSet('7', () => 'Ada', { tags: ['user:7'] });
  await load();
  upstash.requests = [];
  await Promise.all([load(), client.incr('views')]);
  const names = upstash.requests.map((commands) => commands.map(([name]) => name).join());
  assert.deepEqual(names.sort(), ['eval', 'incr']);
});

test('a batch of 100 misses keeps to the 50 requests that a free worker may send', async (t) => {
  // No lease is renewed, however slow the machine is.
  t.mock.timers.enable({ apis: ['setInterval'] });
  const users = open(t).namespace('users');
  const keys = range(100).map(String);
  upstash.requests = [];
  await users.getOrSetMany(keys, () => new Map(keys.map((key) => [key, key])));
  assert.deepEqual([...(await users.getMany(keys)).values()], keys);
  assert.equal(await users.deleteMany([...keys, 'none']), 100);
  assert.ok(upstash.requests.length <= 50, `${upstash.requests.length} requests`);
});

test('a write that the client repeats does not bring an invalidated marker back', async (t) => {
  const [one, two] = [open(t), open(t)];
  const tags = ['users'];
  let wasLost = false;
  const storeAndInvalidate = async () => {
    await two.set('ada', 'old', { tags });
    assert.equal(await two.get('ada'), 'old');
    await two.invalidateTags('users');
    wasLost = true;
  };
  loseAnswer(storeAndInvalidate, (text) => text.includes('tusers'));
  await one.set('grace', 'new', { tags });
  assert.deepEqual([wasLost, await two.get('ada')], [true, undefined]);
});

test('a repeated write acts once, and reports what it did the first time', async () => {
  const [one, two] = [newDriver(), newDriver()];
  for (const kind of ['always', 'ifAbsent', 'ifVersion']) {
    const ifVersion = kind === 'ifVersion' ? await one.set('k', BYTES, writeOf()) : undefined;
    loseAnswer(() => two.clear(writeOf()));
    const version = await one.set(
      'k',
      BYTES,
      writeOf({ ifAbsent: kind === 'ifAbsent', ifVersion }),
    );
    assert.equal(typeof version, 'string', kind);
    assert.deepEqual(await two.get(['k'], writeOf()), [undefined], kind);
  }
});

test('a write that is repeated after its receipt has expired rejects', async (t) => {
  const driver = newDriver();
  const { now } = Date;
  loseAnswer(async () => {
    await upstash.primary.flushall();
    t.mock.method(Date, 'now', () => now() + LONG_TIMEOUT_MS);
    // The server's clock cannot be set, so the deadline in the request is.
    upstash.beforeRun = ([words]) => words.splice(5, 1, '1');
  });
  await assert.rejects(driver.set('k', BYTES, writeOf({ ifAbsent: true })), /not known whether/);
});

test("a write keeps its deadline, however far this machine's clock is off", async (t) => {
  const { now } = Date;
  for (const offMs of [3_600_000, -3_600_000]) {
    t.mock.method(Date, 'now', () => now() + offMs);
    const driver = newDriver();
    assert.equal(typeof (await driver.set('early', BYTES, writeOf())), 'string');
    upstash.beforeRun = () => letTimePass(150);
    const late = await driver.set('late', BYTES, writeOf({ deadline: Date.now() + 100 }));
    upstash.beforeRun = () => undefined;
    assert.deepEqual([late, await driver.get(['late'], writeOf())], [undefined, [undefined]]);
  }
});

test('a batch of the largest values keeps to the limit of a request', async (t) => {
  const cache = open(t);
  const values = new Map(range(9).map((at) => [`k${at}`, new Uint8Array(2 ** 20 - 20).fill(at)]));
  await cache.setMany(values);
  assert.deepEqual(await cache.getMany([...values.keys()]), values);
});

test('clear and keys leave other prefixes, redisEngine and other programs alone', async (t) => {
  const viaRedis = newCache({ engine: redisEngine({ client: upstash.primary, prefix: 's*:' }) });
  t.after(() => viaRedis.close());
  const caches = [viaRedis, ...['s*:', 's*:a', 'shop:'].map((prefix) => open(t, {}, prefix))];
  await upstash.primary.mset(range(2500).flatMap((at) => [`other:${at}`, at]));
  const fill = (cache, at) => cache.setMany({ a: at, ab: at, b: at });
  await Promise.all(caches.map(fill));
  for (const [cleared, cache] of caches.entries()) {
    await cache.clear();
    for (const [at, other] of caches.entries()) {
      const expected = at === cleared ? [[], undefined] : [['a', 'ab', 'b'], at];
      const keys = await Array.fromAsync(other.keys());
      assert.deepEqual([keys.sort(), await other.get('ab')], expected);
    }
    await fill(cache, cleared);
  }
  assert.equal((await upstash.primary.keys('other:*')).length, 2500);
});

test('a row of another program is an error until it is deleted', async (t) => {
  const cache = open(t);
  await upstash.primary.set('shop:\uFFFFtidecache:@upstash:k', 'foreign');
  await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_FORMAT', message: /delete the key/ });
  await cache.delete('k');
  assert.equal(await cache.get('k'), undefined);
});

test("a wrong token rejects despite 'load', and no error quotes the request", async (t) => {
  const cache = open(t, { token: 'wr0ng' });
  const loading = cache.getOrSet('k', assert.fail, { whenUnavailable: 'load' });
  const error = await loading.then(assert.fail, (caught) => caught);
  assert.match(error.message, /refuses the login: WRONGPASS.*standard token/);
  assert.doesNotMatch(inspect(error, { depth: 9 }), /wr0ng|redis\.call/);
});

test('a client whose signal has aborted fails, and reports no miss', async (t) => {
  const cache = open(t, { signal: AbortSignal.abort() });
  await assert.rejects(cache.get('k'), {
    code: 'ERR_CACHE_CONNECTION',
    message: /signal has aborted/,
  });
});

test('upstashEngine rejects wrong options, and says what to pass', () => {
  const client = upstashAt(upstash.port);
  for (const [options, message] of [
    [undefined, /client/],
    [client, /pass \{ client, prefix \}/],
    [{ client: upstash.primary }, /use redisEngine/],
    [{ client: 'https://example.test' }, /pass a Redis of the package @upstash\/redis/],
    [{ client, prefix: '' }, /^prefix is /],
    [{ client, prefx: 'a' }, /prefx/],
  ]) {
    assert.throws(() => upstashEngine(options), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
  }
});

test("the manual's example serves concurrent requests in workerd", async (t) => {
  const [{ code }] = await unrunExamples('distributed/edge-and-serverless.md#Upstash');
  const patient = code.replace('{ engine }', `{ engine, timeout: ${LONG_TIMEOUT_MS} }`);
  assert.notEqual(patient, code);
  const project = await makeProject('workerd-upstash', {
    'app.js': `${patient}
      const users = cache.namespace('users');
      export default {
        async fetch(request) {
          const { id, name } = Object.fromEntries(new URL(request.url).searchParams);
          const load = (ids) => new Map(ids.map((one) => [one, name]));
          const found = await users.getOrSetMany([id, 'all'], load, { tags: ['people'] });
          return Response.json(found.get(id));
        },
      };`,
  });
  const outfile = path.join(project, 'bundled/app.js');
  await build({
    bundle: true,
    conditions: ['workerd', 'worker', 'browser'],
    entryPoints: [path.join(project, 'app.js')],
    external: ['cloudflare:workers'],
    format: 'esm',
    logLevel: 'silent',
    nodePaths: [inRoot('node_modules')],
    outfile,
    platform: 'neutral',
  });
  const env = textBindings({
    UPSTASH_REDIS_REST_URL: `http://127.0.0.1:${upstash.port}`,
    UPSTASH_REDIS_REST_TOKEN: TOKEN,
  });
  const miniflare = startMiniflare({ manifest: manifestOf(outfile), env });
  t.after(() => miniflare.dispose());
  const crowd = async (name) => {
    // A garbage collection cancels a body of Miniflare that is not being read yet.
    const ask = async (id) =>
      (await miniflare.dispatchFetch(`http://localhost/?id=${id % 4}&name=${name}`)).text();
    return [...new Set(await Promise.all(range(8).map(ask)))];
  };
  const inNode = open(t).namespace('users');
  assert.deepEqual(await crowd('Ada'), ['"Ada"']);
  assert.deepEqual([await crowd('Grace'), await inNode.get('1')], [['"Ada"'], 'Ada']);
  await inNode.invalidateTags('people');
  assert.deepEqual(await crowd('Alan'), ['"Alan"']);
});
