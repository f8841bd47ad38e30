/** A `clear` of many steps on real servers, directly and through a gateway. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { deferred } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';
import { gateway, one, open, reached, url } from '../lib/gateway-client.mjs';

const FAILED = { code: 'ERR_CACHE_CONNECTION' };
/** Writes entries, and ten times as many keys of another program. */
const FILL = `for at = 1, 5000 do
  redis.call('SET', 'tidecache:old' .. at, '\\255\\1' .. string.rep('\\0', 30))
  for other = 1, 10 do redis.call('SET', other .. ':' .. at, '') end
end`;
const FOREIGN_KEYS = '50000';
/** The first page of a scan for entries, and any later one. */
const FIRST_PAGE = /SCAN\r\n\$1\r\n0\r\n\$5\r\nMATCH\r\n\$11\r\n/i;
const LATER_PAGE = /(SCAN\r\n\$\d+\r\n[1-9]\d*\r\n\$5\r\n)MATCH(\r\n\$11\r\n)/i;

async function startFilled(t, more) {
  const servers = await RedisServers.start(PROGRAMS.redis, more);
  t.after(() => servers.stop());
  await servers.servers[0].ask('EVAL', FILL, '0');
  return servers.servers[0];
}

/** Starts a proxy that counts the scans for entries. With `breaks`, their second pages fail. */
async function startProxy(t, { port }) {
  const proxy = Object.assign(await TcpProxy.forTest(t, port), { scans: 0, breaks: false });
  proxy.up.rewrite = (text) => {
    if (FIRST_PAGE.test(text)) proxy.scans++;
    return proxy.breaks ? text.replace(LATER_PAGE, '$1WRONG$2') : text;
  };
  return proxy;
}

function cacheOf(t, options) {
  const cache = newCache({ engine: redisEngine(options), logger: { error() {} } });
  t.after(() => cache.close());
  return cache;
}

function byLibrary(t, port) {
  // The ready check warns where `INFO` is forbidden.
  const { client, end } = LIBRARIES.ioredis.single(port, { enableReadyCheck: false });
  t.after(end);
  return cacheOf(t, { client });
}

async function startGateway(t, engine, flags) {
  const native = await gateway(t, engine, { flags });
  await reached(native);
  return native;
}

const WAYS = {
  ioredis: byLibrary,
  'a gateway': async (t, port) => cacheOf(t, { url: (await startGateway(t, url(port))).ws }),
};

/** Resolves with a cache whose `clear` has failed after its first page of entries. */
async function interrupted(t, way, more) {
  const server = await startFilled(t, more);
  const proxy = await startProxy(t, server);
  const cache = await WAYS[way](t, proxy.port);
  proxy.breaks = true;
  await assert.rejects(cache.clear(), FAILED);
  const finish = () => {
    proxy.breaks = false;
    return until('the clear is done', () => cache.getStats().debts === 0);
  };
  return { server, proxy, cache, finish };
}

for (const way of Object.keys(WAYS)) {
  test(`clear: a retry goes on where it stopped, also on a new connection: ${way}`, async (t) => {
    const { server, proxy, finish } = await interrupted(t, way);
    proxy.disconnect();
    await finish();
    assert.deepEqual([await server.ask('DBSIZE'), proxy.scans], [FOREIGN_KEYS, 1]);
  });

  for (const more of [[], ['user default on nopass ~* &* +@all -info']]) {
    test(`clear: a retry starts over on another server: ${way} ${more}`, async (t) => {
      const { proxy, finish } = await interrupted(t, way, more);
      const other = await startFilled(t, more);
      proxy.target = other.port;
      proxy.disconnect();
      await finish();
      assert.equal(await other.ask('DBSIZE'), FOREIGN_KEYS);
    });
  }

  test(`clear: a later call does not use the cursor of an earlier one: ${way}`, async (t) => {
    const { server, cache, finish } = await interrupted(t, way);
    await server.ask('EVAL', FILL, '0');
    await assert.rejects(cache.clear(), FAILED);
    await finish();
    assert.equal(await server.ask('DBSIZE'), FOREIGN_KEYS);
  });

  test(`clear: a load from before the call is not stored after a retry: ${way}`, async (t) => {
    const server = await startFilled(t);
    const proxy = await startProxy(t, server);
    const [cache, other] = [await WAYS[way](t, proxy.port), byLibrary(t, server.port)];
    const [started, value] = [deferred(), deferred()];
    const loading = other.getOrSet('k', () => (started.resolve(), value.promise));
    await started.promise;
    proxy.breaks = true;
    await assert.rejects(cache.clear(), FAILED);
    proxy.breaks = false;
    await until('the clear is done', () => cache.getStats().debts === 0);
    value.resolve('old');
    assert.deepEqual([await loading, await other.get('k')], ['old', undefined]);
  });
}

test('clear: a gateway answers later calls of the connection meanwhile', async (t) => {
  const server = await startFilled(t);
  const proxy = await startProxy(t, server);
  const cache = await WAYS['a gateway'](t, proxy.port);
  // The scans have over a dozen round trips, and later calls wait for 250 ms of them.
  proxy.delay(50);
  const clearing = cache.clear().then(() => 'cleared');
  assert.equal(await Promise.race([clearing, cache.set('k', 1)]), true);
  proxy.delay(0);
  await clearing;
});

test('clear: it ends if each step goes to another gateway', async (t) => {
  const server = await startFilled(t);
  const natives = await Promise.all([0, 1].map(() => startGateway(t, url(server.port))));
  const clients = await Promise.all(natives.map((native) => open(t, native)));
  let steps = 0;
  while ((await one(clients[steps % 2], 'TC.WIPE', '', '0123456789abcdef', 0)) === 0) steps++;
  assert.ok(steps > 4, `${steps} steps`);
  assert.equal(await server.ask('DBSIZE'), FOREIGN_KEYS);
});

test('FLUSHDB: a gateway has max_timeout for each step', async (t) => {
  const server = await startFilled(t);
  const proxy = await startProxy(t, server);
  const client = await open(t, await startGateway(t, url(proxy.port), ['--max-timeout', '2s']));
  // The scans have over a dozen round trips together.
  proxy.delay(100);
  assert.equal(await one(client, 'FLUSHDB'), 'OK');
  assert.equal(await server.ask('DBSIZE'), FOREIGN_KEYS);
});

test('clear: a gateway removes the keys of a prefix on NATS in steps', async (t) => {
  const nats = await NatsServers.start();
  t.after(() => nats.stop());
  const native = await startGateway(t, `nats://127.0.0.1:${nats.servers[0].port}`);
  const caches = ['a:', 'b:'].map((prefix) => cacheOf(t, { url: native.ws, prefix }));
  const keys = Array.from({ length: 200 }, (_, at) => `k${at}`);
  for (const cache of caches) await cache.setMany(keys.map((key) => [key, 1]));
  const counts = () =>
    Promise.all(
      caches.map(async (cache) => [...(await cache.getMany(keys)).values()].filter(Boolean).length),
    );
  const client = await open(t, native);
  const step = () => one(client, 'TC.WIPE', 'a:', '0123456789abcdef', 0);
  await until('some are removed', async () => (await step()) === 0 && (await counts())[0] < 200);
  assert.deepEqual(await counts(), [136, 200]);
  assert.deepEqual([await step(), await step(), await step()], [0, 0, 'OK']);
  assert.deepEqual(await counts(), [0, 200]);
  // A client whose reply was lost repeats the command.
  await caches[0].set('k0', 1);
  assert.deepEqual([await step(), await counts()], ['OK', [1, 200]]);
});
