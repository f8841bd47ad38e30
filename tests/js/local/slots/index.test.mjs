/** The indexes from keys to slots (`HashIndex` and maps), alone and in a cache, with collisions. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { LRUCache } from 'lru-cache';

import { amount, forSeeds } from '../../../lib/random.mjs';
import { loadSource } from '../../../lib/source.mjs';

const { TTLCache } = await loadSource('entry/default.ts');
const { HashIndex, PROBES_MAX } = await loadSource('local/slots/hash-index.ts', ['PROBES_MAX']);
const { hashOf } = await loadSource('base/hash.ts');

const { MapIndex } = await loadSource('local/slots/map-index.ts');

const SEED = 123_456_789;
/** A cache of this size has a table with enough room for clustered keys. */
const TABLE_SIZE = 16_384;

/** Puts, finds and deletes keys at random, and compares each answer with that of a `Map`. */
function compareWithMap(random, index, pairs, { steps, keys, keyOf }) {
  const map = new Map();
  const free = Array.from({ length: keys }, (_, slot) => slot);
  for (let step = 0; step < steps; step++) {
    const key = keyOf(random.below(keys));
    const slot = map.get(key);
    assert.equal(index.find(key), slot, `${key} at step ${step}`);
    if (slot === undefined) {
      const taken = free.splice(random.below(free.length), 1)[0];
      pairs[2 * taken] = key;
      index.put(key, taken);
      map.set(key, taken);
    } else if (random.happens(0.7)) {
      index.delete(key, slot);
      pairs[2 * slot] = undefined;
      map.delete(key);
      free.push(slot);
    }
    if (random.happens(0.001)) {
      index.clear();
      map.forEach((held) => free.push(held));
      map.clear();
      pairs.length = 0;
    }
  }
  for (const [key, slot] of map) {
    assert.equal(index.find(key), slot);
  }
}

/** Returns `count` keys that all hash to the same 1/512 of the table of `index`. */
function crowdedKeys(count, index) {
  const keys = [];
  for (let at = 0; keys.length < count; at++) {
    const key = `crowd${at}`;
    if (index.hash(key) >>> 23 === 77) {
      keys.push(key);
    }
  }
  return keys;
}

/** Returns pairs of keys with equal hashes. */
function collidingKeys(count) {
  const found = [];
  const keyOf = new Map();
  for (let at = 0; found.length < count; at++) {
    const key = `c${at}`;
    const hash = hashOf(key, SEED);
    if (keyOf.has(hash)) {
      found.push([keyOf.get(hash), key]);
    }
    keyOf.set(hash, key);
  }
  return found;
}

/** Makes a cache whose table has the seed that the keys were crafted for. */
function cacheWithSeed(maxSize = TABLE_SIZE) {
  const { random } = Math;
  Math.random = () => SEED / 2 ** 32;
  try {
    const cache = new TTLCache({ maxSize });
    assert.equal(cache.sync.size, 0);
    assert.equal(cache.sync.slots.index.seed, SEED, 'the cache uses the table, with this seed');
    return cache;
  } finally {
    Math.random = random;
  }
}

test('HashIndex matches a Map while it grows', () =>
  forSeeds(amount(3, 8), (random, seed) => {
    const pairs = [];
    const index = new HashIndex(Infinity, pairs, seed);
    compareWithMap(random, index, pairs, { steps: 6_000, keys: 300, keyOf: (at) => `k${at}` });
  }));

test('HashIndex matches a Map while keys wrap around the end of its table', () =>
  forSeeds(amount(3, 8), (random) => {
    const pairs = [];
    const index = new HashIndex(16, pairs, SEED);
    const last = [];
    for (let at = 0; last.length < 9; at++) {
      if (index.hash(`end${at}`) >>> 27 === 31) {
        last.push(`end${at}`);
      }
    }
    compareWithMap(random, index, pairs, { steps: 4_000, keys: 9, keyOf: (at) => last[at] });
  }));

