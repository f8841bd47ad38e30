/** A near cache on servers that refuse to report changes. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';

import { TTLCache } from '../../../pkg/index.js';
import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { of, startGateway } from '../../lib/servers/gateway.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const ONE = { consistency: 'one' };

/** Moves `performance.now()` ahead, so that the test can skip a client's pauses between retries. */
let skipped = 0;
const realNow = performance.now.bind(performance);
performance.now = () => realNow() + skipped;

/** Collects the warnings of all tests, because each is logged only once per process. */
const warnings = [];
const { warn } = console;
console.warn = (message) => warnings.push(message);
after(() => (console.warn = warn));
const warningsOf = (text) => warnings.filter((message) => message.includes(text));

function open(t, engine) {
  const cache = newCache({ engine, near: new TTLCache({ maxSize: 10 }), defaultTtl: '1h' });
  t.after(() => cache.close());
  /** Reads a key, and resolves with whether that was a near-cache hit. */
  const read = async () => {
    const { nearHits } = cache.getStats();
    assert.equal(await cache.getOrSet('menu', () => 'tea', ONE), 'tea');
    return cache.getStats().nearHits > nearHits;
  };
  return { cache, read };
}

/** Reads once per second of the client's clock, and asserts that no read is a near-cache hit. */
async function readFor(seconds, read) {
  for (let count = 0; count < seconds; count++, skipped += 1000) assert.equal(await read(), false);
}

const untilCopied = (read) => until('a copy answers', read);

async function startRedis(t) {
  const servers = await RedisServers.start(PROGRAMS.redis);
  t.after(() => servers.stop());
  const [server] = servers.servers;
  const allow = (sign) => server.ask('ACL', 'SETUSER', 'default', `${sign}client|tracking`);
  const attempts = async () => {
    const counts = await server.ask('INFO', 'commandstats');
    return Number(/client\|tracking:.*rejected_calls=(\d+)/.exec(counts)?.[1] ?? 0);
  };
  return { server, allow, attempts };
}

for (const library of ['node-redis', 'ioredis']) {
  test(`${library}: refused tracking is warned of once, and tried after a pause`, async (t) => {
    const { server, allow, attempts } = await startRedis(t);
    const { client, end } = LIBRARIES[library].single(server.port);
    const { cache, read } = open(t, redisEngine({ client }));
    t.after(end);
    await allow('-');
    await read();
    await until('it has asked', attempts);
    await assert.rejects(cache.connect(), { code: 'ERR_CACHE_CONNECTION', message: /NOPERM/ });
    const before = await attempts();
    await readFor(4, read);
    assert.equal(await attempts(), before);
    assert.equal(warningsOf('Redis user run CLIENT ID, CLIENT TRACKING').length, 1);

    await allow('+');
    skipped += 30_000;
    await untilCopied(read);

    // Revoke the permission while the cache is running.
    await allow('-');
    await server.ask('CLIENT', 'KILL', 'TYPE', 'pubsub');
    await until('it has asked again', async () => (await attempts()) > before);
    await until('it keeps no copies', async () => !(await read()) && !(await read()));
    await readFor(4, read);
    assert.equal(await attempts(), before + 1);
    await allow('+');
    await cache.connect();
    await untilCopied(read);
  });
}

test('a gateway logs once that Redis refuses tracking, and tells its clients', async (t) => {
  const { server, allow, attempts } = await startRedis(t);
  await allow('-');
  const gateway = await startGateway(of('redis', [server.port]));
  t.after(() => gateway.end());
  const { cache, read } = open(t, redisEngine({ url: gateway.ws }));
  await readFor(4, read);
  await assert.rejects(cache.connect(), { code: 'ERR_CACHE_CONNECTION', message: /TRACKING/ });
  assert.equal(warningsOf("allow the gateway's CLIENT TRACKING").length, 1);
  const logged = () => gateway.lines.filter((line) => line.includes('no_changes'));
  await until('it is logged', () => logged().length > 0);
  assert.equal(logged().length, 1);
  assert.ok((await attempts()) > 0);
});

const user = (denied) => `authorization { users: [
  { user: a, password: b, permissions: { publish: { deny: ${denied} } } }
] }`;

test('a NATS user that may not create consumers is warned, also by a gateway', async (t) => {
  const denied = '"$JS.API.CONSUMER.>"';
  const servers = await NatsServers.start({ more: user(denied) });
  t.after(() => servers.stop());
  const [server] = servers.servers;
  const engine = natsEngine({ servers: servers.urls, bucket: 'b', user: 'a', pass: 'b' });
  const { cache, read } = open(t, engine);
  await read();
  await until('it warns', () => warningsOf('NATS user create a consumer').length === 1);
  await readFor(4, read);

  const gateway = await startGateway(`nats://a:b@127.0.0.1:${server.port}/b`, { prefix: '' });
  t.after(() => gateway.end());
  const behind = open(t, redisEngine({ url: gateway.ws }));
  // The gateway detects the missing permission only by a timeout, which is about as long as the
  // timeout of its clients.
  await behind.read();
  await until('it is logged', () => gateway.lines.some((line) => line.includes('no_changes')));
  await assert.rejects(behind.cache.connect(), /allow a consumer/);

  await writeFile(server.config, String(await readFile(server.config)).replace(denied, 'nothing'));
  server.child.kill('SIGHUP');
  await until('it is allowed', () => server.lines.join('').includes('Reloaded server'));
  await cache.connect();
  await untilCopied(read);
});
