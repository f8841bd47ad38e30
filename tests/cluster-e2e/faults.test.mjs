/** No call of 32 clients fails while one of three nodes is killed, frozen or partitioned. */
import assert from 'node:assert/strict';

import { HEDGING_CALLS, HEDGING_SHARE, Load, now } from '../lib/cluster/load.mjs';
import { e2e } from '../lib/cluster/world.mjs';
import { freeze } from '../lib/servers/freeze.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../lib/wait.mjs';

/** Runs clients before, during and after a fault of node `b`, and checks their history. */
async function survive(world, t, name, { plan, fault, heal, isSilent = true }) {
  const load = await Load.start(world, name, plan);
  await load.calls(isSilent ? HEDGING_CALLS : 15);
  const broken = now();
  await fault();
  await load.calls(10, isSilent ? HEDGING_SHARE : 1);
  const healed = now();
  await heal();
  await load.linked();
  await load.calls(10);
  await until('it holds entries again', async () => (await world.ask('b')).stats.entries >= 6);
  const told = await load.stop();
  const calm = told.calls.filter(({ ended }) => ended < broken);
  const ms = (value) => value.toFixed(1);
  const [worst, after] = [told.worst(broken, healed), told.worst(healed, now())];
  const during = told.calls.filter(({ begun }) => begun > broken && begun < healed);
  t.diagnostic(`${await told.check()}`);
  t.diagnostic(
    `before: p50 ${ms(told.quantile(0.5, calm))}, p99 ${ms(told.quantile(0.99, calm))} ms`,
  );
  t.diagnostic(
    `during: p50 ${ms(told.quantile(0.5, during))}, p99 ${ms(told.quantile(0.99, during))} ms`,
  );
  t.diagnostic(`${name}: worst stall ${ms(worst.ms)} ms, after the return ${ms(after.ms)} ms`);
  const count = (field) => told.stats.reduce((sum, one) => sum + one[field], 0);
  const counts = ['repairs', 'hints', 'hedges', 'failovers'].map((one) => `${one} ${count(one)}`);
  t.diagnostic(counts.join(', '));
  assert.deepEqual(
    told.failures.map(({ line }) => line),
    [],
  );
}

/** Asserts that all replicas agree on each key after a read with `'all'` has repaired them. */
async function assertConverged(world) {
  const cache = world.client();
  await world.warm();
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
  await cache.setMany(keys.map((key) => [key, `last ${key}`]));
  for (const key of keys) {
    assert.equal(await cache.get(key, undefined, { consistency: 'all' }), `last ${key}`);
    const { a, b, c } = await world.known(key);
    assert.equal(a.kind, 'held');
    assert.deepEqual([b, c], [a, a], key);
  }
}

e2e('no call fails while a node is killed and restarts empty', {}, async (world, t) => {
  await survive(world, t, 'kill', {
    // All clients must keep going, without waiting for any part of their timeout.
    isSilent: false,
    plan: { options: { timeout: ENDLESS_TIMEOUT_MS } },
    fault: () => world.signal('b', 'SIGKILL'),
    heal: () => world.startNode('b'),
  });
  await assertConverged(world);
});

e2e('no call fails while a node is frozen with SIGSTOP and resumes', {}, async (world, t) => {
  await survive(world, t, 'stuck', {
    fault: () => world.signal('b', 'SIGSTOP'),
    heal: () => world.signal('b', 'SIGCONT'),
  });
  await assertConverged(world);
});

e2e('a read goes to another replica when one is silent for long', {}, async (world) => {
  const cache = world.client({ hedge: false });
  await world.warm();
  await cache.set('k', 1);
  await cache.get('k', undefined, { consistency: 'all' });
  // A read asks two of the three, and waits a quarter of its timeout for a silent one.
  for (const id of ['a', 'b', 'c']) {
    await freeze(world.nodes.get(id).child);
    assert.equal(await cache.get('k', undefined, { timeout: '20s' }), 1);
    await world.signal(id, 'SIGCONT');
    if (cache.getStats().failovers > 0) return;
  }
  assert.fail('no read has asked a silent node');
});

for (const [way, direction] of Object.entries({ toNode: 'up', toClient: 'down' })) {
  e2e(`the cluster survives a partition ${way}`, {}, async (world, t) => {
    const proxy = await world.proxy('b');
    await survive(world, t, `partition-${way}`, {
      plan: { nodes: world.addresses({ b: proxy }) },
      fault: () => proxy.hold(direction),
      heal: () => proxy.release(),
    });
    await assertConverged(world);
  });
}
