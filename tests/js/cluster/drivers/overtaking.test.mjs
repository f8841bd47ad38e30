/** Calls that must not wait behind a driver's burst. The long tests are in queue.long.test.mjs. */
import '../../../lib/untracked.mjs';

import assert from 'node:assert/strict';

import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import {
  assertBelow,
  BURSTS,
  keysOf,
  LOAD,
  modelTest,
  outcomeOf,
  setUp,
  SLACK_MS,
} from '../../lib/pool-bursts.mjs';

modelTest('a hit overtakes a burst of writes', async ({ cache, other, keysFor, ms, random }) => {
  await other.set('hot', 1);
  const burst = random.pick([BURSTS.set, BURSTS.getOrSet])(cache, keysFor(4));
  // By then the driver has finished the writes that were sent before the queue formed.
  await elapse(1500);
  assertBelow(await timeOf(() => cache.getOrSet('hot', assert.fail)), 5 * ms + 200);
  await burst;
});

virtualTest(
  "getOrSet with 'load' or a timeout keeps its limit when it joins a queued load",
  async () => {
    const { cache } = setUp(4, () => 20);
    const burst = BURSTS.getOrSet(cache, keysOf(500));
    const calls = [
      cache.getOrSet('k499', () => 1, LOAD),
      outcomeOf(cache.getOrSet('k498', () => 1, { staleIfError: '1m', timeout: '2s' })),
      outcomeOf(cache.getOrSet('own', () => 1, { staleIfError: '1m', timeout: '2s' })),
    ];
    assertBelow(await timeOf(() => Promise.all(calls)), 2000 + SLACK_MS);
    await burst;
  },
);

virtualTest("getOrSet with 'load' stops waiting for a load with a queued tag marker", async () => {
  const { cache } = setUp(4, () => 80);
  const first = cache.getOrSet('a', () => 1, { tags: ['t'] });
  const second = timeOf(() => cache.getOrSet('a', () => 1, { tags: ['t'], ...LOAD }));
  await elapse(200);
  await Promise.all([first, BURSTS.set(cache, keysOf(250))]);
  assertBelow(await second, 1500);
});
