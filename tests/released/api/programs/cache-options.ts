/** The effect of every option of a cache and of `set`, and the eviction policies. */
import assert from 'node:assert/strict';

import {
  duration,
  EvictionPolicy,
  TTLCache,
  TTLFIFOCache,
  TTLLFUCache,
  TTLLRUCache,
} from 'tidecache';
import type { CacheOptions, RemovalReason, SetOptions, SizedOptions, Version } from 'tidecache';

const clock = { time: 0, now: () => clock.time };

// Lifetimes
const lives: CacheOptions<string> = {
  clock,
  defaultTtl: '10s',
  jitter: 0.5,
  random: () => 0.5,
  cleanupInterval: false,
  staleWhileRevalidate: '1s',
  staleIfError: 2_000,
  name: 'lives',
};
const lived = new TTLCache(lives);
await lived.set('a', 'A');
assert.equal((await lived.getEntry('a'))?.expiresAt, 7_500);
clock.time = 7_500;
assert.equal(await lived.get('a'), undefined);
assert.equal(await lived.getEntry('a'), undefined);
assert.equal((await lived.getEntry('a', { allowStale: true }))?.state, 'stale');

const sliding = new TTLCache<string>({
  clock,
  defaultTtl: 1_000,
  sliding: true,
  cleanupInterval: '1m',
});
await sliding.set('a', 'A');
clock.time += 900;
await sliding.get('a');
clock.time += 900;
assert.equal(await sliding.get('a'), 'A');
clock.time += 1_000;
assert.equal(await sliding.get('a'), undefined);

// Size limits and removal listeners
const left: [string, number, RemovalReason][] = [];
const limited = new TTLCache<number>({
  maxSize: 2,
  maxWeight: 10,
  weigh: (value, key) => value + key.length - 1,
  onEvicted(key, value, reason) {
    left.push([key, value, reason]);
  },
  notifyOn: ['evicted', 'expired', 'deleted', 'replaced', 'cleared', 'invalidated', 'refused'],
});
assert.equal(await limited.set('a', 1), true);
assert.equal(await limited.set('a', 2), true);
assert.equal(await limited.set('b', 9), true);
assert.equal(await limited.set('c', 11), false);
assert.equal(limited.getStats().weight, 9);
await limited.delete('b');
await limited.set('d', 4, { tags: ['even'] });
await limited.invalidateTags('even');
await limited.set('e', 5);
await limited.clear();
assert.deepEqual(left, [
  ['a', 1, 'replaced'],
  ['a', 2, 'evicted'],
  ['c', 11, 'refused'],
  ['b', 9, 'deleted'],
  ['d', 4, 'invalidated'],
  ['e', 5, 'cleared'],
]);

// `clone`, and `waitUntil` for work that an isolate must wait for
const work: Promise<unknown>[] = [];
const copied = new TTLCache<{ n: number }>({
  clone: true,
  storage: 'values',
  maxSize: 1,
  onEvicted: async () => undefined,
  waitUntil: (promise) => work.push(promise),
});
const one = { n: 1 };
await copied.set('a', one);
one.n = 2;
assert.deepEqual(await copied.get('a'), { n: 1 });
await copied.set('b', one);
assert.equal(work.length, 1);
const doubled = new TTLCache<number>({ clone: (value) => value * 2 });
await doubled.set('a', 1);
assert.equal(await doubled.get('a'), 4);

// The options of `set`
const set = new TTLCache<number>({ clock });
const first: SetOptions = { ttl: '1s', tags: ['odd'], sliding: true, ifAbsent: true };
assert.equal(await set.set('a', 1, first), true);
assert.equal(await set.set('a', 3, first), false);
const version: Version | undefined = (await set.getEntry('a'))?.version;
assert.ok(version);
assert.equal(await set.set('a', 5, { ifVersion: version }), true);
assert.equal(await set.set('a', 7, { ifVersion: version }), false);
await set.set('b', 2, { ttl: 10, staleWhileRevalidate: '1s', staleIfError: '2s' });
clock.time += 10;
assert.equal((await set.getEntry('b', { allowStale: true }))?.value, 2);

// Eviction policies: the victim if `a` was inserted first and read twice, and `b` was read last
const uses = { maxSize: 3, defaultTtl: Infinity };
async function victimOf(cache: TTLCache<number>): Promise<string[]> {
  await cache.setMany({ a: 1, b: 2, c: 3 });
  for (const key of ['a', 'a', 'c', 'c', 'b']) {
    await cache.get(key);
  }
  await cache.set('d', 4);
  const held = new Set((await cache.items()).map(([key]) => key));
  return ['a', 'b', 'c'].filter((key) => !held.has(key));
}
const sized: SizedOptions<number> = uses;
assert.deepEqual(await victimOf(new TTLLRUCache(sized)), ['a']);
assert.deepEqual(await victimOf(new TTLLFUCache({ maxSize: 3 })), ['b']);
assert.deepEqual(await victimOf(new TTLFIFOCache(sized)), ['a']);
assert.deepEqual(await victimOf(new TTLLRUCache({ maxWeight: 3, weigh: () => 1 })), ['a']);
assert.deepEqual(EvictionPolicy, {
  LRU: 'lru',
  LFU: 'lfu',
  FIFO: 'fifo',
  SIEVE: 'sieve',
  S3FIFO: 's3-fifo',
  WTinyLFU: 'w-tinylfu',
  Adaptive: 'adaptive',
});
const { LRU, LFU, FIFO, SIEVE, S3FIFO, WTinyLFU, Adaptive } = EvictionPolicy;
for (const evictionPolicy of [LRU, LFU, FIFO, SIEVE, S3FIFO, WTinyLFU, Adaptive]) {
  const cache = new TTLCache<number>({ ...uses, evictionPolicy });
  for (let n = 0; n < 100; n++) {
    await cache.set(`${n}`, n);
  }
  assert.equal(cache.size, 3, evictionPolicy);
}

assert.deepEqual([duration('1.5h'), duration('3ms'), duration('1d')], [5_400_000, 3, 86_400_000]);
