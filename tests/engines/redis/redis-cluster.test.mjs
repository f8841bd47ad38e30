/**
 * `DistributedCache` on a real Redis Cluster of three masters and three replicas, and on a Valkey
 * cluster. A master is killed under load.
 *
 * Redis replicates asynchronously, so a dead master may lose acknowledged writes of its slots. The
 * test asserts that:
 *
 * - no read returns a value that was never sent;
 * - the keys of the other masters lose nothing;
 * - every error is a connection error;
 * - every library can use the slots again before the test times out, and later writes are kept.
 *
 * It only reports lost writes, and calls for other masters' keys that failed during the failover.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import '../../lib/untracked.mjs';
import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { connected, newCache } from '../lib/caches.mjs';
import { RedisLoad } from '../lib/redis-load.mjs';

const names = Object.keys(LIBRARIES);
const ends = [];
after(() => ends.forEach((end) => end()));

function open(servers, library, prefix, options) {
  const { client, end } = LIBRARIES[library].cluster(servers.ports);
  ends.push(end);
  return newCache({
    engine: redisEngine({ client, prefix }),
    ...options,
  });
}

test('concurrent compareAndSet calls of all client libraries lose no update', async (t) => {
  const valkey = await RedisServers.masters(PROGRAMS.valkey, 3);
  t.after(() => valkey.stop());
  const caches = names.map((name) => open(valkey, name, 'counted:'));
  t.after(() => Promise.all(caches.map((cache) => cache.close())));
  await caches[0].set('count', 0);
  const raise = async (cache) => {
    for (let done = 0; done < 40;) {
      const { value, version } = await cache.getEntry('count');
      if (await cache.compareAndSet('count', version, value + 1)) done++;
    }
  };
  await Promise.all([...caches, ...caches].map(raise));
  assert.equal(await caches[0].get('count'), 240);
});

test('every client library recovers when a master is killed under load', async (t) => {
  const redis = await RedisServers.cluster(PROGRAMS.redis);
  t.after(() => redis.stop());
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
  const caches = names.map((name) => open(redis, name, `${name}:`));
  t.after(() => Promise.all(caches.map((cache) => cache.close())));
  await Promise.all(caches.map(connected));
  const loads = caches.map((cache) => new RedisLoad(cache, keys));
  t.after(() => Promise.all(loads.map((load) => load.stop())));
  await Promise.all(loads.map((load) => load.start()));
  await until('there was some load', () => loads.every(({ calls }) => calls > 200));
  for (const { failures, older, misses } of loads) {
    assert.deepEqual([failures, older, misses], [[], [], []]);
  }
  // From here on calls may fail, and none waits long for the dead master.
  for (const load of loads) load.options = { timeout: '2s' };
  const hurriedAt = performance.now();
  await until('every key is written', () => loads.every((load) => load.hasWrittenSince(hurriedAt)));
  const [victim] = redis.servers;
  const held = new Set((await victim.ask('KEYS', '*')).split('\n'));
  await redis.killMaster();
  const killedAt = performance.now();
  const isBack = () => loads.every((load) => load.hasWrittenSince(killedAt + 100));
  await until('every key is written again', isBack);
  const stallMs = Math.round(performance.now() - killedAt);
  await Promise.all(loads.map((load) => load.stop()));
  for (const [at, { failures, older, misses, calls, longestMs }] of loads.entries()) {
    const isOfVictim = (key) => held.has(`${names[at]}:${key}`);
    assert.ok(keys.some(isOfVictim) && !keys.every(isOfVictim));
    for (const { error } of failures) {
      assert.equal(error.code, 'ERR_CACHE_CONNECTION', String(error.stack));
    }
    assert.deepEqual(
      [...older, ...misses].filter((key) => !isOfVictim(key)),
      [],
    );
    t.diagnostic(
      `${names[at]}: ${calls} calls, ${failures.length} failed (` +
        `${failures.filter(({ key }) => !isOfVictim(key)).length} about keys of other masters), ` +
        `${older.length} read older, ` +
        `${misses.length} missed, the longest took ${Math.round(longestMs)} ms`,
    );
  }
  t.diagnostic(`all slots were written again ${stallMs} ms after the kill`);
  // Use new clients, since the old ones may still have timed-out commands in their queues.
  const fresh = names.map((name) => open(redis, name, 'after:'));
  t.after(() => Promise.all(fresh.map((cache) => cache.close())));
  for (const key of keys) {
    assert.equal(await fresh[0].set(key, `${key} is kept`), true);
  }
  for (const cache of fresh) {
    const found = await cache.getMany(keys);
    assert.deepEqual(
      [...found],
      keys.map((key) => [key, `${key} is kept`]),
    );
  }
});
