/** Thousands of namespaces: each has its own entries, and unused ones are freed. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { heapBytes } from '../../../lib/garbage.mjs';
import { load } from '../../../lib/package.mjs';
import { manualClock } from '../../../lib/tools.mjs';
import { until } from '../../../lib/wait.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

test('a new view of a namespace has its size and statistics before its first call', async () => {
  const cache = new TTLCache();
  assert.equal(cache.namespace('users').size, 0);
  await cache.namespace('users').setMany({ a: 1, b: 2 });
  assert.equal(cache.namespace('users').size, 2);
  assert.equal(cache.namespace('users').getStats().items, 2);
  await cache.close();
  assert.equal(cache.namespace('users').size, 0);
});

test('the size of a namespace is right after evictions, expirations and clear', async () => {
  for (const storage of ['values', bytes()]) {
    const clock = manualClock();
    const cache = new TTLCache({ maxSize: 4, clock, storage });
    const [one, other] = [cache.namespace('one'), cache.namespace('other')];
    const sizes = () => [one.size, other.size, cache.size];
    await one.setMany({ a: 'v', b: 'v', c: 'v' }, 10);
    await other.setMany({ a: 'v', b: 'v' });
    assert.deepEqual(sizes(), [2, 2, 4], 'one was evicted');
    assert.equal(one.getStats().evictions, 1);
    await one.set('b', 'w', 10);
    await one.delete('b');
    assert.deepEqual(sizes(), [1, 2, 3]);
    clock.advance(10);
    assert.deepEqual(sizes(), [0, 2, 2]);
    assert.equal(await one.get('c'), undefined);
    assert.equal(one.getStats().expirations, 1);
    await one.set('d', 'v');
    await cache.clear();
    assert.deepEqual(sizes(), [0, 0, 0]);
    await other.set('e', 'v');
    await one.clear();
    assert.deepEqual(await other.items(), [['e', 'v']]);
  }
});

test('a value that is refused leaves no trace in its namespace', async () => {
  const cache = new TTLCache({ maxWeight: 10, weigh: (value) => value });
  const space = cache.namespace('s');
  await space.set('a', 1);
  assert.equal(await space.set('a', 11), false);
  assert.equal(await space.set('b', 11), false);
  assert.equal(space.size, 0);
  await cache.set('a', 1);
  await space.clear();
  assert.equal(await cache.get('a'), 1, 'its slot is that of another now');
});

test('an iteration ends even if it deletes and sets each entry again', async () => {
  const space = new TTLCache().namespace('s');
  await space.setMany({ a: 1, b: 2 });
  for await (const [key, value] of space) {
    await space.delete(key);
    await space.set(key, value + 1);
  }
  assert.deepEqual(new Map(await space.items()), new Map(Object.entries({ a: 2, b: 3 })));
});

test('empty namespaces that nobody holds are forgotten, others keep their counters', async () => {
  const cache = new TTLCache({ defaultTtl: Infinity });
  await cache.namespace('full').set('a', 1);
  await cache.namespace('full').get('a');
  const held = cache.namespace('held');
  await held.get('a');
  const before = heapBytes();
  for (let at = 0; at < 30_000; at++) {
    const space = cache.namespace(`tenant ${at}`);
    await space.set('a', 1);
    await space.delete('a');
  }
  await until('the namespaces are collected', () => heapBytes() - before < 2_000_000);
  assert.equal(cache.namespace('full').getStats().hits, 1);
  await held.get('a');
  assert.equal(cache.namespace('held').getStats().misses, 2, 'two of a name are one');
});

for (const [how, options] of Object.entries({ evicted: { maxSize: 100 }, cleared: {} })) {
  test(`namespaces whose entries were ${how} leave no memory, without a further call`, async () => {
    const cache = new TTLCache(options);
    await cache.set('a', 1);
    const before = heapBytes();
    for (let at = 0; at < 10_000; at++) await cache.namespace(`tenant ${at}`).set('a', 1);
    if (how === 'cleared') await cache.clear();
    await until('the namespaces are collected', () => heapBytes() - before < 2_000_000);
    assert.equal(cache.size, options.maxSize ?? 0);
  });
}
