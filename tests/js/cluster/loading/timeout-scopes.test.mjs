/** The waits that a load's `timeout` limits, for each kind of call. This is released behaviour. */
import assert from 'node:assert/strict';

import { elapse, timeOf } from '../../../lib/time/virtual-time.mjs';
import { testOn } from '../../lib/storages.mjs';
import { slow } from '../../lib/two-clients.mjs';

const test = testOn('engine');

/** Options; whether the timeout ends the wait for another client; whether it ends a slow read. */
const SCOPES = [
  [{}, false, false],
  [{ tags: ['t'] }, true, false],
  [{ staleIfError: '1h' }, true, false],
  [{ softTimeout: 50 }, true, false],
  [{ continueAfterTimeout: true }, true, true],
  [{ fresh: true }, true, true],
];

for (const [options, endsWait, endsRead] of SCOPES) {
  const how = { timeout: 100, ...options };
  const msOf = (cache, key) => timeOf(() => cache.getOrSet(key, () => 1, how).catch(() => {}));

  test(`the scope of the timeout in ${JSON.stringify(how)}`, async ({ a, b, open }) => {
    const loading = b.getOrSet('taken', slow(20_000, 1));
    await elapse(10);
    const waitMs = await msOf(a, 'taken');
    await loading;
    const distant = open({}, () => elapse(800));
    const readMs = await msOf(distant, 'missing');
    assert.deepEqual([waitMs === 100, readMs === 100], [endsWait, endsRead]);
  });
}
