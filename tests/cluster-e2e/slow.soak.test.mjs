/** A slow node, with and without hedging: quorum reads move to the other two nodes. */
import assert from 'node:assert/strict';

import { HEDGING_CALLS, Load, now } from '../lib/cluster/load.mjs';
import { e2e } from '../lib/cluster/world.mjs';

const DELAY_MS = 500;

/** Resolves with how many reads each node has answered. */
async function readsByNode(world) {
  const all = await Promise.all(['a', 'b', 'c'].map((id) => world.ask(id)));
  return all.map(({ stats }) => stats.hits + stats.misses);
}

e2e(
  'a node with a delay of 500 ms gets few reads, and causes no failures',
  {},
  async (world, t) => {
    const told = {};
    for (const hedge of [false, true]) {
      const proxy = await world.proxy('b');
      const plan = { nodes: world.addresses({ b: proxy }), options: { hedge } };
      const load = await Load.start(world, `slow-${hedge ? 'hedged' : 'plain'}`, plan);
      await load.calls(hedge ? HEDGING_CALLS : 10);
      const [since, before] = [now(), await readsByNode(world)];
      proxy.down.delayMs = DELAY_MS;
      await load.calls(20);
      const end = now();
      const [a, b, c] = (await readsByNode(world)).map((count, at) => count - before[at]);
      proxy.down.delayMs = 0;
      const all = await load.stop();
      const reads = all.calls.filter(
        ({ begun, line }) => begun > since && begun < end && / get \S+ quorum /.test(line),
      );
      const sum = (field) => all.stats.reduce((total, one) => total + one[field], 0);
      const [p50, p99] = [0.5, 0.99].map((share) => all.quantile(share, reads));
      told[hedge] = { p50, hedges: sum('hedges'), late: reads.filter(({ ms }) => ms > 150) };
      t.diagnostic(
        `hedge ${hedge}: ${reads.length} reads, p50 ${p50.toFixed(1)} p99 ${p99.toFixed(1)} ms, ` +
          `${told[hedge].late.length} over 150 ms, ${sum('hedges')} hedges in ${all.calls.length} ` +
          `calls, ${sum('failovers')} failovers; ${await all.check()}`,
      );
      assert.deepEqual(
        all.failures.map(({ line }) => line),
        [],
      );
      const extra = sum('hedges') / all.calls.length;
      // Allow the hedging budget of 5 %, plus a margin of 10 hedges for each of the 32 clients.
      assert.ok(
        hedge ? extra <= 0.05 + 320 / all.calls.length : extra === 0,
        `${extra} extra sends`,
      );
      // A read asks two nodes, so fewer than half of the reads have waited for the late one.
      assert.ok(b < (a + b + c) / 4, `the nodes were asked ${a}, ${b} and ${c} times`);
    }
    // On a busy machine all nodes are slow, so no client may hedge. tests/cluster/coordinator.rs
    // counts hedges in virtual time.
    const isBusy = Math.max(told.false.p50, told.true.p50) > 20;
    assert.ok(isBusy || told.true.hedges > 0, 'nobody has hedged');
  },
);
