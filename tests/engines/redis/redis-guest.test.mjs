/** The cache on a client that the application wraps, spies on, connects and closes by itself. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { after, before, describe, mock, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { Redis } from 'ioredis';
import OldestIoRedis from 'ioredis-oldest';
import { createCluster, createSentinel } from 'redis';

import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, letTimePass, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { newCache, newRedisNode } from '../lib/caches.mjs';
import { prolongTimers } from '../lib/limits.mjs';

const host = '127.0.0.1';
/** How long `close` waits for pending deletes. */
const DELIVERY_MS = 5000;
/** The timeout of a probe on a new connection. A call waits twice as long for the probe. */
const PROBE_MS = 4000;
/** Long enough for the cache to try twice more to connect. */
const OUTAGE_MS = 2500;

const nodeRedis = (port, reconnectStrategy = false, more = {}) =>
  LIBRARIES['node-redis'].single(port, {
    socket: { reconnectStrategy, connectTimeout: LONG_TIMEOUT_MS },
    ...more,
  }).client;
const ioredis = (port, retryStrategy = null, more = {}) =>
  new Redis({ host, port, retryStrategy, connectTimeout: LONG_TIMEOUT_MS, ...more });
/** Each returns a client without retries, unless it gets a strategy. */
const CLIENTS = { 'node-redis': nodeRedis, ioredis };

const isOpen = (client) => client.isOpen ?? client.status !== 'end';
const untilSent = (cache) => until('no delete is pending', () => cache.getStats().debts === 0);

const redis = await RedisServers.start(PROGRAMS.redis);
after(() => redis.stop());

let caches = 0;

/** Returns a cache with its own prefix. It is closed with the test, and so is its client. */
function open(t, client, options) {
  const logged = [];
  const cache = newCache({
    engine: redisEngine({ client, prefix: `app:${caches++}:` }),
    whenUnavailable: 'load',
    logger: { error: (error) => logged.push(error.message) },
    ...options,
  });
  t.after(async () => {
    await cache.close();
    if (isOpen(client)) await (client.destroy ?? client.disconnect).call(client);
  });
  return { cache, logged };
}

/** Makes a test hang if it waits for pending deletes that cannot arrive. */
function makeDeliveryEndless(t) {
  const set = setTimeout;
  t.mock.method(globalThis, 'setTimeout', (act, ms, ...rest) =>
    set(act, ms === DELIVERY_MS ? ENDLESS_TIMEOUT_MS : ms, ...rest),
  );
}

