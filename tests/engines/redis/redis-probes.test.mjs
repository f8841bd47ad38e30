/** A probe on a new connection may delay the repair of a Redis client, but never prevents it. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { createSentinel } from 'redis';

import '../../lib/untracked.mjs';
import { redisEngine } from '../../../pkg/redis.js';
import { aclCommandsOf } from '../../lib/manual/manual.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { loadSource } from '../../lib/source.mjs';
import { ENDLESS_TIMEOUT_MS, letTimePass, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const host = '127.0.0.1';
const UNAVAILABLE = { code: 'ERR_CACHE_CONNECTION' };
/** The timeouts of a probe: of a single server, and through Sentinel. */
const [PROBE_MS, SENTINEL_PROBE_MS] = [4000, 15_000];

for (const wasConnected of [true, false]) {
  const which = wasConnected ? 'has given up' : 'has never connected';
  test(`a client that ${which} is connected after 30 s of failed probes`, async (t) => {
    const redis = await RedisServers.start(PROGRAMS.redis, ['requirepass valid']);
    const line = await TcpProxy.forTest(t, redis.port);
    const options = { password: 'valid', lazyConnect: true, retryStrategy: () => null };
    const { client, end } = LIBRARIES.ioredis.single(line.port, options);
    const cache = newCache({ engine: redisEngine({ client }) });
    t.after(() => cache.close().finally(end));
    t.after(() => redis.stop());
    if (wasConnected) await cache.set('k', 1);
    line.reset();
    const untilStopped = () => until('it has stopped', () => /end|wait/.test(client.status));
    await untilStopped();

    let now = Math.ceil(performance.now());
    t.mock.method(performance, 'now', () => now);
    let attempts = 0;
    client.on('connecting', () => attempts++);
    const attemptsAfter = async (ms) => {
      now += ms;
      await assert.rejects(cache.get('k'));
      await untilStopped();
      return attempts;
    };
    assert.equal(await attemptsAfter(1000), 1);
    assert.equal(await attemptsAfter(1000), 1, 'the first probe fails');
    assert.equal(await attemptsAfter(29_000), 1);
    assert.equal(await attemptsAfter(1000), 2);

    // The token has expired, and only the client has the hook that renews it.
    client.options.password = 'expired';
    const { connect } = client;
    client.connect = () => {
      client.options.password = 'valid';
      return connect.call(client);
    };
    line.mend();
    assert.equal(await attemptsAfter(1000), 2);
    assert.equal(await attemptsAfter(29_000), 2);
    now += 1000;
    assert.equal(await cache.getOrSet('new', () => 'loaded'), 'loaded');
    assert.equal(await cache.getOrSet('new', assert.fail), 'loaded');
  });
}

/** Each returns a client of the sentinels at `ports`, which reaches the master through `map`. */
const SENTINEL_CLIENTS = [
  (ports, map) => LIBRARIES.ioredis.sentinel(ports, { natMap: map }),
  (ports, map) => {
    const sentinelRootNodes = ports.map((port) => ({ host, port }));
    const client = createSentinel({ name: 'main', sentinelRootNodes, nodeAddressMap: map });
    return { client, end: () => client.destroy() };
  },
];

test('an unresponsive connection is replaced although the first sentinel is dead', async (t) => {
  const set = setTimeout;
  // However busy the machine is, such a probe does not stop waiting.
  t.mock.method(globalThis, 'setTimeout', (act, ms, ...rest) =>
    set(act, ms === SENTINEL_PROBE_MS ? ENDLESS_TIMEOUT_MS : ms, ...rest),
  );
  const master = await RedisServers.start(PROGRAMS.redis);
  const monitor = `sentinel monitor main ${host} ${master.port} 1`;
  const sentinel = await RedisServers.start(PROGRAMS.redis, [monitor]);
  const recover = async (create) => {
    const line = await TcpProxy.start(master.port);
    const first = await TcpProxy.start(sentinel.port);
    const map = { [`${host}:${master.port}`]: { host, port: line.port } };
    const { client, end } = create([first.port, sentinel.port], map);
    const cache = newCache({ engine: redisEngine({ client }) });
    t.after(() => cache.close().finally(end));
    t.after(() => Promise.all([line.close(), first.close()]));
    await cache.set('k', 'old');

    const [old] = line.openConnections;
    const before = first.connections.length;
    line.silenceExisting('up', 'down');
    first.silence('up', 'down');
    await assert.rejects(cache.set('k', 'lost', { timeout: 100 }), UNAVAILABLE);
    await until('a probe asks the first sentinel', () => first.connections.length > before);
    await letTimePass(PROBE_MS + 100);
    // This stands for the library's `connectTimeout`, since a proxy accepts each connection.
    first.reset();
    await until('the connection is replaced', () => old.client.destroyed);
    assert.equal(await cache.set('k', 'new'), true);
  };
  await Promise.all(SENTINEL_CLIENTS.map(recover)).finally(() => {
    t.after(() => Promise.all([master.stop(), sentinel.stop()]));
  });
});

