/** The cache gets its Redis client working again, unless the application has closed it. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';

import OldestIoRedis from 'ioredis-oldest';
import OldestIoValkey from 'iovalkey-oldest';
import { createCluster } from 'redis';
import { createClient as createOldestClient } from 'redis-oldest';

import '../../lib/untracked.mjs';
import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { ManagedRedis } from '../../lib/servers/managed-redis.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { connected, newCache } from '../lib/caches.mjs';

const host = '127.0.0.1';
const LOAD = { whenUnavailable: 'load', logger: { error() {} } };
const BRIEF = { timeout: 100 };
/** How long `close` waits for pending deletes. */
const DELIVERY_MS = 5000;
/** The interval between two probes for a new master. */
const SEARCH_MS = 3000;

const NO_RETRIES = { retryStrategy: () => null };
const NO_RECONNECT = { socket: { reconnectStrategy: false } };
/**
 * Copies of this client are cheap to create; see `nodeRedis` in
 * tests/lib/servers/redis-clients.mjs.
 */
const oldest = createOldestClient();
/** Each returns a client that gives up when it loses its connection. */
const CLIENTS = {
  'node-redis': (port) => LIBRARIES['node-redis'].single(port, NO_RECONNECT).client,
  'the oldest node-redis': (port) =>
    oldest.duplicate({ socket: { host, port, ...NO_RECONNECT.socket } }),
  ioredis: (port) => LIBRARIES.ioredis.single(port, NO_RETRIES).client,
  'the oldest ioredis': (port) => new OldestIoRedis({ host, port, ...NO_RETRIES }),
  iovalkey: (port) => LIBRARIES.iovalkey.single(port, NO_RETRIES).client,
  'the oldest iovalkey': (port) => new OldestIoValkey({ host, port, ...NO_RETRIES }),
};

const isOpen = (client) => client.isOpen ?? client.status !== 'end';
const untilSent = (cache) => until('no delete is pending', () => cache.getStats().debts === 0);

const redis = await RedisServers.start(PROGRAMS.redis);
const [server] = redis.servers;
after(() => redis.stop());

let caches = 0;

/** Returns a cache with its own prefix, which ends with the test. */
function open(t, client, options) {
  const prefix = `app:${caches++}:`;
  const cache = newCache({ engine: redisEngine({ client, prefix }), ...LOAD, ...options });
  t.after(async () => {
    await cache.close();
    if (isOpen(client)) await client.disconnect();
  });
  return { cache, client, prefix };
}

/** Like `open`, but the cache has the entry `k` and connects through a proxy that can fail. */
async function openBehindLine(t, create, options) {
  const line = await TcpProxy.start(redis.port);
  const opened = open(t, create(line.port), options);
  t.after(() => line.close());
  await until('k is stored', () => opened.cache.set('k', 'old'));
  const isHeld = async () => (await server.ask('EXISTS', `${opened.prefix}k`)) === '1';
  return { ...opened, line, isHeld };
}

async function giveUp({ line, client }) {
  line.reset();
  await until('the client has given up', () => !isOpen(client));
}

