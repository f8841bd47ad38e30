/**
 * Key sampling: the table hashes only six characters of a key. Lookups must be right wherever the
 * keys differ, and the table must pick the right characters.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import test from 'node:test';

import { LRUCache as Peer } from 'lru-cache';

import { load } from '../../../lib/package.mjs';
import { amount, forSeeds } from '../../../lib/random.mjs';
import { loadSource, loadSources } from '../../../lib/source.mjs';

const { TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');
const { HashIndex } = await loadSource('local/slots/hash-index.ts');

const KINDS = Array.from({ length: 20 }, (_, kind) => `/settings/${kind}/all.json`);
/** Key generators, named after the part in which their keys differ. */
const SHAPES = {
  'their end': (at) => `user:${at}`,
  'their middle': (at) => `user:${at}:profile`,
  'their beginning': (at) => `${at}:profile:of:user`,
  'two places, many in each': (at) => `user:${Math.floor(at / 20)}${KINDS[at % 20]}`,
  'three places': (at) =>
    JSON.stringify({ kind: at % 12, page: ((at / 12) % 11) | 0, shop: (at / 132) | 0 }),
  'many places': (at) => [...at.toString(2).padStart(11, '0')].join('&a long name='),
  'their length alone': (at) => '.'.repeat(at + 1),
};

/** Pairs of a cache and the reference implementation that its results are compared with. */
const PAIRS = {
  'TTLCache and lru-cache': (max) => [new TTLCache({ maxSize: max }).sync, new Peer({ max })],
  'LRUCache and lru-cache': (max) => [new LRUCache({ max }), new Peer({ max })],
  'a TTLCache without a limit and a Map': () => [new TTLCache().sync, new Map()],
};

for (const [shape, keyOf] of Object.entries(SHAPES)) {
  test(`keys that differ in ${shape} are all found`, () =>
    forSeeds(amount(1, 2), (random) => {
      for (const [name, make] of Object.entries(PAIRS)) {
        const max = random.pick([1, 40, 700]);
        const [cache, peer] = make(max);
        for (let step = 0; step < 20_000; step++) {
          const key = keyOf(random.below(2 * max));
          const what = random.below(20_000);
          if (what < 9_000) {
            assert.equal(cache.get(key), peer.get(key), `${name}: ${key} at step ${step}`);
          } else if (what < 16_000) {
            cache.set(key, step);
            peer.set(key, step);
          } else if (what < 19_999) {
            assert.equal(cache.delete(key), peer.delete(key), `${name}: ${key} at step ${step}`);
          } else {
            cache.clear();
            peer.clear();
          }
        }
        assert.equal(cache.size, peer.size);
        for (const [key, value] of peer.entries()) assert.equal(cache.get(key), value);
      }
    }));
}

test('policies that know keys by their hash hold keys that differ in two places', () => {
  for (const evictionPolicy of ['w-tinylfu', 's3-fifo', 'adaptive']) {
    const cache = new TTLCache({ maxSize: 500, evictionPolicy }).sync;
    for (let at = 0; at < 5_000; at++) {
      const key = SHAPES['two places, many in each'](at);
      cache.set(key, at);
      assert.ok([undefined, at].includes(cache.get(key)));
    }
    assert.equal([...cache.keys()].length, 500);
    for (const [key, value] of cache.entries()) assert.equal(cache.get(key), value);
  }
});

/** Returns an index with `count` keys, inserted with `find` and `put` as a cache does. */
function fill(maxSize, keyOf, count = 2_000) {
  const pairs = [];
  const index = new HashIndex(maxSize, pairs, 1);
  for (let at = 0; at < count; at++) {
    const key = keyOf(at);
    assert.equal(index.find(key), undefined);
    pairs[2 * at] = key;
    index.put(key, at);
  }
  return index;
}

test('samples are taken where keys differ, in up to nine places; else keys are hashed whole', () => {
  const samplesOf = (keyOf) => {
    const { back, samples, isSampling, map } = fill(2_000, keyOf);
    if (map || !isSampling) return map ? 'a Map' : 'whole';
    const backOf = (sample) => (sample > 0 ? sample : keyOf(0).length + sample);
    return samples.length > 1 ? samples.map(backOf).sort((a, b) => a - b) : [back];
  };
  assert.deepEqual(samplesOf(SHAPES['their end']), [1]);
  assert.deepEqual(samplesOf(SHAPES['their middle']), [':profile'.length + 1]);
  assert.deepEqual(samplesOf(SHAPES['their beginning']), [':profile:of:user'.length + 1]);
  const digitsApart = (base) => (at) => [...at.toString(base).padStart(11, '0')].join('&i=');
  assert.deepEqual(samplesOf(digitsApart(13)), [1, 5, 9]);
  assert.deepEqual(samplesOf(digitsApart(4)), [1, 5, 9, 13, 17, 21]);
  assert.equal(
    samplesOf((at) => digitsApart(2)(at).replaceAll('=', '')),
    'whole',
  );
  assert.equal(samplesOf(SHAPES['many places']), 'a Map');
});

test('four kinds of keys with ids of several digits in different places are sampled', () => {
  const kinds = [
    ':profile',
    ':settings:mail',
    ':permissions:effective',
    ':avatar:large:square:webp',
  ];
  const { isSampling, map } = fill(10_000, (at) => `c:${1e5 + (at >> 2)}${kinds[at & 3]}`, 10_000);
  assert.ok(map === undefined && isSampling);
});

