/**
 * Policy marks, which show extensions an entry's eviction state (see `src/ts/base/extension.ts`).
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load as loadPackage } from '../../../lib/package.mjs';

const { TTLCache } = await loadPackage();

/** Returns a cache with this policy, and `mark`, which returns the mark of a key. */
async function open(evictionPolicy, maxSize) {
  const cache = new TTLCache({ evictionPolicy, maxSize, random: () => 0.5 });
  const host = await cache[Symbol.for('tidecache.host')]();
  return { cache: cache.sync, mark: (key) => host.mark([key]) };
}

/** Reads a key `times` times, and flushes the hits, which reach the policy in batches of 64. */
function read(cache, key, times) {
  for (let time = 0; time < times; time++) cache.get(key);
  // A write flushes the buffered hits first.
  cache.set('telling', 0);
}

test('a missing key has no policy mark, and reading a mark does not count as a use', async () => {
  const { cache, mark } = await open('lru', 2);
  cache.set('a', 1);
  cache.set('b', 1);
  assert.equal(mark('c'), undefined);
  assert.ok(mark('a') < mark('b'));
  cache.set('c', 1);
  assert.equal(cache.has('a'), false, 'it was the least recently used still');
  assert.equal(mark('a'), undefined);
});

test('the marks of LRU and FIFO give the eviction order', async () => {
  for (const policy of ['lru', 'fifo']) {
    const { cache, mark } = await open(policy, 3);
    for (const key of ['a', 'b', 'c']) cache.set(key, 1);
    cache.get('a');
    const order = ['a', 'b', 'c'].sort((left, right) => mark(left) - mark(right));
    assert.deepEqual(order, policy === 'lru' ? ['b', 'c', 'a'] : ['a', 'b', 'c']);
  }
});

test('the mark of LFU gives the use count of an entry', async () => {
  const { cache, mark } = await open('lfu', 10);
  cache.set('a', 1);
  assert.equal(mark('a'), 1);
  read(cache, 'a', 100);
  assert.equal(mark('a'), 101);
});

test('the mark of SIEVE shows whether an entry was used since the hand passed it', async () => {
  const { cache, mark } = await open('sieve', 2);
  cache.set('a', 1);
  cache.set('b', 1);
  assert.equal(mark('a'), 0);
  cache.get('a');
  assert.notEqual(mark('a'), 0);
  cache.set('c', 1);
  assert.equal(cache.has('b'), false);
  assert.equal(mark('a'), 0, 'the hand has passed it, and taken its credit');
});

test('the mark of S3-FIFO gives the queue and the credit of an entry', async () => {
  const { cache, mark } = await open('s3-fifo', 100);
  const filled = Array.from({ length: 100 }, (_, at) => `k${at}`);
  for (const key of filled) cache.set(key, 1);
  // A tenth is in the small queue. The rest went to the main queue, which was still empty.
  assert.equal(filled.filter((key) => (mark(key) & 4) === 0).length, 10);
  const small = filled.find((key) => mark(key) === 0);
  for (let times = 0; times < 3; times++) cache.get(small);
  for (let at = 0; at < 30; at++) cache.set(`new${at}`, 1);
  assert.equal(mark(small) & 4, 4, 'what was used in the small queue moves on');
});

test('the mark of W-TinyLFU gives the region of an entry', async () => {
  const { cache, mark } = await open('w-tinylfu', 100);
  const keys = Array.from({ length: 100 }, (_, at) => `k${at}`);
  for (let round = 0; round < 4; round++) {
    for (const key of keys) if (cache.get(key) === undefined) cache.set(key, 1);
  }
  read(cache, 'k3', 70);
  const counts = [0, 0, 0];
  for (const key of [...keys, 'telling']) {
    if (mark(key) !== undefined) counts[mark(key) & 3]++;
  }
  const [window, , isProtected] = counts;
  assert.equal(counts[0] + counts[1] + counts[2], 100);
  assert.ok(window >= 1 && window < 60, `${counts}`);
  assert.ok(isProtected > 20, `${counts}`);
});

test('the mark of `adaptive` gives the reuse count, and whether an entry is new', async () => {
  const { cache, mark } = await open('adaptive', 10);
  const told = (key) => ({ reuses: (mark(key) >> 2) & 7, isNew: (mark(key) & 64) !== 0 });
  cache.set('a', 1);
  assert.deepEqual(told('a'), { reuses: 0, isNew: true });
  read(cache, 'a', 3);
  assert.deepEqual(told('a'), { reuses: 3, isNew: false });
  read(cache, 'a', 100);
  assert.equal(told('a').reuses, 7);
});