describe('a client that gives up', { concurrency: true }, () => {
  for (const [name, create] of Object.entries(CLIENTS)) {
    test(`${name} is connected again, with pauses, and gets the pending delete`, async (t) => {
      const opened = await openBehindLine(t, create);
      const { cache, client, line, isHeld } = opened;
      await giveUp(opened);
      const connect = t.mock.method(client, 'connect');
      const start = performance.now();
      for (let call = 0; call < 20; call++) assert.equal(await cache.delete('k', BRIEF), false);
      assert.ok(connect.mock.callCount() <= 1 + (performance.now() - start) / 100);
      line.mend();
      await untilSent(cache);
      assert.equal(await isHeld(), false);
    });

    const closing = name.includes('node-redis') ? ['close', 'destroy'] : [];
    for (const method of [...closing, 'disconnect', 'quit']) {
      test(`${name} stays closed after ${method}, until a new engine gets it`, async (t) => {
        const { cache, client } = await openBehindLine(t, create);
        await client[method]();
        await until('the client is closed', () => !isOpen(client));
        await assert.rejects(cache.connect(), { code: 'ERR_CACHE_CONNECTION' });
        assert.equal(isOpen(client), false);
        assert.equal(await open(t, client).cache.set('k', 1), true);
      });
    }

    test(`${name} stays closed after a quit that was bound before the cache got it`, async (t) => {
      const client = create(redis.port);
      const quit = client.quit.bind(client);
      const { cache } = open(t, client);
      // Not `connect`, whose fixed limit can pass on a busy machine.
      await cache.delete('k', { timeout: ENDLESS_TIMEOUT_MS, whenUnavailable: 'fail' });
      await Promise.all([new Promise((resolve) => client.once('end', resolve)), quit()]);
      assert.equal(await cache.get('k'), undefined);
      assert.equal(isOpen(client), false);
    });

    test(`${name} stays closed if the application closes it afterwards`, async (t) => {
      const opened = await openBehindLine(t, create);
      await giveUp(opened);
      opened.line.mend();
      // Old versions of node-redis throw, since the client is not open.
      await (async () => opened.client.disconnect())().catch(() => undefined);
      assert.equal(await opened.cache.get('k'), undefined);
      assert.equal(isOpen(opened.client), false);

      await opened.client.connect();
      await giveUp(opened);
      opened.line.mend();
      await until('it is connected again', () => opened.cache.get('k'));
    });

    test(`${name} is not connected to release a lease after close`, async (t) => {
      const opened = await openBehindLine(t, create);
      let finish;
      const loading = opened.cache.getOrSet('new', () => new Promise((end) => (finish = end)));
      await until('the loader runs', () => finish);
      await giveUp(opened);
      const connect = t.mock.method(opened.client, 'connect');
      await Promise.allSettled([loading, opened.cache.close()]);
      finish(1);
      await opened.isHeld();
      assert.equal(connect.mock.callCount(), 0);
    });
  }

  for (const name of ['ioredis', 'iovalkey']) {
    test(`${name} is connected again if it was closed and opened between retries`, async (t) => {
      let delay = ENDLESS_TIMEOUT_MS;
      const create = (port) => LIBRARIES[name].single(port, { retryStrategy: () => delay }).client;
      const opened = await openBehindLine(t, create);
      const { cache, client, line } = opened;
      line.reset();
      await until('it waits for a retry', () => client.status === 'reconnecting');
      client.disconnect();
      line.mend();
      await client.connect();
      delay = null;
      await giveUp(opened);
      line.mend();
      await until('it is connected again', () => cache.get('k'));
    });
  }

  test('node-redis is connected again after its socketTimeout', async (t) => {
    const { client } = LIBRARIES['node-redis'].single(redis.port, {
      socket: { socketTimeout: 300, reconnectStrategy: undefined },
    });
    const { cache } = open(t, client);
    await until('k is stored', () => cache.set('k', 1));
    await until('the idle client has closed', () => !client.isOpen);
    await until('a read succeeds', () => cache.get('k'));
  });

  test('in a cluster, the clients of its masters are connected again', async (t) => {
    const servers = await RedisServers.start(PROGRAMS.redis, [
      'cluster-enabled yes',
      `cluster-announce-ip ${host}`,
    ]);
    const [master] = servers.servers;
    await master.ask('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
    await master.says('CLUSTER INFO', (text) => text.includes('cluster_state:ok'));
    const rootNodes = [{ socket: { host, port: servers.port } }];
    // By default, ioredis gives up its first connection if the slots take more than a second.
    const options = { clusterRetryStrategy: () => null, slotsRefreshTimeout: LONG_TIMEOUT_MS };
    const clients = [
      createCluster({ rootNodes, defaults: NO_RECONNECT }),
      LIBRARIES.ioredis.cluster(servers.ports, options).client,
    ];
    const all = clients.map((client) => open(t, client).cache);
    t.after(() => servers.stop());
    for (const cache of all) assert.equal(await cache.set('k', 1), true);
    await master.ask('CLIENT', 'KILL', 'TYPE', 'normal');
    await until('it has given up', () => !clients[0].masters[0].client.isOpen);
    for (const cache of all) await until('a read succeeds', () => cache.get('k'));
  });
});

test('after a failover behind one address, clients move only when the address has', async (t) => {
  const rights = '+eval +evalsha +get +getrange +set +del +unlink +pttl +pexpire +persist +exists';
  const more = '+scan +client +subscribe +ping +info +hello &__redis__:invalidate ~app:*';
  const managed = await ManagedRedis.start([`user app on >secret ${rights} ${more}`]);
  const all = Object.values(LIBRARIES).map((library) => {
    const { client } = library.single(managed.port, { username: 'app', password: 'secret' });
    const opened = open(t, client, { near: new TTLCache({ maxSize: 10 }), consistency: 'one' });
    return Object.assign(opened, { id: () => client.clientId?.() ?? client.client('ID') });
  });
  t.after(() => managed.stop());
  const inAll = (call) => Promise.all(all.map(call));
  await inAll(({ cache }) => connected(cache).then(() => cache.set('k', 'old')));
  const ids = await inAll(({ id }) => id());
  const [old, promoted] = managed.servers;
  await promoted.says('DBSIZE', (text) => text.startsWith(`:${all.length}`));

  await managed.failOver(false);
  const probes = all.map(({ client }) => t.mock.method(client, 'duplicate').mock);
  const start = performance.now();
  assert.deepEqual(await inAll(({ cache }) => cache.delete('k')), [false, false, false]);
  await old.says('INFO errorstats', (text) => /READONLY:count=(\d+)/.exec(text)?.[1] > 20);
  assert.deepEqual(await inAll(({ id }) => id()), ids);
  const most = 1 + (performance.now() - start) / SEARCH_MS;
  assert.ok(probes.every((probe) => probe.callCount() >= 1 && probe.callCount() <= most));

  managed.moveAddress();
  await inAll(({ cache }) => untilSent(cache));
  assert.equal(await promoted.ask('DBSIZE'), '0');
  await old.says('CLIENT LIST', (text) => !text.includes('user=app'));
  await promoted.says('PUBSUB NUMSUB __redis__:invalidate', (text) => text.includes(':3'));
  for (const { cache, prefix } of all) {
    await cache.set('k', 'new');
    await until('there is a copy', async () => (await cache.get('k')) && cache.getStats().nearHits);
    await promoted.ask('DEL', `${prefix}k`);
    await until('the change is reported', async () => (await cache.get('k')) === undefined);
  }
});

test('close replaces a dead connection to send a pending delete', async (t) => {
  const set = setTimeout;
  // However busy the machine is, close does not stop waiting.
  t.mock.method(globalThis, 'setTimeout', (act, ms, ...rest) =>
    set(act, ms === DELIVERY_MS ? ENDLESS_TIMEOUT_MS : ms, ...rest),
  );
  const deliver = async (name) => {
    const create = (port) => LIBRARIES[name].single(port).client;
    const { cache, line, isHeld } = await openBehindLine(t, create, BRIEF);
    line.silenceExisting('up', 'down');
    assert.equal(await cache.delete('k'), false);
    await cache.close();
    assert.equal(await isHeld(), false);
  };
  await Promise.all(['node-redis', 'ioredis'].map(deliver));
});

test('close ends the probes of a silent server, which keep a process alive', async (t) => {
  const create = (port) => LIBRARIES['node-redis'].single(port).client;
  const { cache, client, line } = await openBehindLine(t, create, BRIEF);
  await untilSent(cache);
  const { mock } = t.mock.method(client, 'duplicate');
  line.silence('up', 'down');
  await until('a probe connects', async () => (await cache.get('k'), mock.callCount()));
  await cache.close();
  await setImmediate();
  assert.ok(mock.calls.every(({ result }) => !result.isOpen));
});

test('close ends a probe of the oldest node-redis that is still connecting', async (t) => {
  const replica = await RedisServers.start(PROGRAMS.redis);
  const { cache, client } = open(t, CLIENTS['the oldest node-redis'](replica.port), {
    whenUnavailable: 'fail',
  });
  t.after(() => replica.stop());
  const [only] = replica.servers;
  await cache.connect();
  await only.ask('REPLICAOF', host, String(only.port));
  const { duplicate } = client;
  const attempt = new Promise((resolve) => {
    client.duplicate = (options) => {
      const probe = duplicate.call(client, options);
      probe.on('connect', () => resolve('connected')).on('error', () => resolve('ended'));
      queueMicrotask(() => cache.close());
      return probe;
    };
  });
  await assert.rejects(cache.delete('k'));
  assert.equal(await attempt, 'ended');
});

describe('with slow replies, the timeout of retries grows', { concurrency: true }, () => {
  for (const [name, change] of Object.entries({
    "a namespace's clear": (cache) => cache.namespace('n').clear(),
    invalidateTags: (cache) => cache.invalidateTags('t'),
    delete: (cache) => cache.delete('k'),
  })) {
    test(`for ${name}`, async (t) => {
      const create = (port) => LIBRARIES.ioredis.single(port).client;
      const { cache, line } = await openBehindLine(t, create, BRIEF);
      await untilSent(cache);
      line.delay(BRIEF.timeout * 0.75);
      await until('it is pending', async () => (await change(cache), cache.getStats().debts));
      await untilSent(cache);
    });
  }
});
