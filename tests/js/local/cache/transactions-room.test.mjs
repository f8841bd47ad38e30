/**
 * In a full cache, a transaction or `setMany` evicts other entries and keeps all its own writes.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { REASONS, recorder } from '../../../lib/tools.mjs';

const { EvictionPolicy, TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

const keysFrom = (first, count) => Array.from({ length: count }, (_, at) => `k${first + at}`);

/** Returns a cache with ten frequently read keys. */
async function fill(options) {
  const cache = new TTLCache(options);
  for (const key of keysFrom(0, 10)) await cache.set(key, 'old');
  for (let round = 0; round < 20; round++) await cache.getMany(keysFrom(0, 10));
  return cache;
}

/** Fills a cache, then sets `keys` in one transaction. */
async function commit(options, keys, value = 'new') {
  const cache = await fill(options);
  await cache.transaction((tx) => Promise.all(keys.map((key) => tx.set(key, value))));
  return cache;
}

/** Fills a cache, then sets `keys` in one call. */
async function setMany(options, keys) {
  const cache = await fill(options);
  await cache.setMany(keys.map((key) => [key, 'new']));
  return cache;
}

/** Returns which of `keys` have the new value. */
async function written(cache, keys) {
  const values = await cache.getMany(keys);
  return keys.filter((key) => values.get(key) === 'new');
}

for (const evictionPolicy of Object.values(EvictionPolicy)) {
  test(`${evictionPolicy}: the writes of a commit or setMany do not evict each other`, async () => {
    const limits = [
      { maxSize: 10 },
      { maxWeight: 10, weigh: () => 1 },
      { maxWeight: 20, maxSize: 12, weigh: (value) => (value === 'new' ? 2 : 1) },
      { maxSize: 10, storage: bytes() },
      { maxWeight: 150, storage: bytes() },
    ];
    // The cases: only new keys, new and existing keys mixed, and as many keys as fit.
    for (const keys of [keysFrom(10, 5), keysFrom(7, 6), keysFrom(0, 1), keysFrom(9, 10)]) {
      for (const limit of limits) {
        for (const write of [commit, setMany]) {
          const cache = await write({ evictionPolicy, ...limit }, keys);
          const what = `${write.name} ${JSON.stringify(limit)}`;
          assert.deepEqual(await written(cache, keys), keys, what);
          assert.ok(cache.size <= 12 && cache.size >= keys.length);
        }
      }
    }
  });

  test(`${evictionPolicy}: a commit refuses nothing for its weight`, async () => {
    const weigh = (value) => (value === 'new' ? 5 : 1);
    const keys = keysFrom(10, 2);
    const cache = await commit({ evictionPolicy, maxWeight: 10, weigh }, keys);
    assert.deepEqual(await written(cache, keys), keys);
  });
}

test('commit and setMany evict no more than they need room for', async () => {
  for (const write of [commit, setMany]) {
    for (const evictionPolicy of ['lru', 'fifo']) {
      const { told, onEvicted } = recorder();
      const options = { evictionPolicy, maxSize: 10, onEvicted, notifyOn: REASONS };
      const cache = await write(options, keysFrom(8, 4));
      assert.equal(cache.size, 10);
      assert.deepEqual(told, [
        ['k8', 'old', 'replaced'],
        ['k9', 'old', 'replaced'],
        ['k0', 'old', 'evicted'],
        ['k1', 'old', 'evicted'],
      ]);
    }
  }
});

test('a key that comes twice takes the room of its last value', async () => {
  for (const evictionPolicy of Object.values(EvictionPolicy)) {
    const pairs = (heavy) => [
      ['a', 1],
      ['b', heavy],
      ['b', 1],
      ['a', 2],
      ['c', 3],
    ];
    for (const options of [{ maxSize: 3 }, { maxWeight: 6, weigh: (value) => value }]) {
      const cache = new TTLCache({ ...options, evictionPolicy });
      await cache.set('z', 1);
      for (let use = 0; use < 5; use++) await cache.get('z');
      await cache.setMany(pairs(options.maxSize === undefined ? 6 : 1));
      const items = [...(await cache.items())].sort();
      assert.deepEqual(
        items.slice(0, 3),
        [
          ['a', 2],
          ['b', 1],
          ['c', 3],
        ],
        evictionPolicy,
      );
    }
  }
});

test('a commit evicts nothing if its own lighter values make enough room', async () => {
  for (const evictionPolicy of Object.values(EvictionPolicy)) {
    const { told, onEvicted } = recorder();
    const weighed = { maxWeight: 10, weigh: (value) => value };
    const cache = new TTLCache({ ...weighed, evictionPolicy, onEvicted, notifyOn: REASONS });
    await cache.set('a', 2);
    await cache.set('b', 8);
    await cache.transaction(async (tx) => {
      await tx.set('x', 3);
      await tx.set('b', 1);
    });
    assert.deepEqual(told, [['b', 8, 'replaced']], evictionPolicy);
    assert.equal(cache.getStats().weight, 6);
  }
});

test('setMany acts as single sets if it exceeds the limit or has a condition', async () => {
  const cache = await fill({ evictionPolicy: 'lfu', maxSize: 10 });
  await cache.setMany(keysFrom(10, 11).map((key) => [key, 'new']));
  assert.deepEqual(await written(cache, keysFrom(0, 21)), ['k20']);
  await cache.setMany({ k1: 'new', k20: 'newer' }, { ifAbsent: true });
  assert.deepEqual(await written(cache, ['k1', 'k20']), ['k20']);
});