/** Starts a cluster of one master, which clients reach through a proxy. */
async function startCluster(t) {
  const servers = await RedisServers.start(PROGRAMS.redis, [
    'cluster-enabled yes',
    `cluster-announce-ip ${host}`,
  ]);
  t.after(() => servers.stop());
  const [master] = servers.servers;
  await master.ask('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
  await master.says('CLUSTER INFO', (text) => text.includes('cluster_state:ok'));
  const line = await TcpProxy.forTest(t, servers.port);
  return { line, addresses: { [`${host}:${servers.port}`]: { host, port: line.port } } };
}

/** Starts one sentinel of the shared server, which clients reach through a proxy. */
async function startSentinel(t) {
  const servers = await RedisServers.start(PROGRAMS.redis, [
    `sentinel monitor main ${host} ${redis.port} 1`,
    `sentinel down-after-milliseconds main ${ENDLESS_TIMEOUT_MS}`,
  ]);
  t.after(() => servers.stop());
  const line = await TcpProxy.forTest(t, servers.port);
  await servers.servers[0].says('SENTINEL MASTER main', (text) => !text.includes('disconnected'));
  return line;
}

/**
 * Each resolves with a `client` that stops retrying, and its proxy `line`. If only an inner client
 * stops, that is `part`.
 */
const KINDS = {
  async 'a Cluster of ioredis'(t) {
    const { line, addresses } = await startCluster(t);
    const client = new Redis.Cluster([{ host, port: line.port }], {
      natMap: addresses,
      slotsRefreshTimeout: LONG_TIMEOUT_MS,
      lazyConnect: true,
      clusterRetryStrategy: (times) => (times > 2 ? null : 20),
    });
    return { line, client };
  },
  async 'a Cluster of node-redis'(t) {
    const { line, addresses } = await startCluster(t);
    const reconnectStrategy = (retries) => (retries > 2 ? false : 20);
    const client = await createCluster({
      rootNodes: [{ socket: { host, port: line.port } }],
      nodeAddressMap: addresses,
      defaults: { socket: { reconnectStrategy, connectTimeout: LONG_TIMEOUT_MS } },
    }).connect();
    return { line, client, part: client.masters[0].client };
  },
  async 'Sentinel of ioredis'(t) {
    const line = await startSentinel(t);
    const client = new Redis({
      sentinels: [{ host, port: line.port }],
      name: 'main',
      lazyConnect: true,
      sentinelRetryStrategy: (times) => (times > 2 ? null : 20),
    });
    return { line, client };
  },
  // This client gives up only before its first connection.
  async 'Sentinel of node-redis'(t) {
    const line = await startSentinel(t);
    const sentinelRootNodes = [{ host, port: line.port }];
    const patient = () => ({ socket: { connectTimeout: LONG_TIMEOUT_MS } });
    const client = createSentinel({
      name: 'main',
      sentinelRootNodes,
      maxCommandRediscovers: 1,
      sentinelClientOptions: patient(),
      nodeClientOptions: patient(),
    });
    return { line, client };
  },
};

describe('in an outage the cache connects a client once', { concurrency: true }, () => {
  before(() => prolongTimers(mock, PROBE_MS, 2 * PROBE_MS));
  after(() => mock.restoreAll());

  for (const [name, start] of Object.entries(KINDS)) {
    test(`${name}, and again for the first call after it`, async (t) => {
      const { line, client, part = client } = await start(t);
      const { cache } = open(t, client, { whenUnavailable: 'fail' });
      if (part !== client) await cache.has('k');
      line.reset();
      await until('it has stopped', () => !isOpen(part) || part.status === 'wait');
      let runs = 0;
      const { connect } = part;
      part.connect = function (...args) {
        if (part.status !== 'reconnecting') runs++;
        return connect.apply(this, args);
      };
      for (const end = performance.now() + OUTAGE_MS; performance.now() < end;) {
        await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION' });
        await letTimePass(200);
      }
      await until('it has given up', () => !isOpen(part));
      await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION' });
      assert.equal(runs, 1);
      await letTimePass(OUTAGE_MS / 2);
      line.mend();
      assert.equal(await cache.set('k', 1), true);
      assert.equal(runs, 2);
    });

    if (name !== 'a Cluster of node-redis') {
      test(`${name}, and the application's connect joins that attempt`, async (t) => {
        const { client } = await start(t);
        const storing = open(t, client).cache.set('k', 1);
        await client.connect();
        assert.equal(await storing, true);
      });
    }
  }

  for (const [name, create] of Object.entries(CLIENTS)) {
    test(`${name}, and reports a wrong password once Redis is back`, async (t) => {
      const line = await TcpProxy.forTest(t, redis.port);
      const client = create(line.port, undefined, { username: 'app', password: 'wrong' });
      const { cache } = open(t, client, { whenUnavailable: 'fail' });
      line.reset();
      const fails = (text) => cache.get('k').catch(({ message }) => message.includes(text));
      for (let call = 0; call < 3; call++) assert.equal(await fails('WRONGPASS'), false);
      line.mend();
      await until('the error names the login', () => fails('WRONGPASS'));
    });
  }
});

test('a probe of ioredis leaves no connection to a silent sentinel', async (t) => {
  const { line, client } = await KINDS['Sentinel of ioredis'](t);
  const { cache } = open(t, client);
  line.reset();
  await cache.get('k');
  line.mend();
  line.silence('down');
  const connect = t.mock.method(Redis.prototype, 'connect');
  const connections = () => connect.mock.calls.map((call) => call.this);
  await until('a probe asks the sentinel', async () => {
    await cache.get('k', undefined, { timeout: 50 });
    return connections().some(({ options }) => options.port === line.port);
  });
  await cache.close();
  const asking = connections().filter(({ options }) => options.port === line.port);
  await until('its connection has ended', () => !asking.some(isOpen));
});

test("the application's first connect joins the cache's attempt; its second rejects", async (t) => {
  const clients = [nodeRedis(redis.port), ioredis(redis.port, null, { lazyConnect: true })];
  for (const client of clients) {
    await open(t, client).cache.set('k', 1);
    assert.equal(await client.connect(), client === clients[0] ? client : undefined);
    await assert.rejects(client.connect(), /already/);
  }
});

test("a callback of ioredis' connect gets the error of the cache's attempt", async (t) => {
  const line = await TcpProxy.forTest(t, redis.port);
  line.reset();
  const client = ioredis(line.port, null, { lazyConnect: true });
  const reading = open(t, client).cache.get('k');
  await until('the cache connects', () => client.status !== 'wait');
  const error = await new Promise((resolve) => client.connect(resolve));
  assert.doesNotMatch(error.message, /already/);
  await reading;
});

for (const [name, retryStrategy, options] of [
  ['gives up', (times) => (times > 1 ? null : 20), {}],
  ['does not resend', () => 20, { autoResendUnfulfilledCommands: false }],
]) {
  test(`the cache starts although ioredis loses its first command and ${name}`, async (t) => {
    const line = await TcpProxy.forTest(t, redis.port);
    const client = ioredis(line.port, retryStrategy, options);
    await once(client, 'ready');
    const { cache } = open(t, client);
    line.silence('up');
    await cache.get('k', undefined, { timeout: 50 });
    line.reset();
    await until('it is lost', () => client.retryAttempts > 1);
    line.mend();
    await until('k is stored', () => cache.set('k', 1, { timeout: 500 }));
  });
}

for (const method of ['close', 'quit']) {
  test(`${method} of node-redis ends while the cache's attempt is failing`, async (t) => {
    const line = await TcpProxy.forTest(t, redis.port);
    line.reset();
    const client = nodeRedis(line.port, () => 20);
    const reading = open(t, client).cache.get('k');
    await once(client, 'error');
    const own = assert.rejects(client.get('session'));
    await client[method]();
    await Promise.all([own, reading]);
  });
}

test("quit of ioredis without an offline queue ends the cache's attempt to connect", async (t) => {
  const line = await TcpProxy.forTest(t, redis.port);
  line.hold('down');
  const client = ioredis(line.port, null, { lazyConnect: true, enableOfflineQueue: false });
  const reading = open(t, client).cache.get('k');
  await until('the cache connects the client', () => client.status.startsWith('connect'));
  await assert.rejects(client.quit());
  line.release();
  await reading;
  await until('the attempt is over', () => !client.status.startsWith('connect'));
  assert.equal(client.status, 'end');
});

// Version 6 rejects `quit` until it is ready.
test('quit of an older ioredis is answered during the check that Redis is ready', async (t) => {
  const line = await TcpProxy.forTest(t, redis.port);
  line.hold('down');
  const options = { lazyConnect: true, enableOfflineQueue: false, connectTimeout: LONG_TIMEOUT_MS };
  const client = new OldestIoRedis({ host, port: line.port, ...options });
  const reading = open(t, client).cache.get('k');
  await until('the check is sent', () => client.commandQueue.length > 0);
  const quitting = client.quit();
  assert.ok(client.stream.writable, 'the socket stays open for the answer');
  line.release();
  assert.equal(await quitting, 'OK');
  await reading;
  await until('the client has ended', () => client.status === 'end');
});

/** Each returns what the application exports in place of its client. */
const PROXIES = {
  'binds methods': (real) =>
    new Proxy({}, { get: (_, name) => real[name]?.bind?.(real) ?? real[name] }),
  'forwards reads': (real) => new Proxy({}, { get: (_, name) => real[name] }),
  'forwards reads and writes': (real) =>
    new Proxy(
      {},
      { get: (_, name) => real[name], set: (_, name, value) => Reflect.set(real, name, value) },
    ),
  'forwards reads, writes and the prototype': (real) =>
    new Proxy(
      {},
      {
        get: (_, name) => real[name],
        set: (_, name, value) => Reflect.set(real, name, value),
        getPrototypeOf: () => Object.getPrototypeOf(real),
      },
    ),
  'returns a Promise from off': (real) =>
    new Proxy(real, {
      get: (_, name) => (name === 'off' ? async (...args) => real.off(...args) : real[name]),
    }),
  'adds methods': (real) =>
    new Proxy(real, { get: (_, name) => real[name] ?? { close: () => real.quit() }[name] }),
};

for (const [name, create] of Object.entries(CLIENTS)) {
  for (const [kind, wrap] of Object.entries(PROXIES)) {
    test(`${name} stays closed behind a Proxy that ${kind}`, async (t) => {
      const real = create(redis.port);
      const client = wrap(real);
      const { cache } = open(t, client);
      await until('k is stored', () => cache.set('k', 1));
      const ended = once(real, 'end');
      await (client.close ? client.close() : client.quit());
      await ended;
      assert.equal(await cache.get('k'), undefined);
      assert.equal(isOpen(real), false);
    });
  }

  test(`${name}: the cache adds at most two listeners for each event of the client`, async (t) => {
    const client = create(redis.port);
    await open(t, client).cache.set('k', 1);
    for (const event of client.eventNames()) assert.ok(client.listenerCount(event) <= 2, event);
  });

  test(`${name}: a spy stays a spy, and its call closes a client that has given up`, async (t) => {
    const line = await TcpProxy.forTest(t, redis.port);
    // With an option, node-redis returns a wrapper around the object that holds the client's state.
    const client = create(line.port, undefined, { name: 'app' });
    t.mock.method(client, 'disconnect');
    t.mock.method(client, 'quit');
    const { cache } = open(t, client);
    await cache.set('k', 1);
    line.reset();
    await until('it has given up', () => !isOpen(client));
    line.mend();
    await assert.rejects(client.quit(), /closed/);
    assert.equal(client.quit.mock.callCount(), 1);
    assert.equal(client.disconnect.mock.callCount(), 0);
    assert.equal(await cache.get('k'), undefined);
    assert.equal(isOpen(client), false);
  });

  test(`${name}: close and waitUntil do not wait for a closed client`, async (t) => {
    makeDeliveryEndless(t);
    const line = await TcpProxy.forTest(t, redis.port);
    const client = create(line.port, () => 20);
    const background = [];
    const { cache, logged } = open(t, client, { waitUntil: (work) => background.push(work) });
    await cache.set('k', 1);
    line.reset();
    await new Promise((resolve) => client.once('reconnecting', resolve));
    await cache.delete('before', { timeout: 50 });
    await client.disconnect();
    await background.pop();
    await cache.delete('after');
    await background.pop();
    await cache.close();
    assert.match(logged.at(-1), /2 pending deletes are lost/);
  });

  test(`${name}: close and waitUntil wait only while a quorum of nodes is open`, async (t) => {
    makeDeliveryEndless(t);
    const line = await TcpProxy.forTest(t, redis.port);
    const clients = [0, 1, 2].map(() => create(line.port, () => 20));
    t.after(() => clients[2].disconnect());
    const background = [];
    const logged = [];
    const cache = newCache({
      nodes: clients.map((client, at) =>
        newRedisNode({ client, id: `n${at}`, prefix: `${name}:${at}:` }),
      ),
      whenUnavailable: 'load',
      waitUntil: (work) => background.push(work),
      logger: { error: (error) => logged.push(error.message) },
    });
    await cache.set('k', 1);
    await clients[0].disconnect();
    line.reset();
    await cache.delete('k', { timeout: 50 });
    line.mend();
    await background.pop();
    assert.equal(cache.getStats().debts, 0);

    await clients[1].disconnect();
    await cache.delete('k', { timeout: 50 });
    await background.pop();
    await cache.close();
    assert.match(logged.at(-1), /pending delete.* lost/);
  });

  test(`${name}: close ends under fake timers that nobody advances`, async (t) => {
    const line = await TcpProxy.forTest(t, redis.port);
    const { cache, logged } = open(t, create(line.port));
    await cache.set('k', 1);
    line.reset();
    await cache.delete('k');
    t.mock.timers.enable({ apis: ['setTimeout'] });
    await cache.close();
    t.mock.timers.reset();
    assert.match(logged.at(-1), /pending delete.* lost/);
  });

  test(`${name}: a pending delete arrives after the application has connected again`, async (t) => {
    const client = create(redis.port);
    const { cache } = open(t, client);
    await cache.set('k', 1);
    await Promise.all([once(client, 'end'), client.quit()]);
    await cache.delete('k');
    await client.connect();
    await untilSent(cache);
    assert.equal(await cache.has('k'), false);
  });
}

test('a spy on the class of ioredis shows on the client, also if it is set later', async (t) => {
  const client = ioredis(redis.port);
  await open(t, client).cache.set('k', 1);
  t.mock.method(Redis.prototype, 'disconnect');
  client.disconnect();
  assert.equal(client.disconnect.mock.callCount(), 1);
});

for (const timers of ['sinon', 'node:test']) {
  test(`close ends under fake timers of ${timers} from before the import`, async (t) => {
    const line = await TcpProxy.forTest(t, redis.port);
    line.reset();
    const program = fileURLToPath(new URL('../lib/early-fake-timers.mjs', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, [program, timers, line.port]);
    assert.match(stdout, /pending delete.* lost.*\nclosed\n$/);
  });
}
