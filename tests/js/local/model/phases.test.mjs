/** Long phases of `TTLCache`, with each policy and each kind of limit. `SEED=7` runs one seed. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { runPhases } from './phases.mjs';
import { POLICIES } from './script.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

const LIMITS = {
  maxSize: { hasMaxSize: true },
  maxWeight: { weighs: 'length' },
  'maxSize and maxWeight': { hasMaxSize: true, weighs: 'length' },
  'bytes and maxWeight': { weighs: 'bytes' },
  'bytes and both limits': { hasMaxSize: true, weighs: 'bytes' },
  'no limit': {},
};

/** The first seed has more entries than one step of the sweep visits. */
const SCALES = [6_000, 20, 70, 150, 300, 300, 40, 1_000];

for (const [at, [name, limits]] of Object.entries(LIMITS).entries()) {
  test(`a cache with ${name} matches a Map through long phases`, async () => {
    let expired = 0;
    await forSeeds(amount(7, longer(28, 500)), async (random, seed) => {
      const scale = SCALES[(seed - 1) % SCALES.length];
      const setup = { ...limits, scale, policy: POLICIES[(seed + at) % POLICIES.length] };
      expired += (await runPhases({ TTLCache, bytes }, setup, random)).expired;
    });
    assert.ok(expired > 1_000 || process.env.SEED !== undefined, `only ${expired} have expired`);
  });
}

/** Returns `length` pairs whose keys begin with `prefix`. */
function pairs(prefix, length) {
  return Array.from({ length }, (_, at) => [`${prefix}:${at}`, 'x']);
}

const BURSTS = {
  setMany: (cache) => cache.setMany(pairs('new', 12_000)),
  set: (cache) => pairs('new', 12_000).forEach(([key, value]) => cache.sync.set(key, value)),
  'a lower maxSize': (cache) => (cache.maxSize = 8_000),
};

for (const [name, burst] of Object.entries(BURSTS)) {
  test(`${name} evicts nothing after a mass expiry, also in a busy cache`, async () => {
    for (const evictionPolicy of POLICIES) {
      let now = 0;
      const cache = new TTLCache({ maxSize: 20_000, evictionPolicy, clock: { now: () => now } });
      await cache.setMany(pairs('session', 7_999), '1h');
      await cache.setMany(pairs('code', 12_000), 2_000);
      // Each millisecond an entry expires, so the sweep never rests.
      for (; now < 2_000; now++) cache.sync.set(`busy:${now}`, 'x', 1);
      await burst(cache);
      assert.equal(cache.getStats().evictions, 0, evictionPolicy);
      await cache.close();
    }
  });
}

test('an entry that took the slot of a victim is found by the sweep when it expires', async () => {
  for (const evictionPolicy of POLICIES) {
    let now = 0;
    const cache = new TTLCache({ maxSize: 1_000, evictionPolicy, clock: { now: () => now } });
    await cache.setMany(pairs('lasting', 1_000), Infinity);
    for (const [key, value] of pairs('brief', 500)) cache.sync.set(key, value, 10);
    const brief = [...cache.sync.keys()].filter((key) => key.startsWith('brief')).length;
    now = 10;
    cache.resetStats();
    for (const [key, value] of pairs('new', brief)) cache.sync.set(key, value, Infinity);
    const { evictions, expirations } = cache.getStats();
    assert.deepEqual([evictions, expirations], [0, brief], evictionPolicy);
    await cache.close();
  }
});
