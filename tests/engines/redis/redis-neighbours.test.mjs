/** The cache leaves other keys below its prefix alone, and shows tracers no value. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { after, test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { keysOf } from '../../lib/cluster/listed-rows.mjs';
import { loadPrevious } from '../../lib/releases/releases.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { connected, newCache, newRedisNode } from '../lib/caches.mjs';

const SECRET = 'ada@example.com';

const servers = await RedisServers.start(PROGRAMS.redis);
const [server] = servers.servers;
after(() => servers.stop());

/** Returns a client that ends with the test, after its caches. */
function clientOf(t, library, port = servers.port) {
  const { client, end } = LIBRARIES[library].single(port);
  t.after(() => void setImmediate(end));
  return client;
}

function closing(t, cache) {
  t.after(() => cache.close());
  return cache;
}

const open = (t, client, prefix, options) =>
  closing(t, newCache({ engine: redisEngine({ client, prefix }), ...options }));

for (const library of Object.keys(LIBRARIES)) {
  test(`clear and keys leave out the application's keys: ${library}`, async (t) => {
    const shop = `${library}-shop:`;
    const cache = open(t, clientOf(t, library), shop);
    await server.ask('HSET', `${shop}cart:7`, 'tea', '2');
    await server.ask('RPUSH', `${shop}orders`, 'first');
    await server.ask('SET', `${shop}invoice`, '1041');
    await server.ask('SETBIT', `${shop}visits`, '200', '1');
    await cache.set('price', 499);
    await cache.getOrSet('loaded', () => 1);
    assert.deepEqual((await keysOf(cache)).sort(), ['loaded', 'price']);
    await cache.clear();
    const count = async (...keys) =>
      Number(await server.ask('EXISTS', ...keys.map((key) => shop + key)));
    assert.equal(await count('cart:7', 'orders', 'invoice', 'visits'), 4);
    assert.equal(await count('price', 'loaded'), 0);
  });

  test(`clear and keys leave out a cache with a longer prefix: ${library}`, async (t) => {
    const client = clientOf(t, library);
    const pages = open(t, client, `${library}-äpp:`);
    const sessions = open(t, client, `${library}-äpp:sessions:`);
    await pages.set('home', '<h1>');
    await sessions.set('set', 1);
    await sessions.set('replaced', 0);
    await sessions.compareAndSet('replaced', (await sessions.getEntry('replaced')).version, 1);
    await sessions.set('tagged', 1, { tags: ['t'] });
    assert.deepEqual(await keysOf(pages), ['home']);
    await sessions.getOrSet('loaded', () => pages.clear().then(() => 1));
    await pages.clear();
    assert.equal(await pages.has('home'), false);
    assert.deepEqual((await keysOf(sessions)).sort(), ['loaded', 'replaced', 'set', 'tagged']);
    await sessions.clear();
    assert.deepEqual(await keysOf(sessions), []);
  });
}

test('a read never returns the entry of a cache whose prefix overlaps', async (t) => {
  const client = clientOf(t, 'ioredis');
  const pages = open(t, client, 'web:');
  const sessions = open(t, client, 'web:sessions:');
  const refusal = { code: 'ERR_CACHE_SERIALIZATION', message: /prefix overlaps/ };
  await sessions.set('x', SECRET);
  await assert.rejects(pages.get('sessions:x'), refusal);
  await assert.rejects(pages.getEntry('sessions:x'), refusal);
  await assert.rejects(pages.getOrSet('sessions:x', assert.fail, { tags: ['t'] }), refusal);
  assert.equal(await pages.getOrSet('sessions:x', () => 404, { whenUnavailable: 'load' }), 404);
  assert.equal(await sessions.get('x'), SECRET);
  await pages.getOrSet('sessions:forged', () => 404);
  await assert.rejects(sessions.get('forged'), refusal);
});

test('keys lists the entries of the previous release, and the other way round', async (t) => {
  const client = clientOf(t, 'ioredis');
  const [cluster, redis] = await Promise.all(['cluster', 'redis'].map(loadPrevious));
  const engine = redis.redisEngine({ client, prefix: 'both:' });
  const previous = closing(t, new cluster.DistributedCache({ engine, timeout: LONG_TIMEOUT_MS }));
  const today = open(t, client, 'both:');
  await Promise.all([previous.set('old', 1), today.set('new', 1)]);
  for (const cache of [previous, today]) {
    assert.deepEqual((await keysOf(cache)).sort(), ['new', 'old']);
    assert.deepEqual([await cache.get('new'), await cache.get('old')], [1, 1]);
  }
});

for (const whenUnavailable of ['fail', 'load']) {
  test(`without SCAN, clear rejects and blocks no write: ${whenUnavailable}`, async (t) => {
    const limited = await RedisServers.start(PROGRAMS.redis, ['rename-command SCAN ""']);
    t.after(() => limited.stop());
    const cache = open(t, clientOf(t, 'ioredis', limited.port), 'shop:', { whenUnavailable });
    await assert.rejects(cache.clear(), /unknown command/);
    assert.deepEqual([await cache.set('k', 1), await cache.get('k')], [true, 1]);
  });

  for (const [what, line] of Object.entries({
    'a forbidden GETRANGE': 'user default on nopass ~* +@all -getrange',
    'no GETRANGE': 'rename-command GETRANGE ""',
    'no EVAL': 'rename-command EVAL ""',
  })) {
    test(`with ${what}, clear rejects and blocks no write: ${whenUnavailable}`, async (t) => {
      const limited = await RedisServers.start(PROGRAMS.redis, [line]);
      t.after(() => limited.stop());
      const cache = open(t, clientOf(t, 'ioredis', limited.port), 'shop:', { whenUnavailable });
      await cache.set('k', 1);
      await assert.rejects(cache.clear(), { code: 'ERR_CACHE_UNSUPPORTED', message: /GETRANGE/ });
      assert.deepEqual([await cache.set('k', 2), await cache.get('k')], [true, 2]);
    });
  }
}

/** The channels on which the libraries show their commands, by the rules of OpenTelemetry. */
const CHANNELS = {
  'node-redis': 'tracing:node-redis:command:start',
  ioredis: 'tracing:ioredis:command:start',
};

const CACHES = {
  redisEngine: (t, client) => open(t, client, `traced-${t.name}:`),
  redisNode: (t, client) =>
    closing(t, newCache({ nodes: [newRedisNode({ client, prefix: `node-${t.name}:` })] })),
};

for (const [library, channel] of Object.entries(CHANNELS)) {
  for (const [kind, cacheOf] of Object.entries(CACHES)) {
    test(`traces hold no value: ${kind} on ${library}`, async (t) => {
      const traces = [];
      const record = ({ command, args }) => traces.push([command, ...args].join(' '));
      subscribe(channel, record);
      t.after(() => unsubscribe(channel, record));
      const cache = cacheOf(t, clientOf(t, library));
      await connected(cache);
      await cache.set('text', SECRET, { staleIfError: '1h' });
      await cache.set('bytes', Buffer.from(SECRET));
      await cache.expire('text');
      await cache.getOrSet('text', () => SECRET);
      await cache.getOrSet('loaded', () => ({ email: SECRET }));
      assert.equal(await cache.get('text'), SECRET);
      assert.ok(traces.some((trace) => /^eval.*loaded/is.test(trace)));
      assert.deepEqual(
        traces.filter((trace) => trace.includes(SECRET)),
        [],
      );
    });
  }
}
