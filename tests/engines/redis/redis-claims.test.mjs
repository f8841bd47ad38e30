/**
 * Hits use `GET`, and a load claims its key with one script. These are the set-ups of Redis and its
 * clients in which that could go wrong.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { interceptCommands, recordCommands } from '../../lib/servers/redis-commands.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer, lengthenLeases } from '../../lib/time/leases.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { letOthersAsk, newCache } from '../lib/caches.mjs';

function open(t, { client, end }) {
  const cache = newCache({ engine: redisEngine({ client }) });
  t.after(() => cache.close().finally(end));
  return cache;
}

/** Resolves with a cluster whose one master has all slots, and with `replicas` of that. */
async function oneMaster(t, replicas) {
  const settings = ['cluster-enabled yes', 'repl-ping-replica-period 1'];
  const start = () => RedisServers.start(PROGRAMS.redis, settings);
  const all = await Promise.all(Array.from({ length: 1 + replicas }, start));
  t.after(() => Promise.all(all.map((servers) => servers.stop())));
  const [master, ...others] = all.map(({ servers }) => servers[0]);
  await master.ask('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
  const id = await master.ask('CLUSTER', 'MYID');
  for (const replica of others) {
    await replica.ask('CLUSTER', 'MEET', '127.0.0.1', `${master.port}`);
    await replica.says(`CLUSTER REPLICATE ${id}`, (text) => text.startsWith('+OK'));
    await replica.says('INFO replication', (text) => text.includes('link_status:up'));
  }
  await master.says('CLUSTER INFO', (text) => text.includes('cluster_state:ok'));
  return [master, ...others];
}

const countOf = async (server, section, pattern) =>
  Number(pattern.exec(await server.ask('INFO', section))?.[1] ?? 0);

test('loads use separate commands after a Cluster rejects the multi-key script once', async (t) => {
  const [server] = await oneMaster(t, 0);
  const caches = Object.values(LIBRARIES).map(({ single }) => open(t, single(server.port)));
  const how = { tags: ['t'], staleIfError: '1h' };
  for (const [at, cache] of caches.entries()) {
    const [key, other] = [`k${at}`, caches.at(at - 1)];
    let waiting;
    const load = (value) => {
      const lease = new LeaseTimer();
      const loader = async () => {
        waiting = other.getOrSet(key, lease.waiter(value), how);
        await letOthersAsk([other], key);
        return value;
      };
      return cache.getOrSet(key, loader, how);
    };
    assert.deepEqual([await load(1), await waiting], [1, 1]);
    await cache.expire(key);
    assert.deepEqual([await load(2), await waiting], [2, 2]);
    assert.equal(await cache.getOrSet('gone', () => other.delete('gone').then(() => 3)), 3);
    assert.equal(await other.has('gone'), false);
  }
  assert.equal(await countOf(server, 'errorstats', /CROSSSLOT:count=(\d+)/), caches.length);
});

test('with scaleReads no read goes to a replica', async (t) => {
  const [master, replica] = await oneMaster(t, 1);
  await master.says('CLUSTER SLOTS', (text) => text.includes(`:${replica.port}\r\n`));
  for (const name of ['ioredis', 'iovalkey']) {
    const made = LIBRARIES[name].cluster([master.port], { scaleReads: 'slave' });
    const cache = open(t, made);
    await cache.getOrSet(name, () => 1, { tags: ['t'] });
    assert.deepEqual([await cache.get(name), await cache.getOrSet(name, assert.fail)], [1, 1]);
    await made.client.get("the program's own");
  }
  assert.equal(await countOf(replica, 'commandstats', /cmdstat_get:calls=(\d+)/), 2);
});

test('hits go on while Redis pauses writes', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const [cache, writer] = [0, 1].map(() => open(t, LIBRARIES.ioredis.single(redis.port)));
  const hows = Object.entries({
    plain: {},
    tagged: { tags: ['t'] },
    stale: { staleIfError: '1h' },
  });
  for (const [key, how] of hows) await writer.set(key, key, how);
  await cache.connect();
  await redis.servers[0].ask('CLIENT', 'PAUSE', `${ENDLESS_TIMEOUT_MS}`, 'WRITE');
  for (const [key, how] of hows) {
    assert.deepEqual(
      [await cache.getOrSet(key, assert.fail, how), await cache.get(key)],
      [key, key],
    );
  }
});

test('between its attempts, a waiting client only polls the lease with GET', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const [holder, made] = [0, 1].map(() => LIBRARIES.ioredis.single(redis.port));
  lengthenLeases(holder.client);
  const sent = recordCommands(made.client);
  const [loading, waiting] = [open(t, holder), open(t, made)];
  const isLook = ({ name, args }) => name === 'get' && String(args[0]).endsWith('lease:k');
  let answer;
  await loading.getOrSet('k', async () => {
    answer = waiting.getOrSet('k', () => 'loaded twice');
    await until('it looks', () => sent.some(isLook));
    return 'loaded';
  });
  assert.equal(await answer, 'loaded');
});

test("with 'load', a slow, failed lease request counts towards the call's timeout", async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const made = LIBRARIES.ioredis.single(redis.port);
  const cache = open(t, made);
  const now = performance.now.bind(performance);
  interceptCommands(made.client, (command, send) => {
    const isClaim = command.name.startsWith('eval') && command.args[1] === '3';
    if (!isClaim) return send(command);
    t.mock.method(performance, 'now', () => now() + 2 * ENDLESS_TIMEOUT_MS);
    command.reject(new Error('the connection is lost'));
    return command.promise;
  });
  await cache.connect();
  const how = { whenUnavailable: 'load', staleIfError: '1m', timeout: ENDLESS_TIMEOUT_MS };
  // Only a timeout that has already passed can end this call.
  const { promise, resolve } = Promise.withResolvers();
  const loader = () => promise;
  await assert.rejects(cache.getOrSet('k', loader, how), { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  resolve('loaded');
});

test('getOrSet stores a tagged value without a TTL', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const cache = open(t, LIBRARIES.ioredis.single(redis.port));
  await cache.getOrSet('k', () => 1, { ttl: Infinity, tags: ['t'], staleIfError: '1m' });
  const { value, expiresAt } = await cache.getEntry('k');
  assert.deepEqual([value, expiresAt], [1, Infinity]);
});
