/**
 * An application's own Redis or NATS commands have the same results if a cache shares its client.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';

import { wsconnect } from '@nats-io/nats-core';
import IoRedis from 'ioredis';
import OldestIoRedis from 'ioredis-oldest';
import IoValkey from 'iovalkey';
import OldestIoValkey from 'iovalkey-oldest';
import { createClient } from 'redis';
import { createClient as createOldestClient } from 'redis-oldest';

import '../../lib/untracked.mjs';
import { TTLCache } from '../../../pkg/index.js';
import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { startTwemproxy } from '../../lib/servers/proxies.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { letTimePass, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { connected, newCache, newRedisNode, untilReadsFail } from '../lib/caches.mjs';

const host = '127.0.0.1';
const BRIEF = { timeout: 100 };
const FAILED = { code: 'ERR_CACHE_CONNECTION' };
/** Longer than the cache takes to replace a silent connection. */
const FAULT_MS = 3500;

const ioredis =
  (Redis) =>
  async (t, port, { isPlain = false } = {}) => {
    const plain = isPlain && { protocol: 2, enableReadyCheck: false, disableClientInfo: true };
    const patience = { retryStrategy: () => 50, maxRetriesPerRequest: null };
    const client = new Redis({ host, port, lazyConnect: true, ...patience, ...plain });
    t.after(() => client.disconnect());
    await client.on('error', () => undefined).connect();
    return client;
  };

const nodeRedis =
  (create, plain) =>
  async (t, port, { isPlain = false } = {}) => {
    const client = create({
      socket: { host, port, reconnectStrategy: () => 50 },
      commandOptions: { timeout: LONG_TIMEOUT_MS },
      ...(isPlain ? { ...plain, disableClientInfo: true } : { RESP: 3 }),
    });
    t.after(() => client.destroy());
    return client.on('error', () => undefined).connect();
  };

/** Each resolves with a connected client. With `isPlain`, it sends no handshake commands. */
const CLIENTS = {
  ioredis: ioredis(IoRedis),
  'the oldest ioredis': ioredis(OldestIoRedis),
  iovalkey: ioredis(IoValkey),
  'the oldest iovalkey': ioredis(OldestIoValkey),
  'node-redis': nodeRedis(createClient, { RESP: 2 }),
  'the oldest node-redis': nodeRedis(createOldestClient),
};

const redis = await RedisServers.start(PROGRAMS.redis, [
  'user default on nopass ~* &* +@all -@dangerous',
]);
after(() => redis.stop());

function open(t, options) {
  const cache = newCache(options);
  t.after(() => cache.close());
  return cache;
}

/** A program with a counter, a watched key and, where the library allows it, a subscription. */
class Program {
  heard = [];
  connections = 0;

  constructor(client, key, cache) {
    Object.assign(this, { client, key, cache, subscribes: 'isPubSubActive' in client });
    client.on('ready', () => this.connections++);
  }

  async prepare() {
    const { client, key } = this;
    if (this.cache) await connected(this.cache);
    if (this.subscribes) await client.subscribe(key, (message) => this.heard.push(message));
    await client.watch(key);
    await client.set(key, 'changed');
  }

  /** Sends its commands between calls of the cache; resolves when those have timed out. */
  async work() {
    const { client, key, cache } = this;
    const [own, calls] = [[client.multi().set(key, 'overwritten').exec()], []];
    for (let round = 0; round < 5; round++) {
      if (cache) calls.push(cache.set('k', round, BRIEF), cache.get(`${round}`, undefined, BRIEF));
      own.push(client.incr(`${key}:count`));
    }
    this.results = Promise.allSettled(own);
    await Promise.all(calls.map((call) => assert.rejects(call, FAILED)));
  }

  async outcome() {
    const { client, key } = this;
    const results = (await this.results).map(({ status, value }) => value ?? status);
    await client.publish(key, 'after');
    const stored = [await client.get(key), await client.get(`${key}:count`)];
    return { results, stored, heard: this.heard, connections: this.connections };
  }
}

/** Each begins a fault, and resolves with the function that ends it. */
const FAULTS = {
  async 'a pause of writes'({ server }) {
    await server.ask('CLIENT', 'PAUSE', `${LONG_TIMEOUT_MS}`, 'WRITE');
    return () => server.ask('CLIENT', 'UNPAUSE');
  },
  async 'a stall'({ server }) {
    await freeze(server.child);
    return () => server.child.kill('SIGCONT');
  },
  'a reset'({ line }) {
    line.hold('up');
    return () => {
      line.disconnect();
      line.release();
    };
  },
  async 'a restart'({ server, programs }) {
    await server.stop();
    const isUp = ({ client }) => client.isReady ?? client.status === 'ready';
    await until('all have noticed', () => !programs.some(isUp));
    return () => server.start();
  },
};

async function compareOnRedis(t, kind, fault) {
  const servers = await RedisServers.start(PROGRAMS[kind]);
  const line = await TcpProxy.start(servers.port);
  const port = fault === 'a reset' ? line.port : servers.port;
  const programs = [];
  for (const [name, connect] of Object.entries(CLIENTS)) {
    const [alone, client] = [await connect(t, port), await connect(t, port)];
    const cache = open(t, { engine: redisEngine({ client }) });
    programs.push(new Program(alone, `${name} alone`), new Program(client, name, cache));
  }
  t.after(() => Promise.all([line.close(), servers.stop()]));
  await Promise.all(programs.map((program) => program.prepare()));
  const end = await FAULTS[fault]({ server: servers.servers[0], line, programs });
  await Promise.all(programs.map((program) => program.work()));
  await letTimePass(FAULT_MS);
  await end();
  for (let at = 0; at < programs.length; at += 2) {
    const [alone, shared] = programs.slice(at);
    const { key, cache } = shared;
    assert.deepEqual({ [key]: await shared.outcome() }, { [key]: await alone.outcome() });
    // These writes were rejected before they were sent.
    if (fault === 'a restart') assert.equal(await cache.has('k'), false, key);
    assert.equal(await cache.set('after', 1), true);
  }
}

