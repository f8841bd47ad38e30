/**
 * Clock skew: clients whose clocks are an hour ahead or behind share a cluster with correct ones.
 */
import assert from 'node:assert/strict';

import { Load } from '../lib/cluster/load.mjs';
import { e2e } from '../lib/cluster/world.mjs';

const HOUR_MS = 3_600_000;

e2e('clients whose clocks are an hour off read and write correctly', {}, async (world, t) => {
  const load = new Load(world, 'clocks');
  const [clients, pauseMs] = [10, 15];
  await Promise.all([
    load.add(0, { clients, pauseMs }),
    load.add(10, { clients, pauseMs, shiftMs: HOUR_MS }),
    load.add(20, { clients, pauseMs, shiftMs: -HOUR_MS }),
  ]);
  await load.calls(30);
  const told = await load.stop();
  t.diagnostic(await told.check());
  assert.deepEqual(
    told.failures.map(({ line }) => line),
    [],
  );
  // Each of the three groups of clients has read values from all three groups.
  const pairs = new Set();
  for (const { line } of told.calls) {
    const found = /^(\d+) .* hit v(\d+)-/.exec(line);
    if (found !== null)
      pairs.add(
        found
          .slice(1)
          .map((number) => Math.floor(number / 10))
          .join(),
      );
  }
  assert.equal(pairs.size, 9, [...pairs].join(' '));
});
