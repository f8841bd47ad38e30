/** The coarse clock: the system clock is not read on every hit, yet entries expire on time. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../lib/package.mjs';
import { turn } from '../../lib/tools.mjs';

let now = 1_700_000_000_000;
// A bound function looks native, so the package treats this fake as the real `Date.now`.
Date.now = (() => Math.floor(now)).bind(undefined);
const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { LRUCache } = await load('tidecache/lru');

/** Advances the clock without ending this turn of the event loop. */
const wait = (ms) => void (now += ms);

/** Polls `isThere` 64 times per millisecond, and asserts that the entry expires after 15 ms. */
function assertDiesInTime(isThere) {
  const end = Date.now() + 15;
  while (isThere()) {
    assert.ok(now <= end + 1, 'it lives too long');
    wait(1 / 64);
  }
  assert.ok(now >= end, `it died ${end - now} ms too early`);
}

/** Synchronous checks of whether the key `a` is still there. */
const QUESTIONS = {
  get: (cache) => cache.sync.get('a') !== undefined,
  has: (cache) => cache.sync.has('a'),
  peek: (cache) => cache.sync.peek('a') !== undefined,
  size: (cache) => cache.size === 1,
  entries: (cache) => [...cache.sync.entries()].length === 1,
  'get between sets': (cache) => {
    cache.sync.set('other', 1, Infinity);
    return cache.sync.get('a') !== undefined;
  },
};

for (const evictionPolicy of ['lru', 'lfu', 'fifo']) {
  for (const [name, isThere] of Object.entries(QUESTIONS)) {
    test(`entries expire during a long synchronous loop: ${evictionPolicy}, ${name}`, async () => {
      // A new turn of the event loop has no cached timestamp, so the entry's TTL starts now.
      await turn();
      const cache = new TTLCache({ evictionPolicy, cleanupInterval: false });
      cache.sync.set('a', 1, 15);
      assertDiesInTime(() => isThere(cache));
    });
  }
}

for (const staleIfError of [0, '1h']) {
  test(`entries expire during a long loop of getOrSet: staleIfError ${staleIfError}`, async () => {
    await turn();
    const cache = new TTLCache({ cleanupInterval: false, staleIfError });
    cache.sync.set('a', 1, 15);
    assertDiesInTime(() => {
      void cache.getOrSet('a', () => 2);
      return cache.getStats().misses === 0;
    });
  });
}

test('an entry that expired during another turn is a miss at the first read', async () => {
  const cache = new TTLCache({ cleanupInterval: false });
  for (let round = 0; round < 3; round++) {
    cache.sync.set('a', 1, 40);
    for (let at = 0; at < 100; at++) {
      assert.equal(cache.sync.get('a'), 1);
    }
    await turn();
    wait(41);
    assert.equal(cache.sync.get('a'), undefined);
  }
});

test('an entry that expired while timers were faked is a miss at the first read', async (t) => {
  const { TTLCache: Fresh } = await loadFresh();
  const cache = new Fresh({ cleanupInterval: false });
  t.mock.timers.enable({ apis: ['setTimeout', 'setImmediate', 'setInterval'] });
  cache.sync.set('a', 1, Infinity);
  for (let at = 0; at < 100; at++) {
    cache.sync.get('a');
  }
  t.mock.timers.reset();
  await turn();
  cache.sync.set('b', 1, 40);
  for (let at = 0; at < 100; at++) {
    assert.equal(cache.sync.get('b'), 1);
  }
  await turn();
  wait(41);
  assert.equal(cache.sync.get('b'), undefined);
});

test('after a busy wait, an expired entry is served for at most 32 more reads', async () => {
  await turn();
  const cache = new TTLCache({ cleanupInterval: false });
  cache.sync.set('a', 1, 5);
  for (let at = 0; at < 1_000; at++) {
    cache.sync.get('a');
  }
  wait(41);
  let late = 0;
  while (cache.sync.get('a') !== undefined) {
    late++;
  }
  assert.ok(late <= 32, `${late} reads too late`);
});

/** Reads an expired entry, with writes in between, and returns how often it was served. */
async function readLate(phase, options, write) {
  await turn();
  const { sync } = new TTLCache({ cleanupInterval: false, ...options });
  sync.set('a', 1, 5);
  sync.set('b', 1, Infinity);
  for (let at = 0; at < 1_000 + phase; at++) {
    sync.get('b');
  }
  wait(6);
  let late = 0;
  while (sync.get('a') !== undefined) {
    late++;
    write(sync, late);
  }
  return late;
}