test('reconnect keeps a connection that node-redis is opening through Sentinel', async (t) => {
  const { sentinelLink } = await loadSource('cluster/engines/redis/node-redis.ts');
  const server = await RedisServers.start(PROGRAMS.redis);
  const monitor = `sentinel monitor main ${host} ${server.port} 1`;
  const sentinel = await RedisServers.start(PROGRAMS.redis, [monitor]);
  const line = await TcpProxy.start(server.port);
  const client = createSentinel({
    name: 'main',
    sentinelRootNodes: [{ host, port: sentinel.port }],
    nodeAddressMap: { [`${host}:${server.port}`]: { host, port: line.port } },
  });
  t.after(() => client.destroy());
  t.after(() => Promise.all([line.close(), server.stop(), sentinel.stop()]));
  const [master] = await sentinelLink(client).masters();

  // Call `onData` and `reconnect`, as the check for an unresponsive connection does, before the
  // sentinel has answered.
  const connecting = client.connect();
  master.onData(() => undefined);
  await Promise.all([master.reconnect(), connecting]);
  const id = await client.clientId();
  assert.equal(line.connections.length, 1);

  await master.reconnect();
  assert.notEqual(await client.clientId(), id, 'a later call replaces the connection');
});

/** A script with no keys, and the error that ElastiCache Serverless answers it with. */
const KEYLESS = /\*3\r\n\$4\r\nEVAL\r\n\$\d+\r\n[^\r]*\r\n\$1\r\n0\r\n/gi;
const REFUSAL = '-ERR Lua scripts without any input keys are not supported.';

/** Resolves with a cache that has only the manual's rights, behind a mock of that refusal. */
async function behindRefusal(t, library) {
  const rights = [...(await aclCommandsOf('distributed/redis.md')), '+hello', '+info'].join(' ');
  const redis = await RedisServers.start(PROGRAMS.redis, [`user app on >secret ~shop:* ${rights}`]);
  const line = await TcpProxy.start(redis.port);
  const probes = [];
  line.up.rewrite = (text, connection) => {
    if (text.includes('return 1\r\n$1\r\n1\r\n')) probes.push(connection);
    return text.replace(KEYLESS, () => '*1\r\n$7\r\nKEYLESS\r\n');
  };
  line.down.rewrite = (text) => text.replace(/-ERR unknown command 'KEYLESS'[^\r]*/g, REFUSAL);
  const { client, end } = library.single(line.port, { username: 'app', password: 'secret' });
  const cache = newCache({ engine: redisEngine({ client, prefix: 'shop:' }) });
  t.after(() => cache.close().finally(end));
  t.after(() => Promise.all([line.close(), redis.stop()]));
  await cache.set('k', 'old');
  return { cache, line, probes, server: redis.servers[0], old: line.openConnections[0] };
}

describe('on a server that rejects Lua scripts without keys', { concurrency: true }, () => {
  for (const [name, library] of Object.entries(LIBRARIES)) {
    test(`${name}: an unresponsive connection is replaced`, async (t) => {
      const { cache, line, old } = await behindRefusal(t, library);
      line.silenceExisting('up', 'down');
      await until('the connection is replaced', async () => {
        await cache.has('k', { timeout: 100 }).catch(() => undefined);
        return old.client.destroyed;
      });
      await until('the entry is a hit', () => cache.get('k').catch(() => undefined));
    });
  }

  test('a connection stays while the server has paused writes', async (t) => {
    const { cache, probes, server, old } = await behindRefusal(t, LIBRARIES.ioredis);
    await server.ask('CLIENT', 'PAUSE', `${ENDLESS_TIMEOUT_MS}`, 'WRITE');
    await until('a probe has ended', async () => {
      await assert.rejects(cache.set('k', 'new', { timeout: 100 }), UNAVAILABLE);
      return probes[0]?.client.destroyed;
    });
    // The old connection would be replaced a second after the first probe had been answered.
    const later = probes.length + 2;
    await until('later probes have begun', async () => {
      await assert.rejects(cache.set('k', 'new', { timeout: 100 }), UNAVAILABLE);
      return probes.length >= later;
    });
    await server.ask('CLIENT', 'UNPAUSE');
    assert.equal(await cache.get('k'), 'new');
    assert.equal(old.client.destroyed, false);
  });
});
