/** `near` on drivers, which report no changes: a hit reads the entry, and reuses its object. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { DistributedCache } from '../../../../pkg/cluster.js';
import { customEngine } from '../../../../pkg/engine.js';
import { TTLCache } from '../../../../pkg/index.js';
import { forSeeds, longer } from '../../../lib/random.mjs';
import { elapse, inVirtualTime, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { MemoryDriver } from '../../lib/memory-driver.mjs';

/** Returns a cache with `near` and its driver, and a cache without it on the same rows. */
function pair(options) {
  const rows = new Map();
  const driver = new MemoryDriver(rows);
  const near = new TTLCache({ maxSize: 10 });
  const engine = customEngine(driver);
  const cache = new DistributedCache({ engine, near, consistency: 'one', ...options });
  const other = new DistributedCache({ engine: customEngine(new MemoryDriver(rows)) });
  return { driver, cache, other };
}

virtualTest("near shares an object only between reads with consistency 'one'", async () => {
  const { driver, cache, other } = pair();
  await cache.connect();
  await other.set('k', { id: 1 });
  const first = await cache.get('k');
  driver.calls.length = 0;
  assert.equal(await cache.get('k'), first);
  assert.equal(await cache.getOrSet('k', assert.fail), first);
  assert.equal((await cache.getMany(['k'])).get('k'), first);
  assert.deepEqual(driver.calls, ['get k', 'get k', 'get k']);
  assert.notEqual(await cache.get('k', undefined, { consistency: 'quorum' }), first);
  assert.notEqual((await cache.getEntry('k')).value, first);
  assert.equal(cache.getStats().nearHits, 3);
});

virtualTest('in an outage, near serves only the values that were loaded during it', async () => {
  const { driver, cache, other } = pair({ whenUnavailable: 'load', logger: { error() {} } });
  await other.set('k', { id: 1 });
  await cache.get('k');
  driver.isCut = true;
  assert.equal(await cache.get('k'), undefined);
  assert.deepEqual(await cache.getOrSet('k', () => ({ id: 2 })), { id: 2 });
  assert.deepEqual(await cache.getOrSet('k', assert.fail), { id: 2 });
  await other.set('k', { id: 3 });
  driver.isCut = false;
  await elapse(5000);
  assert.deepEqual(await cache.getOrSet('k', assert.fail), { id: 3 });
  assert.equal(await cache.get('k'), await cache.get('k'));
});

/** Returns a store for `near` that ignores TTLs, and whose changes arrive late and out of order. */
function lateStore(random) {
  const values = new Map();
  const late = (change) => elapse(random.below(30)).then(change);
  return {
    get: async (key) => values.get(key),
    set: (key, value) => late(() => values.set(key, value)),
    delete: (key) => late(() => values.delete(key)),
    clear: () => late(() => values.clear()),
  };
}

test('near never changes the result of a read, whoever writes', () =>
  forSeeds(longer(2, 200), (random, seed) =>
    inVirtualTime(async () => {
      const { cache, other } = pair(seed % 2 === 0 ? { near: lateStore(random) } : {});
      for (let id = 0; id < 200; id++) {
        const writer = random.pick([cache, other]);
        const key = random.pick(['a', 'b']);
        const value = random.pick([{ id }, [id], id, null]);
        const how = { ttl: 200, ...random.pick([{}, { tags: ['t'] }, { staleIfError: 200 }]) };
        const step = random.pick([
          () => writer.set(key, value, how),
          () => writer.getOrSet(key, () => value, how),
          () => writer.touch(key, 300),
          () => writer[random.pick(['delete', 'expire'])](key),
          () => (random.happens(0.2) ? writer.clear() : writer.invalidateTags('t')),
          () => elapse(random.below(150)),
        ]);
        await step();
        const [copied, plain] = await Promise.all([cache.get(key), other.get(key)]);
        assert.deepEqual(copied, plain);
      }
      // With a late store, a script may have had no near hit so far.
      await elapse(100);
      await other.set('last', {});
      const copy = await cache.get('last');
      await elapse(100);
      assert.equal(await cache.get('last'), copy);
    }),
  ));
