/** Resizing a cache that is in use, and the output of Node's `inspect` for a cache. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect } from 'node:util';

import { load } from '../../../lib/package.mjs';
import { amount, forSeeds } from '../../../lib/random.mjs';

const { EvictionPolicy, TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

const keysOf = (cache) => [...cache.sync.keys()].sort().join('');

test('lowering maxSize evicts immediately, in the order of the policy', async () => {
  const removed = [];
  const cache = new TTLCache({
    maxSize: 5,
    onEvicted: (key, _, reason) => removed.push(key + reason),
  });
  for (const key of 'abcde') await cache.set(key, key);
  await cache.get('a');
  cache.maxSize = 2;
  assert.equal(keysOf(cache), 'ae');
  assert.deepEqual(removed, ['bevicted', 'cevicted', 'devicted']);
  await cache.set('f', 'f');
  assert.equal(keysOf(cache), 'af');
  cache.maxSize = 4;
  for (const key of 'gh') await cache.set(key, key);
  assert.equal(cache.size, 4);
  cache.maxSize = Infinity;
  for (let at = 0; at < 100; at++) await cache.set(`${at}`, at);
  assert.deepEqual([cache.size, cache.maxSize], [104, Infinity]);
});

test('maxSize can be set before the first use, and an invalid value throws', async () => {
  const cache = new TTLCache({ maxSize: 5 });
  cache.maxSize = 1;
  for (const wrong of [0, -1, 1.5, '2', null]) {
    assert.throws(() => (cache.maxSize = wrong), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
  }
  await cache.setMany({ a: 1, b: 1 });
  assert.equal(cache.size, 1);
});

test('every policy stays within a maxSize that keeps changing', () =>
  forSeeds(amount(5, 20), async (chance) => {
    for (const evictionPolicy of Object.values(EvictionPolicy)) {
      for (const options of [{}, { storage: bytes() }]) {
        const cache = new TTLCache({ maxSize: 8, evictionPolicy, ...options });
        for (let step = 0; step < 300; step++) {
          const key = `k${chance.below(60)}`;
          if (chance.below(10) === 0) cache.maxSize = chance.below(40) + 1;
          if (chance.below(2) === 0) await cache.get(key);
          else await cache.set(key, key);
          assert.ok(cache.size <= cache.maxSize, `${cache.size} of ${cache.maxSize}`);
        }
        for (const [key, value] of cache.sync.entries()) assert.equal(key, value);
        await cache.close();
      }
    }
  }));

test('inspect shows the entries of a cache', async () => {
  const cache = new TTLCache();
  assert.equal(inspect(cache), 'TTLCache(0) Map(0) {}');
  await cache.set('ada', { name: 'Ada' });
  assert.equal(inspect(cache), "TTLCache(1) Map(1) { 'ada' => { name: 'Ada' } }");
  assert.equal(cache.getStats().hits, 0);
  for (let at = 0; at < 5_000; at++) await cache.set(`${at}`, at);
  assert.ok(inspect(cache).length < 10_000);
  await cache.close();
  assert.equal(inspect(cache), 'TTLCache(0) Map(0) {}');
});

test('inspect shows the entries of namespaces, with their keys as events have them', async () => {
  const cache = new TTLCache();
  const [users, teams] = [cache.namespace('users'), cache.namespace('teams')];
  await Promise.all([users.set('7', 1), users.namespace('old').set('8', 2), teams.set('7', 3)]);
  const line = (shown) => inspect(shown, { breakLength: Infinity });
  assert.equal(
    line(cache),
    "TTLCache(3) Map(3) { 'users:7' => 1, 'teams:7' => 3, 'users:old:8' => 2 }",
  );
  assert.equal(line(users), "TTLCache(1) Map(2) { '7' => 1, 'old:8' => 2 }");
  await cache.set('teams:7', 4);
  assert.match(line(cache), /'teams:7' => 4, .*\[ 'teams', '7' \] => 3/);
  for (let at = 0; at < 200; at++) await teams.set(`${at}`, at);
  assert.match(line(cache), /^TTLCache\(203\) Map\(100\)/);
});

test('inspect shows the entries of sync, and no internals', async () => {
  const cache = new TTLCache();
  const [{ sync }, { sync: users }] = [cache, cache.namespace('users')];
  users.set('7', 'Ada');
  assert.equal(inspect(sync), "SyncCache(1) Map(1) { 'users:7' => 'Ada' }");
  assert.equal(inspect(users), "SyncCache(1) Map(1) { '7' => 'Ada' }");
  sync.set('cycle', sync);
  assert.match(inspect(new Proxy(sync, {}), { depth: null }), /\[SyncCache\(2\)\]/);
  await cache.close();
  for (const closed of [sync, users]) assert.equal(inspect(closed), 'SyncCache(0) Map(0) {}');
});

test('inspect handles circular values, proxies and derived objects', async () => {
  const cache = new TTLCache();
  await cache.set('a', { cache });
  await cache.set('b', { cache });
  assert.ok(inspect(cache, { depth: null }).length < 200);
  assert.equal(inspect([[[[cache]]]]), '[ [ [ [Array] ] ] ]');
  assert.match(inspect(new Proxy(cache, {})), /TTLCache/);
  assert.match(inspect(Object.create(cache)), /TTLCache/);
});

test('a transaction of a namespace uses the current maxSize', async () => {
  const cache = new TTLCache({ maxSize: 3 });
  const part = cache.namespace('part');
  const sets = (count) =>
    part.transaction(async (tx) => {
      for (let at = 0; at < count; at++) await tx.set(`${at}`, at);
    });
  cache.maxSize = 10;
  await sets(8);
  assert.equal(part.size, 8);
  cache.maxSize = 3;
  await assert.rejects(sets(8), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
});

test('a logger that throws fails nothing', async () => {
  const fail = () => {
    throw new Error('on purpose');
  };
  const cache = new TTLCache({ maxSize: 1, onEvicted: fail, logger: { error: fail } });
  await cache.set('a', 1);
  assert.equal(await cache.set('b', 1), true);
});

test('a set with a deadline in the past evicts nothing', async () => {
  const cache = new TTLCache({ maxSize: 1 });
  await cache.set('a', 1);
  assert.equal(await cache.set('b', 1, new Date(0)), false);
  assert.equal(await cache.get('a'), 1);
});
