/**
 * `followsEmptyLoad`: a loader of `routeCache` gets this flag if it has waited for another client's
 * load that had nothing to store.
 */
import assert from 'node:assert/strict';

import { loadFresh } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';

const { DistributedCache } = await loadFresh('cluster-lite.js');

/** Longer than the 2 s for which other clients can read that a load has stored nothing. */
const LOAD_MS = 4_000;

virtualTest('followsEmptyLoad is not set after a load that itself had it set', async () => {
  const storage = new MapStorage();
  const caches = [1, 2, 3].map(() => new DistributedCache({ engine: storage.engine() }));
  const seen = [];
  const loadNothing = async ({ followsEmptyLoad = false }) => {
    seen.push(followsEmptyLoad);
    await elapse(LOAD_MS);
  };
  loadNothing[Symbol.for('tidecache.inRequest')] = true;
  const calls = [];
  for (const cache of caches) {
    // Each client calls while the previous one is still loading.
    calls.push(cache.getOrSet('k', loadNothing));
    await elapse(LOAD_MS - 250);
  }
  await Promise.all(calls);
  await Promise.all(caches.map((cache) => cache.close()));
  assert.deepEqual(seen, [false, true, false]);
});
