/**
 * Random calls of a client through outages, against a model: a database whose rows only grow. After
 * each change of a row the client removes or replaces its entry, as an application does.
 *
 * 1. No call rejects.
 * 2. No call of the client gets a row older than a change that had ended when the call began.
 * 3. When the client owes nothing, the same holds for another client.
 */
import assert from 'node:assert/strict';

import { test, untilPaid } from '../../../lib/cluster/outages.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { elapse } from '../../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();

const PATHS = [[], ['a'], ['a', 'b']];
const KEYS = ['x', 'y'];
const viewOf = (cache, path) => path.reduce((outer, name) => outer.namespace(name), cache);

/** The rows, and for each the newest whose change has ended. */
class Model {
  constructor(random, seed) {
    this.random = random;
    this.rows = PATHS.flatMap((path) =>
      KEYS.map((key) => ({ path, key: `${key}${seed}`, tag: key, value: 0, floor: 0, changes: 0 })),
    );
  }

  /** Reads a row in one of all ways; rejects if the answer is outdated. */
  async read(cache, row, isLoading = this.random.happens(0.7)) {
    const { random } = this;
    const { key, floor } = row;
    const view = viewOf(cache, row.path);
    const entry = { tags: [row.tag], ...(random.happens(0.3) && { staleIfError: '1h' }) };
    const addsTags = random.happens(0.3);
    const loader = async (context) => {
      const { value } = row;
      await elapse(random.pick([1, 30, 400]));
      if (addsTags) context.setOptions(entry);
      return value;
    };
    const loads = [
      () => view.getOrSet(key, loader, addsTags ? {} : entry),
      async () => {
        const many = async () => ({ [key]: await loader({ setOptions() {} }) });
        return (await view.getOrSetMany([key], many, entry)).get(key);
      },
    ];
    const reads = [() => view.get(key), async () => (await view.getEntry(key))?.value];
    const value = await random.pick(isLoading ? loads : reads)();
    assert.ok(value >= floor || (!isLoading && value === undefined), `${value} after ${floor}`);
  }

  /** Changes a row, and those that the same call covers. */
  async change(cache, row) {
    const view = viewOf(cache, row.path);
    const [covers, call] = this.random.pick([
      [(one) => one === row, () => view.delete(row.key)],
      [(one) => one === row, () => view.expire(row.key)],
      [(one) => one === row, () => view.set(row.key, row.value, { tags: [row.tag] })],
      [(one) => one.tag === row.tag, () => view.invalidateTags(row.tag)],
      [(one) => one.path === row.path, () => view.clear()],
    ]);
    const changed = this.rows.filter(covers);
    // Of two changes at once either may win, so the application makes them one after the other.
    if (changed.some(({ changes }) => changes > 0)) return;
    changed.forEach((one) => (one.value++, one.changes++));
    await call();
    changed.forEach((one) => ((one.floor = one.value), one.changes--));
  }
}

async function run({ open, other }, random, seed) {
  // With one node, a read of one replica is not behind this client's own changes.
  const hasNear = seed % 2 === 0;
  const network = await open({
    timeout: 200,
    ...(hasNear && { near: new TTLCache(), consistency: 'one' }),
  });
  const { cache } = network;
  const model = new Model(random, seed);
  const faults = [
    () => network.pause(),
    () => network.pause(['down']),
    () => network.pause(['up']),
    () => network.resume(),
    () => network.resume(),
    () => network.reconnect(),
  ];
  const failures = [];
  const calls = [];
  for (let step = 0; step < 250; step++) {
    if (random.happens(0.08)) await random.pick(faults)();
    const row = random.pick(model.rows);
    const call = random.happens(0.25) ? model.change(cache, row) : model.read(cache, row);
    calls.push(call.catch((error) => failures.push(error)));
    if (random.happens(0.7)) await elapse(random.pick([1, 10, 60, 150]));
  }
  await Promise.all(calls);
  if (failures.length > 0) throw failures[0];
  network.resume();
  await untilPaid(cache);
  for (const row of model.rows) await model.read(other, row, false);
  const { owed, hits } = cache.getStats();
  await cache.close();
  return { owed, hits };
}

test(
  'through outages no call fails, and none gets an outdated row',
  async (world) => {
    const totals = { owed: 0, hits: 0 };
    await forSeeds(amount(2, longer(6, 60)), async (random, seed) => {
      const { owed, hits } = await run(world, random, seed);
      totals.owed += owed;
      totals.hits += hits;
    });
    assert.ok(totals.owed > 0 && totals.hits > 0, JSON.stringify(totals));
  },
  ['a'],
);
