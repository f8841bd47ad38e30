/** All nodes restart empty under load. That may cause misses and failures, but no stale values. */
import assert from 'node:assert/strict';

import { Load } from '../lib/cluster/load.mjs';
import { e2e } from '../lib/cluster/world.mjs';
import { until } from '../lib/wait.mjs';

const ALL = ['a', 'b', 'c'];

/**
 * Writes until the value is read back, since the workload clears the cache several times a second.
 */
const untilHeld = (cache, key, value) =>
  until(`it holds ${key}`, async () => {
    await cache.set(key, value);
    const read = await cache.get(key);
    assert.ok([value, undefined].includes(read), String(read));
    return read === value;
  });

e2e('no read is stale after all nodes restart, together or in turn', {}, async (world, t) => {
  const load = await Load.start(world, 'restarts', { clears: 0.004 });
  await load.calls(15);
  // This key is written only before the restart.
  const cache = world.client();
  await untilHeld(cache, 'old', 'value');
  await Promise.all(ALL.map((id) => world.signal(id, 'SIGKILL')));
  await Promise.all(ALL.map((id) => world.startNode(id)));
  await cache.set('new', 1);
  assert.equal(await cache.get('old'), undefined);
  await untilHeld(cache, 'new', 1);
  for (const id of ALL) {
    await world.signal(id, 'SIGKILL');
    await world.startNode(id);
  }
  await cache.set('newer', 1);
  assert.ok([1, undefined].includes(await cache.get('new')));
  await load.linked();
  await load.calls(15);
  const told = await load.stop();
  t.diagnostic(`${told.failures.length} failed while two nodes were down; ${await told.check()}`);
  const hits = told.calls.filter(({ line }) => line.includes(' hit '));
  assert.ok(hits.length > 100, `${hits.length} hits`);
});
