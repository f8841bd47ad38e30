/** `TTLCache`: every method of the cache and of its synchronous API, `sync`. */
import assert from 'node:assert/strict';

import { CacheKeyError, TTLCache } from 'tidecache';
import type { CacheStats, Clock, Duration, Entry, Key, Operations, SyncCache } from 'tidecache';

interface User {
  name: string;
}

const clock: Clock & { time: number } = { time: 1_000_000, now: () => clock.time };
const users = new TTLCache<User>({ clock, defaultTtl: '1m' });
const ada: User = { name: 'Ada' };

// Reads and writes
assert.equal(await users.set('ada', ada), true);
assert.equal(await users.set('alan', { name: 'Alan' }, '10s'), true);
assert.equal(await users.get('ada'), ada);
assert.equal(await users.get('nobody'), undefined);
assert.equal(await users.get('nobody', null), null);
assert.equal(await users.getOrThrow('ada'), ada);
await assert.rejects(users.getOrThrow('nobody'), (error) => {
  return error instanceof CacheKeyError && error.code === 'ERR_CACHE_KEY_NOT_FOUND';
});
assert.equal(await users.has('ada'), true);
assert.equal(await users.has('nobody'), false);
assert.equal(users.size, 2);

// Entry metadata
const entry: Entry<User> | undefined = await users.getEntry('ada', { touch: true });
assert.ok(entry);
assert.deepEqual([entry.key, entry.value, entry.state, entry.tags], ['ada', ada, 'fresh', []]);
assert.deepEqual([entry.createdAt, entry.expiresAt], [1_000_000, 1_060_000]);
assert.equal(await users.compareAndSet('ada', entry.version, { name: 'Ada L.' }), true);
assert.equal(await users.compareAndSet('ada', entry.version, ada, { ttl: 1 }), false);

// Time
const life: Duration = '2m';
assert.equal(await users.touch('ada', life), true);
assert.equal(await users.touch('nobody'), false);
clock.time += 10_000;
assert.equal(await users.get('alan'), undefined);
clock.time += 109_999;
assert.deepEqual(await users.get('ada'), { name: 'Ada L.' });
clock.time += 1;
assert.equal(await users.get('ada'), undefined);

// Batch operations
await users.setMany({ a: ada, b: ada });
await users.setMany(new Map([['c', ada]]), { ttl: '5s' });
await users.setMany([['d', ada]], 5_000);
assert.deepEqual(
  await users.getMany(['a', 'x']),
  new Map([
    ['a', ada],
    ['x', undefined],
  ]),
);
assert.deepEqual(await users.getMany(new Set(['x']), 'none'), new Map([['x', 'none']]));
assert.equal(await users.deleteMany(['c', 'd', 'x']), 2);
assert.equal(await users.take('a'), ada);
assert.equal(await users.take('a'), undefined);
assert.equal(await users.delete('b'), true);
assert.equal(await users.delete('b'), false);

// Atomic updates
const counts = new TTLCache<number>();
assert.equal(await counts.increment('visits'), 1);
assert.equal(await counts.increment('visits', 4, { ttl: '1m' }), 5);
assert.equal(await counts.update('visits', (old) => (old ?? 0) * 2), 10);
assert.equal(await counts.update('other', (old) => (old ?? 1) * 2, { ttl: '1m' }), 2);

// Iteration
assert.deepEqual(
  new Map(await counts.items()),
  new Map([
    ['visits', 10],
    ['other', 2],
  ]),
);
const keys: Key[] = [];
for await (const key of counts.keys()) {
  keys.push(key);
}
assert.deepEqual(keys.sort(), ['other', 'visits']);
let sum = 0;
for await (const [, count] of counts.entries()) {
  sum += count;
}
for await (const [, count] of counts) {
  sum += count;
}
assert.equal(sum, 24);

// The synchronous API
const now: SyncCache<number> = counts.sync;
assert.equal(now.set('sync', 1), true);
assert.equal(now.set('sync', 2, { ifAbsent: true }), false);
assert.equal(now.set('short', 3, '1s'), true);
assert.equal(now.get('sync'), 1);
assert.equal(now.peek('sync'), 1);
assert.equal(now.has('sync'), true);
assert.equal(now.delete('short'), true);
assert.equal(now.size, 3);
assert.deepEqual([...now.keys()].sort(), ['other', 'sync', 'visits']);
assert.equal(new Map(now.entries()).get('visits'), 10);
now.clear();
assert.equal(await counts.get('sync'), undefined);

// Statistics
counts.resetStats();
await counts.set('a', 1);
await counts.get('a');
await counts.get('a');
await counts.get('a');
await counts.get('b');
const stats: CacheStats = counts.getStats();
const { wasmBytes, ...counted } = stats;
assert.ok(wasmBytes > 0);
assert.deepEqual(counted, {
  hits: 3,
  misses: 1,
  staleHits: 0,
  loads: 0,
  loadErrors: 0,
  coalesced: 0,
  evictions: 0,
  expirations: 0,
  items: 1,
  hitRate: 0.75,
  weight: 0,
});

// `Operations`, the interface that caches and transactions share
async function rename(store: Operations<User>, key: Key, name: string): Promise<boolean> {
  const old = await store.get(key, ada);
  await store.delete(key);
  return !(await store.has(key)) && (await store.set(key, { ...old, name }, { ttl: '1m' }));
}
assert.equal(await rename(users, 'grace', 'Grace'), true);
assert.deepEqual(await users.get('grace'), { name: 'Grace' });

// Lifecycle
await users.clear();
assert.equal(users.size, 0);
await users.stop();
await users.start();
assert.equal(users.closed, false);
await users.close();
assert.equal(users.closed, true);
await assert.rejects(users.get('ada'), { code: 'ERR_CACHE_CLOSED' });
await counts[Symbol.asyncDispose]();
assert.equal(counts.closed, true);