async function connectToNats(t, servers, options) {
  const connection = await wsconnect({ servers, ...options });
  t.after(() => connection.close());
  return connection;
}

describe("a program's work ends the same with and without a cache", { concurrency: true }, () => {
  for (const fault of Object.keys(FAULTS)) {
    test(`in ${fault} of Redis`, (t) => compareOnRedis(t, 'redis', fault));
  }
  test('in a pause of writes of Valkey', (t) => compareOnRedis(t, 'valkey', 'a pause of writes'));

  test('in a stall of NATS', async (t) => {
    const nats = await NatsServers.start();
    const both = [await connectToNats(t, nats.urls), await connectToNats(t, nats.urls)];
    t.after(() => nats.stop());
    const cache = open(t, { engine: natsEngine({ connection: both[0], bucket: 'b' }) });
    await cache.connect();
    const subscriptions = both.map((connection) => connection.subscribe('news'));
    const flush = () => Promise.all(both.map((connection) => connection.flush()));
    await flush();
    const ids = () => both.map(({ info }) => info.client_id);
    const before = ids();
    const end = await FAULTS['a stall']({ server: nats.servers[0] });
    both.forEach((connection) => connection.publish('news'));
    await assert.rejects(cache.get('k', undefined, BRIEF), FAILED);
    await letTimePass(FAULT_MS);
    end();
    // After the first flush the server has both messages, and after the second both clients do.
    await flush().then(flush);
    assert.deepEqual(ids(), before);
    assert.deepEqual(
      subscriptions.map((one) => one.getReceived()),
      [2, 2],
    );
  });
});

test('further engines on a client add no listeners to it, and close one by one', async (t) => {
  for (const [name, connect] of Object.entries(CLIENTS)) {
    // This server forbids `INFO`, which old clients send when they connect.
    const client = await connect(t, redis.port, { isPlain: true });
    const listeners = () => client.eventNames().map((one) => [one, client.listenerCount(one)]);
    const first = open(t, { engine: redisEngine({ client, prefix: 'first:' }) });
    await first.set('k', name);
    const before = listeners();
    for (let tenant = 0; tenant < 12; tenant++) {
      const cache = open(t, { engine: redisEngine({ client, prefix: `tenant${tenant}:` }) });
      await cache.set('k', tenant);
      await cache.close();
    }
    assert.deepEqual(listeners(), before, name);
    assert.equal(await first.get('k'), name);
  }
});

describe('a silent connection', { concurrency: true }, () => {
  for (const [name, connect] of Object.entries(CLIENTS)) {
    test(`of ${name} is replaced, and the application's is kept`, async (t) => {
      const line = await TcpProxy.forTest(t, redis.port);
      const client = await connect(t, line.port, { isPlain: !name.includes('node-redis') });
      const cache = open(t, { engine: redisEngine({ client }) });
      const program = new Program(client, name, cache);
      await program.prepare();
      line.openConnections.at(-1).silence('down');
      await until('a write succeeds', () => cache.set('k', 1, BRIEF).catch(() => false));
      await client.publish(name, 'after');
      await client.ping();
      assert.deepEqual(program.heard, program.subscribes ? ['after'] : []);
      assert.equal(program.connections, 0);
    });
  }
});

for (const [name, connect] of Object.entries(CLIENTS)) {
  test(`${name}: the cache works without the right to INFO`, async (t) => {
    const client = await connect(t, redis.port, { isPlain: true });
    const engine = redisEngine({ client, prefix: `cache of ${name}:` });
    const cache = open(t, { engine, near: new TTLCache({ maxSize: 10 }) });
    await cache.connect();
    await cache.getOrSet('k', () => 1);
    assert.equal(await cache.compareAndSet('k', (await cache.getEntry('k')).version, 2), true);
    const read = () => cache.get('k', undefined, { consistency: 'one' });
    await until('there is a copy', async () => (await read()) === 2 && cache.getStats().nearHits);
    await client.del(`cache of ${name}:k`);
    await until('the change is reported', async () => (await read()) === undefined);
    await cache.set('k', 3);
    await cache.clear();
    assert.equal(await cache.has('k'), false);
  });

  test(`${name}: twemproxy is refused, and the client keeps its connection`, async (t) => {
    const warn = t.mock.method(console, 'warn', () => undefined);
    const line = await TcpProxy.start(await startTwemproxy(t, redis.port));
    const client = await connect(t, line.port, { isPlain: true });
    t.after(() => line.close());
    const cache = open(t, { engine: redisEngine({ client }) });
    for (let call = 1; call <= 5; call++) {
      const refused = assert.rejects(cache.get('k'), { ...FAILED, message: /twemproxy/ });
      assert.equal(await client.incr(`${name}:proxied`), call);
      await refused;
    }
    assert.equal(await cache.getOrSet('k', () => 1, { whenUnavailable: 'load' }), 1);
    assert.equal(line.connections[0].client.destroyed, false);
    assert.equal(warn.mock.calls.filter((call) => /twemproxy/.test(call.arguments[0])).length, 1);
  });
}

test('redisNode says that it needs INFO', async (t) => {
  const client = await CLIENTS['node-redis'](t, redis.port);
  await untilReadsFail(open(t, { nodes: [newRedisNode({ client })] }), '+info');
});
