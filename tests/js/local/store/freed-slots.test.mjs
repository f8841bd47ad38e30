/** Namespaces and iterators keep the numbers of slots, and must not use one that was freed. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { manualClock } from '../../../lib/tools.mjs';

const { EvictionPolicy, TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

const LIMITS = {
  maxSize: { maxSize: 10 },
  maxWeight: { maxWeight: 10, weigh: () => 1 },
  'bytes mode': { maxSize: 10, storage: bytes() },
};
const BATCHES = {
  setMany: (cache, pairs) => cache.setMany(pairs),
  'a transaction': (cache, pairs) =>
    cache.transaction((tx) => Promise.all(pairs.map((pair) => tx.set(...pair)))),
};

for (const [limit, options] of Object.entries(LIMITS)) {
  for (const [batch, write] of Object.entries(BATCHES)) {
    test(`clear leaves other namespaces after ${batch} in a full cache with ${limit}`, async () => {
      for (const evictionPolicy of Object.values(EvictionPolicy)) {
        const clock = manualClock();
        const cache = new TTLCache({ ...options, evictionPolicy, clock });
        const [ada, bob] = [cache.namespace('ada'), cache.namespace('bob')];
        await ada.set('plan', 'free');
        for (let id = 0; id < 9; id++) await bob.set(`old${id}`, 'old', id < 3 ? '1s' : '1h');
        clock.advance(2_000);
        await write(ada, Object.entries({ plan: 'paid', seats: 'five' }));
        await bob.setMany({ first: '1', second: '2' });
        const before = await bob.items();
        assert.deepEqual([ada.size, bob.size], [2, 8]);

        await ada.clear();
        assert.deepEqual(await ada.items(), []);
        assert.deepEqual(await bob.items(), before);
      }
    });
  }
}

const ENDS = {
  clear: (cache) => cache.clear(),
  close: (cache) => cache.close(),
  'the cleanup of the last entry': (_, t) => t.mock.timers.tick(120_000),
};

for (const [name, end] of Object.entries(ENDS)) {
  test(`${name} ends an iteration in bytes mode, and breaks no cache`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
    const cache = new TTLCache({ storage: bytes(), defaultTtl: '1s' });
    const parts = [cache, cache.namespace('pages')];
    for (let id = 0; id < 100; id++) await parts[id % 2].set(`${id}`, 'page');
    const walks = parts.flatMap((part) => [part.keys(), part.sync.entries()]);
    for (const walk of walks) await walk.next();

    await end(cache, t);
    // Another cache gets the memory that was freed.
    const other = new TTLCache({ storage: bytes() });
    for (let id = 0; id < 100; id++) await other.set(`${id}`, 'other');
    for (const walk of walks) assert.deepEqual(await walk.next(), { done: true, value: undefined });
    assert.equal(await other.get('99'), 'other');
    if (!cache.closed) assert.equal(await cache.getOrSet('/', () => 'home'), 'home');
  });
}
