/** The lease of a load in virtual time. On real servers, a pause makes these rules inexact. */
import assert from 'node:assert/strict';

import { load } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';
import { slow } from '../../lib/two-clients.mjs';

const { DistributedCache } = await load('tidecache/cluster');

/** Returns two clients of an engine. `pause(ms)` delays the calls of the first for that long. */
function twoClients() {
  const storage = new MapStorage();
  let paused;
  const open = (travel) => new DistributedCache({ engine: storage.engine(travel), timeout: '1m' });
  return { a: open(() => paused), b: open(() => undefined), pause: (ms) => (paused = elapse(ms)) };
}

virtualTest('getOrSet: a lease that is not renewed keeps others waiting for 2 s', async () => {
  const { a, b, pause } = twoClients();
  const first = a.getOrSet('k', () => pause(5_000).then(() => 'first'));
  await elapse(1);
  const waitedMs = await timeOf(() => b.getOrSet('k', () => 'second'));
  // The waiting call began a millisecond late, and notices the lease's end at its next attempt.
  assert.equal(Math.floor((waitedMs + 1) / 500) * 500, 2_000, `${waitedMs} ms`);
  assert.deepEqual([await first, await a.get('k')], ['first', 'second']);
});

virtualTest('getOrSet: a 1 s pause at any moment of a load causes no second load', async () => {
  for (let startMs = 50; startMs < 600; startMs += 100) {
    const { a, b, pause } = twoClients();
    const loader = slow(3_500, 'value');
    const loads = [a.getOrSet('k', loader), elapse(1).then(() => b.getOrSet('k', loader))];
    await elapse(startMs);
    await pause(1_000);
    await Promise.all(loads);
    assert.equal(loader.runs, 1, `a pause after ${startMs} ms`);
  }
});

virtualTest('getOrSet: a load takes its lease again after a pause has ended it', async () => {
  const { a, b, pause } = twoClients();
  const first = a.getOrSet('k', slow(10_000, 'first'));
  await elapse(1);
  await pause(2_500);
  await elapse(1_000);
  assert.deepEqual([await b.getOrSet('k', () => 'second'), await first], ['first', 'first']);
});
