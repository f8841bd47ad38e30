/**
 * The `adaptive` policy in JavaScript, where it reuses the index's hash and evicts by a fast path.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../../lib/package.mjs';
import { amount, forSeeds } from '../../../lib/random.mjs';

const { TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');
const { bytes } = await load('tidecache/bytes');

const evictionPolicy = 'adaptive';

/** Returns `length` random ids below `limit`, where smaller ids are more likely. */
const skewed = (random, limit, length) =>
  Array.from({ length }, () => Math.floor(limit ** random.next()));

/** Reads each key, sets it after a miss, and returns the hit ratio in percent. */
function hitRatio(cache, ids, keyOf = String) {
  let hits = 0;
  for (const id of ids) {
    const key = keyOf(id);
    const found = cache.get(key);
    if (found === undefined) cache.set(key, id);
    else hits++;
    assert.equal(found ?? id, id);
  }
  return (100 * hits) / ids.length;
}

/** Returns workloads for a cache of 500 entries, on which LRU has far fewer hits. */
const loadsOf = (random) => ({
  skewed: skewed(random, 50_000, 60_000),
  loop: Array.from({ length: 60_000 }, (_, at) => at % 1_100),
});

/** Asserts that `open()` has about as many hits with these keys as with short strings. */
function assertAsGoodAsShortKeys(random, open, keyOf) {
  const options = { evictionPolicy, random: () => random.next() };
  for (const [name, ids] of Object.entries(loadsOf(random))) {
    const short = hitRatio(new TTLCache({ ...options, maxSize: 500 }).sync, ids);
    const ratio = hitRatio(open(options), ids, keyOf);
    assert.ok(ratio > short - 2, `${name}: ${ratio} %, and ${short} % with short keys`);
  }
}

const LONG_KEYS = {
  'end alike': (id) => `user:${id}:friends`,
  'have three digits among their last six characters': (id) => `${id}:de`,
  'differ in the middle': (id) => `https://example.com/items/${id}/reviews?page=1`,
  'differ in two places': (id) => `/shops/${id % 200}/catalogue/${Math.floor(id / 200)}/all.json`,
  'differ beyond a million': (id) => `order:${(id % 50) * 1e6 + Math.floor(id / 50) + 1e9}`,
};

for (const [name, keyOf] of Object.entries(LONG_KEYS)) {
  test(`keys that ${name} get the hits of short keys`, () =>
    forSeeds(amount(1, 2), (random) => {
      const open = (options) => new TTLCache({ ...options, maxSize: 500 }).sync;
      assertAsGoodAsShortKeys(random, open, keyOf);
    }));
}

const OTHER_KEYS = {
  numbers: (id) => id,
  bigints: (id) => BigInt(id),
  'numbers and strings': (id) => (id % 2 === 0 ? id : `user:${id}:friends`),
};

for (const [name, keyOf] of Object.entries(OTHER_KEYS)) {
  test(`in an LRUCache, ${name} get the hits of short keys`, () =>
    forSeeds(amount(1, 2), (random) => {
      assertAsGoodAsShortKeys(random, () => new LRUCache({ max: 500, evictionPolicy }), keyOf);
    }));
}

test('in an LRUCache, objects get more hits than under LRU', () =>
  forSeeds(amount(1, 2), (random) => {
    const objects = Array.from({ length: 50_000 }, () => ({}));
    const ids = skewed(random, objects.length, 60_000);
    const [lru, adaptive] = ['lru', evictionPolicy].map((policy) =>
      hitRatio(new LRUCache({ max: 500, evictionPolicy: policy }), ids, (id) => objects[id]),
    );
    assert.ok(adaptive > lru + 3, `${adaptive} % and ${lru} %`);
  }));

test('each eviction is counted and reported once', () =>
  forSeeds(amount(1, 2), (random) => {
    const held = new Set();
    let evictions = 0;
    const notifyOn = ['evicted', 'deleted'];
    const onEvicted = (key, _, reason) => {
      assert.ok(held.delete(key));
      if (reason === 'evicted') evictions++;
    };
    const cache = new TTLCache({ maxSize: 100, evictionPolicy, onEvicted, notifyOn });
    for (const id of skewed(random, 2_000, 20_000)) {
      const key = String(id);
      if (random.next() < 0.02) {
        cache.sync.delete(key);
      } else if (cache.sync.get(key) === undefined) {
        held.add(key);
        cache.sync.set(key, id);
      }
      if (random.next() < 0.01) assert.equal(cache.getStats().evictions, evictions);
    }
    assert.ok(evictions > 5_000);
    assert.deepEqual(new Set(cache.sync.keys()), held);
  }));