test('an id after a common prefix needs one sample, however long the rest of the key is', () => {
  const keyOf = (at) => `/srv/app/part-${100 + (at >> 5)}/${'x'.repeat(3 * (at & 31))}/index.js`;
  const { samples, isSampling, map } = fill(10_000, keyOf, 10_000);
  assert.ok(map === undefined && isSampling);
  assert.ok(samples.length <= 3, `samples at ${samples}`);
});

test('an index switches from a Map back to a table for a very long key', () => {
  const keyOf = (at) => (at < 2_000 ? SHAPES['many places'](at) : `${at}`.repeat(5_000));
  const index = fill(Infinity, keyOf, 2_010);
  assert.deepEqual([index.map, index.isSampling], [undefined, false]);
  for (let at = 0; at < 2_010; at++) assert.equal(index.find(keyOf(at)), at);
});

test('an index that is a table again with a single key has room for more', () => {
  const index = fill(2_000, SHAPES['many places']);
  index.clear();
  index.pairs.length = 0;
  for (let at = 0; at < 20; at++) {
    index.pairs.push(at === 0 ? 'x'.repeat(17_000) : `k${at}`, at);
    index.put(index.pairs[2 * at], at);
    assert.ok(index.map === undefined && index.size <= index.mask, 'a place is free');
  }
});

test('an index does not switch to a Map while it holds a very long key', () => {
  const keyOf = (at) => (at === 0 ? 'x'.repeat(17_000) : SHAPES['many places'](at));
  const { map, isSampling } = fill(2_000, keyOf);
  assert.deepEqual([map, isSampling], [undefined, false]);
});

test('misses that collide with a stored key do not change the sample positions', () => {
  const index = fill(2_000, (at) => `session:${1_000_000 + at}`);
  for (let at = 0; at < 5_000; at++) assert.equal(index.find('invoice:1000007'), undefined);
  assert.deepEqual(index.samples, []);
});

test('a sample ends where the varying number ends, even with equal last digits', () => {
  assert.equal(fill(2_000, (at) => `order:${100 * at}:invoice`).back, ':invoice'.length + 1);
});

test('a sample is added even if each key collides with only three others', () => {
  const keyOf = (at) => `/products/${1000 + (at >> 2)}/reviews?lang=${'abcd'[at & 3]}`;
  assert.equal(fill(2_000, keyOf).samples.length, 2);
});

test('a large table hashes keys as a whole, also one that has grown', () => {
  const keyOf = (at) => `page:${at}`;
  assert.equal(fill(163_839, keyOf, 1).isSampling, true);
  assert.equal(fill(163_840, keyOf, 1).isSampling, false);
  assert.equal(fill(Infinity, keyOf, 40_960).isSampling, true);
  const grown = fill(Infinity, keyOf, 40_961);
  assert.equal(grown.isSampling, false);
  for (let at = 0; at < 40_961; at += 2) grown.delete(keyOf(at), at);
  for (let at = 0; at < 40_961; at++) {
    assert.equal(grown.find(keyOf(at)), at % 2 === 0 ? undefined : at);
  }
});

test('reads switch to hashing whole keys if new sample positions cause collisions', () => {
  const md5 = (at) => createHash('md5').update(`${at}`).digest('hex');
  const [pages, users] = [400, 6];
  const keyOf = (at) =>
    at < 20_000
      ? md5(at)
      : at < 20_000 + pages
        ? `/static/page/${String(at).padStart(6, '0')}`
        : `user${at}:profile`;
  const index = fill(30_000, keyOf, 20_000 + pages + users);
  assert.deepEqual([index.isSampling, index.samples.length], [true, 1]);
  for (let at = 20_000; at < 20_000 + pages; at++) assert.equal(index.find(keyOf(at)), at);
  assert.equal(index.isSampling, false);
});

test('a table that has grown is small again once it is cleared, also when it was empty', () => {
  const index = fill(Infinity, SHAPES['their end'], 1_000);
  const { length } = fill(Infinity, SHAPES['their end'], 1).table;
  for (let at = 0; at < 1_000; at++) index.delete(SHAPES['their end'](at), at);
  assert.ok(index.table.length > length);
  index.clear();
  assert.equal(index.table.length, length);
});

test("each entry's saved hash equals the hash of its key in the table", async () => {
  const { entry, memory } = await loadSources({
    entry: 'entry/default.ts',
    memory: 'wasm/memory.ts',
  });
  for (const evictionPolicy of ['lru', 'fifo', 'sieve', 'lfu']) {
    for (const keyOf of Object.values(SHAPES)) {
      const cache = new entry.TTLCache({ maxSize: 300, evictionPolicy }).sync;
      const { slots } = cache;
      for (let at = 0; at < 2_000; at++) {
        cache.set(keyOf(at), at);
        if (at % 7 === 6) cache.delete(keyOf(at - 3));
      }
      const { table } = slots.index;
      memory.refreshViews();
      for (let place = 0; 2 * place < table.length; place++) {
        const slot = table[2 * place + 1] - 1;
        if (slot >= 0) {
          const kept = memory.words[2 * (slots.records + 2 * slot) + 3] | 0;
          assert.deepEqual(
            [kept, slots.index.hash(slots.pairs[2 * slot])],
            [table[2 * place], kept],
          );
        }
      }
    }
  }
});

test('a closed cache finds nothing', async () => {
  const cache = new TTLCache();
  const { sync } = cache;
  sync.set('a key of many characters', 1);
  assert.equal(sync.get('a key of many characters'), 1);
  await cache[Symbol.asyncDispose]();
  assert.throws(() => sync.get('a key of many characters'), { code: 'ERR_CACHE_CLOSED' });
});
