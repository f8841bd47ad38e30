/** Slow batches on a driver that has four connections, as the one for PostgreSQL does. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { loadFresh } from '../../../lib/package.mjs';
import { atScale, forSeeds, longer } from '../../../lib/random.mjs';
import { elapse, inVirtualTime } from '../../../lib/time/virtual-time.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';

const { DistributedCache } = await loadFresh('cluster-lite.js');

const SEEDS = longer(1, 3);

/** Returns a cache whose calls each wait for a connection, and then take 5 to 15 ms. */
function pooledCache(storage, random) {
  const freeAt = [0, 0, 0, 0];
  const travel = () => {
    freeAt.sort((a, b) => a - b);
    freeAt[0] = Math.max(freeAt[0], Date.now()) + 5 + random.below(11);
    return elapse(freeAt[0] - Date.now());
  };
  return new DistributedCache({ engine: storage.engine(travel) });
}

/** Loads `count` keys in one batch, which calls `meanwhile` after some seconds. */
function loadSlowly(count, random, meanwhile) {
  return inVirtualTime(async () => {
    const storage = new MapStorage();
    const cache = pooledCache(storage, random);
    const other = new DistributedCache({ engine: storage.engine() });
    const keys = Array.from({ length: count }, (_, at) => `key ${at}`);
    try {
      await cache.getOrSetMany(keys, async (missing) => {
        await elapse(3_000 + random.below(2_000));
        await meanwhile({ cache, other, keys });
        return new Map(missing.map((key) => [key, 'loaded']));
      });
      const stored = await Promise.all(keys.map((key) => other.get(key)));
      assert.equal(stored.filter((value) => value === 'loaded').length, count);
    } finally {
      await Promise.all([cache.close(), other.close()]);
    }
  });
}

atScale(test)(
  'getOrSetMany: more leases than the driver can renew fail no call, and lose no value',
  () =>
    forSeeds(SEEDS, (random) =>
      loadSlowly(1_000, random, async ({ cache }) => assert.equal(await cache.set('k', 1), true)),
    ),
);

atScale(test)('getOrSetMany: all leases hold if the driver can renew them', () =>
  forSeeds(SEEDS, (random) =>
    loadSlowly(200, random, async ({ other, keys }) => {
      const controller = new AbortController();
      const { signal } = controller;
      const calls = keys.map((key) => other.getOrSet(key, () => 'loaded twice', { signal }));
      await elapse(100);
      controller.abort();
      await Promise.all(calls.map((call) => assert.rejects(call, { name: 'AbortError' })));
    }),
  ),
);