test('keys with equal hashes have separate entries', () => {
  const cache = cacheWithSeed(200_000);
  for (const [one, other] of collidingKeys(3)) {
    cache.sync.set(one, 1);
    assert.equal(cache.sync.get(other), undefined);
    cache.sync.set(other, 2);
    assert.deepEqual([cache.sync.get(one), cache.sync.get(other)], [1, 2]);
    assert.equal(cache.sync.delete(one), true);
    assert.deepEqual([cache.sync.get(one), cache.sync.get(other)], [undefined, 2]);
  }
});

test('a full cache finds its entries by their saved hashes', () =>
  forSeeds(amount(1, 3), (random) => {
    const maxSize = TABLE_SIZE / 4;
    const cache = new TTLCache({ maxSize }).sync;
    const model = new LRUCache({ max: maxSize });
    for (let step = 0; step < 40_000; step++) {
      const key = `k${random.below(2 * maxSize)}`;
      const what = random.below(20);
      if (what === 0) assert.equal(cache.delete(key), model.delete(key));
      else if (what < 8) assert.equal(cache.get(key), model.get(key));
      else assert.ok(cache.set(key, step) && model.set(key, step));
    }
    assert.equal(cache.size, model.size);
    for (const [key, value] of model) assert.equal(cache.peek(key), value);
    cache.clear();
    assert.equal(cache.slots.index.size, 0, 'no place is left behind');
  }));

test('after many collisions the index hashes whole keys, then becomes a Map', () => {
  const cache = cacheWithSeed();
  const { index } = cache.sync.slots;
  for (let at = 0; at < 5_000; at++) {
    cache.sync.set(`other${at}`, at);
  }
  const crowd = () => {
    const keys = crowdedKeys(PROBES_MAX + 70, index);
    keys.forEach((key, at) => cache.sync.set(key, at));
    keys.forEach((key, at) => assert.equal(cache.sync.get(key), at));
    return keys;
  };
  const isWhole = () => index.hash('one key') === hashOf('one key', SEED);
  assert.equal(isWhole(), false);
  crowd();
  assert.ok(isWhole(), 'the walk was too long');
  assert.equal(index.map, undefined);
  const keys = crowd();
  assert.notEqual(index.map, undefined, 'the walk was too long again');
  keys.forEach((key, at) => assert.equal(cache.sync.get(key), at));
  for (let at = 0; at < 5_000; at++) {
    assert.equal(cache.sync.get(`other${at}`), at);
  }
  keys.forEach((key, at) => at % 2 === 0 && cache.sync.delete(key));
  keys.forEach((key, at) => assert.equal(cache.sync.get(key), at % 2 === 0 ? undefined : at));
  cache.sync.clear();
  assert.equal(cache.sync.get(keys[1]), undefined);
  cache.sync.set(keys[1], 'again');
  assert.equal(cache.sync.get(keys[1]), 'again');
});

test('with moderate collisions the index stays a table and finds all keys', () =>
  forSeeds(amount(2, 4), (random) => {
    const pairs = [];
    const index = new HashIndex(TABLE_SIZE / 4, pairs, SEED);
    const keys = crowdedKeys(110, index);
    compareWithMap(random, index, pairs, { steps: 4_000, keys: 110, keyOf: (at) => keys[at] });
    assert.equal(index.map, undefined);
  }));

test('the index adds another Map when one is full, and finds all keys', () =>
  forSeeds(amount(3, 8), (random) => {
    const pairs = [];
    const index = new MapIndex(16);
    compareWithMap(random, index, pairs, { steps: 6_000, keys: 120, keyOf: (at) => `k${at}` });
  }));

test('no Map of a MapIndex exceeds its size limit', () =>
  forSeeds(amount(2, 4), (random) => {
    const index = new MapIndex(10);
    const held = new Set();
    for (let step = 0; step < 3_000; step++) {
      const key = `k${random.below(60)}`;
      if (held.has(key)) {
        index.delete(key, 0);
        held.delete(key);
      } else {
        index.put(key, 0);
        held.add(key);
      }
      const sizes = [index.map, ...index.full].map(({ size }) => size);
      assert.ok(Math.max(...sizes) <= 10);
      assert.equal(
        sizes.reduce((sum, size) => sum + size, 0),
        held.size,
      );
    }
  }));