test('statistics and expiry stay right if the first eviction grows the memory', async () => {
  const maxSize = 100_000;
  const { TTLCache: Fresh } = await loadFresh();
  let now = 0;
  const clock = { now: () => now };
  const cache = new Fresh({ maxSize, evictionPolicy, defaultTtl: 1_000, clock });
  for (let at = 0; at < maxSize; at++) cache.sync.set(String(at), at);
  const before = cache.getStats().wasmBytes;
  now = 500;
  cache.sync.set('first', 1);
  const { evictions, items, wasmBytes } = cache.getStats();
  assert.ok(wasmBytes > before + 1_000_000, `${before} and ${wasmBytes} bytes`);
  assert.deepEqual([evictions, items], [1, maxSize]);
  now = 1_200;
  assert.deepEqual([...cache.sync.keys()], ['first']);
});

test('a cache that was never near its limit keeps its popular keys when it shrinks', () => {
  const cache = new TTLCache({ maxSize: 100_000, evictionPolicy, random: () => 0.5 });
  const isPopular = (id) => id % 50 === 0;
  const ids = Array.from({ length: 2_000 }, (_, id) => id);
  hitRatio(cache.sync, ids);
  for (let round = 0; round < 2_000; round++) hitRatio(cache.sync, ids.filter(isPopular));
  cache.maxSize = 400;
  const kept = [...cache.sync.keys()].filter(isPopular).length;
  assert.ok(kept >= 30, `${kept} of 40`);
});

test('a cache that shrinks from 200,000 entries to 100 stays quick and learns', () => {
  const ids = Array.from({ length: 100_000 }, (_, at) => at % 150);
  const [small, shrunk] = [100, 200_000].map((maxSize) => {
    const cache = new TTLCache({ maxSize, evictionPolicy, random: () => 0.5 });
    for (let at = 0; at < 1.5 * maxSize; at++) cache.sync.set(`old ${at}`, at);
    cache.maxSize = 100;
    const start = process.cpuUsage();
    return { ratio: hitRatio(cache.sync, ids), micros: process.cpuUsage(start).user };
  });
  const figures = JSON.stringify({ small, shrunk });
  assert.ok(shrunk.ratio > 50, `LRU has no hits: ${figures}`);
  assert.ok(shrunk.micros < 10 * small.micros + 200_000, figures);
});

test('a cache with only `maxWeight` keeps to it, and has more hits than under LRU', () =>
  forSeeds(amount(1, 2), (random) => {
    const ids = skewed(random, 50_000, 60_000);
    const weigh = (id) => 1 + (id % 20);
    const [lru, adaptive] = ['lru', evictionPolicy].map((policy) => {
      const cache = new TTLCache({ maxWeight: 5_000, weigh, evictionPolicy: policy });
      const ratio = hitRatio(cache.sync, ids);
      const weight = [...cache.sync.entries()].reduce((sum, [, id]) => sum + weigh(id), 0);
      assert.equal(cache.getStats().weight, weight);
      assert.ok(weight > 4_900 && weight <= 5_000, `${weight}`);
      return ratio;
    });
    assert.ok(adaptive > lru + 5, `${adaptive} % and ${lru} %`);
  }));

test('a heavy entry is refused at first, and admitted when it is requested again and again', () => {
  const options = { maxWeight: 800, weigh: (weight) => weight, evictionPolicy };
  const cache = new TTLCache(options).sync;
  for (let at = 0; at < 800; at++) cache.set(String(at), 1);
  assert.equal(cache.set('heavy', 200), false);
  assert.equal(cache.size, 800, 'nothing is evicted for it');
  const admitted = Array.from({ length: 10 }).some(() => cache.set('heavy', 200));
  assert.deepEqual([admitted, cache.get('heavy'), cache.size], [true, 200, 601]);
});

const sized = { maxSize: 1_000, evictionPolicy };
/** Each opens a cache, and may make the key of a session. */
const READERS = {
  'sync.get': [() => new TTLCache(sized).sync],
  get: [() => new TTLCache(sized)],
  "a namespace's get": [() => new TTLCache(sized).namespace('sessions')],
  'get in bytes mode': [() => new TTLCache({ ...sized, storage: bytes() }).sync],
  "LRUCache's get": [() => new LRUCache({ max: 1_000, evictionPolicy })],
  "LRUCache's get of numbers": [() => new LRUCache({ max: 1_000, evictionPolicy }), Number],
};

for (const [name, [open, keyOf = (id) => `session:${id}`]] of Object.entries(READERS)) {
  test(`adaptive learns from misses of ${name} to keep entries that are set once`, () =>
    forSeeds(1, async (random) => {
      const cache = open();
      let hits = 0;
      for (let newest = 600; newest < 20_600; newest++) {
        void cache.set(keyOf(newest), 'user');
        for (let read = 0; read < 2; read++) {
          const found = await cache.get(keyOf(newest - Math.floor(600 * random.next())));
          hits += found === undefined ? 0 : 1;
        }
      }
      assert.ok(hits > 37_000, `${hits} of 40,000`);
    }));
}

test('an LRUCache of strings misses keys of other types', () => {
  const cache = new LRUCache({ max: 2, evictionPolicy });
  for (const key of [null, undefined, 7, {}, Symbol('a'), null]) {
    assert.equal(cache.get(key), undefined);
    assert.equal(cache.set(String(key), 1).get(String(key)), 1);
  }
});