test('periodic writes do not keep the coarse clock from being updated', async () => {
  for (let phase = 0; phase < 33; phase++) {
    const late = await readLate(phase, {}, (sync, at) => {
      if (at % 31 === phase % 31) sync.set('b', 1, Infinity);
    });
    assert.ok(late <= 64, `${late} reads too late in phase ${phase}`);
  }
});

test('inserts into a cache that is not full do not keep the clock from being read', async () => {
  for (let phase = 0; phase < 33; phase++) {
    const late = await readLate(phase, { maxSize: 100_000, defaultTtl: 6e5 }, (sync, at) => {
      if (at % 29 === 0) sync.set(`n${at}`, 1);
    });
    assert.ok(late <= 64, `${late} reads too late in phase ${phase}`);
  }
});

test('entries expire during a synchronous loop over many caches', async () => {
  await turn();
  const caches = Array.from({ length: 50 }, () => new TTLCache({ cleanupInterval: false }));
  caches.forEach((cache) => cache.sync.set('a', 1, 15));
  assertDiesInTime(() => caches.some((cache) => cache.sync.get('a') !== undefined));
});

test('a value that is set long after its miss gets its full TTL', async () => {
  await turn();
  const { sync } = new TTLCache({ cleanupInterval: false, defaultTtl: 400 });
  sync.set('a', 1, Infinity);
  for (let at = 0; at < 1_000; at++) {
    sync.get('a');
  }
  assert.equal(sync.get('b'), undefined);
  wait(450); // The value is made.
  sync.set('b', 1);
  await turn();
  assert.equal(sync.get('b'), 1);
});

/** Calls that start the default TTL of `a`, and the options of their cache. */
const STARTS = {
  'a set of a held key': [{}, ({ sync }) => sync.set('a', 'A')],
  'a set of a new key': [{}, ({ sync }) => sync.delete('a') && sync.set('a', 'A')],
  'a set of bytes': [{ storage: bytes() }, (cache) => cache.set('a', 'A')],
  update: [{}, (cache) => cache.update('a', String)],
  touch: [{}, (cache) => cache.touch('a')],
  'a load': [{}, (cache) => cache.getOrSet('a', () => 'A', { fresh: true })],
  'a sliding get': [{ sliding: true }, (cache) => cache.get('a')],
  'a sliding get of bytes': [{ sliding: true, storage: bytes() }, (cache) => cache.get('a')],
  'a sliding getOrSet': [{ sliding: true }, (cache) => cache.getOrSet('a', assert.fail)],
};

for (const [name, [options, start]] of Object.entries(STARTS)) {
  test(`a short TTL begins after slow synchronous work: ${name}`, async () => {
    for (let reads = 100; reads < 133; reads++) {
      await turn();
      const cache = new TTLCache({ cleanupInterval: false, defaultTtl: 400, ...options });
      cache.sync.set('a', 'old');
      for (let at = 0; at < reads; at++) cache.sync.has('other');
      wait(300);
      await start(cache);
      assert.equal(cache.sync.getEntry('a').expiresAt, Date.now() + 400);
    }
  });
}

test('a TTL of LRUCache begins after slow synchronous work', (t) => {
  t.mock.method(performance, 'now', Date.now);
  const cache = new LRUCache({ max: 9, ttl: 400 }).set('a', 1);
  for (let at = 0; at < 100; at++) cache.has('a');
  wait(450);
  const [[, a], [, b]] = cache.set('b', 1).dump();
  assert.equal(b.start - a.start, 450);
});

test('the coarse clock is updated during slow sets of long TTLs after misses', async () => {
  await turn();
  const cache = new TTLCache({ cleanupInterval: false, defaultTtl: 60_000 });
  cache.sync.set('a', 1);
  for (let at = 0; at < 1_000; at++) {
    cache.sync.get('a');
  }
  const made = new Map();
  for (const key of ['b', 'c', 'd', 'e', 'f', 'g']) {
    cache.sync.get(key);
    wait(10);
    made.set(key, Date.now());
    cache.sync.set(key, 1);
  }
  const entries = await Promise.all(Array.from(made.keys(), (key) => cache.getEntry(key)));
  const late = entries.filter(({ key, createdAt }) => made.get(key) - createdAt > 1);
  assert.ok(late.length <= 4, `${late.length} of 6`);
});
