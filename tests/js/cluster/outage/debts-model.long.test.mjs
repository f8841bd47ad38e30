/**
 * Random calls of a client through outages, against a model: a database whose rows only grow. After
 * each change of a row the client removes or replaces its entry, as an application does.
 *
 * 1. No call rejects, except a removal with `whenUnavailable: 'fail'`. It counts as a change too.
 * 2. No call of the client gets a row older than a change that had ended when the call began.
 * 3. When the client owes nothing, the same holds for another client.
 *
 * Further rows are in the handlers of Next.js, and are revalidated. For those, the second rule
 * holds only if the client owes nothing when the call begins. docs/adapters/nextjs.md: "Until the
 * revalidation arrives, any instance may serve the old entry, even the one that revalidated it."
 */
import assert from 'node:assert/strict';
import { mock } from 'node:test';

import '../../../lib/untracked.mjs';
import { test, untilPaid } from '../../../lib/cluster/outages.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { elapse } from '../../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();
const { nextCacheHandler, nextUseCacheHandler } = await loadFresh('next.js');

mock.method(console, 'warn', () => {});

const PATHS = [[], ['a'], ['a', 'b']];
const KEYS = ['x', 'y'];
/** More keys than `deleteMany` sends at a time. */
const FILLERS = Array.from({ length: 64 }, (_, at) => `filler ${at}`);
const viewOf = (cache, path) => path.reduce((outer, name) => outer.namespace(name), cache);

/** The database rows. For each row, it tracks the newest value whose change has finished. */
class Model {
  rejections = 0;

  constructor(random, seed) {
    this.random = random;
    this.rows = PATHS.flatMap((path) =>
      KEYS.map((key) => ({ path, key: `${key}${seed}`, tag: key, value: 0, floor: 0, changes: 0 })),
    );
  }

  /** Reads a row with a random method, and rejects if the result is outdated. */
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
    const how = { whenUnavailable: this.random.pick(['load', 'fail']) };
    const rejected = (error) => {
      if (how.whenUnavailable === 'load' || error.code !== 'ERR_CACHE_QUORUM') throw error;
      this.rejections++;
    };
    const isInside = ({ path }) => row.path.every((name, at) => path[at] === name);
    const [covers, call] = this.random.pick([
      [(one) => one === row, () => view.delete(row.key, how).catch(rejected)],
      [(one) => one === row, () => view.deleteMany([...FILLERS, row.key], how).catch(rejected)],
      [(one) => one === row, () => view.expire(row.key, how).catch(rejected)],
      [(one) => one === row, () => view.set(row.key, row.value, { tags: [row.tag] })],
      [(one) => one.tag === row.tag, () => view.invalidateTags(row.tag, how).catch(rejected)],
      [isInside, () => view.clear(how).catch(rejected)],
    ]);
    const changed = this.rows.filter(covers);
    // docs/distributed/overview.md: "Await a write before you read or change its key."
    if (changed.some(({ changes }) => changes > 0)) return;
    changed.forEach((one) => (one.value++, one.changes++));
    await call();
    changed.forEach((one) => ((one.floor = one.value), one.changes--));
  }
}

/** Both handlers of Next.js behind one interface. A stale entry counts as a miss. */
function handlersOf(cache) {
  const pages = new (nextCacheHandler(cache, { profiles: true }))();
  const results = nextUseCacheHandler(cache);
  const resultOf = async (tag, value) => ({
    value: new Blob([`${value}`]).stream(),
    tags: [tag],
    timestamp: performance.timeOrigin + performance.now(),
    revalidate: 3600,
    expire: 3600,
  });
  return {
    pages: {
      async get(tag) {
        const entry = await pages.get(tag);
        return entry?.lastModified > 0 ? entry.value.data : undefined;
      },
      set: (tag, data) => pages.set(tag, { kind: 'FETCH', data }, { tags: [tag] }),
      revalidate: (tags, durations) => pages.revalidateTag(tags, durations),
    },
    results: {
      async get(tag) {
        const entry = await results.get(tag);
        return entry?.revalidate > 0 ? new Response(entry.value).json() : undefined;
      },
      set: (tag, value) => results.set(tag, resultOf(tag, value)),
      revalidate: (tags, durations) => results.updateTags(tags, durations),
    },
  };
}

/** The rows of Next.js. Each has its own tag, which is also its key. */
class NextModel {
  counts = { nextHits: 0, pendingRevalidations: 0 };

  constructor(random, seed, cache, other) {
    Object.assign(this, { random, cache });
    [this.own, this.other] = [cache, other].map((one) => handlersOf(one.namespace(`next${seed}`)));
    this.rows = ['pages', 'results'].flatMap((kind) =>
      ['p', 'q', 'r', 's'].map((tag) => ({ kind, tag, value: 0, floor: 0 })),
    );
  }

  /** Reads a row on either client, and stores it after a miss; rejects if it is outdated. */
  async read(row, handlers = this.random.pick([this.own, this.other])) {
    const floor = this.cache.getStats().debts === 0 ? row.floor : 0;
    const value = await handlers[row.kind].get(row.tag);
    if (value === undefined) return handlers[row.kind].set(row.tag, row.value);
    this.counts.nextHits++;
    assert.ok(value >= floor, `${row.kind} ${row.tag}: ${value} after ${floor}`);
  }

  /** Changes a row and perhaps others, and revalidates them. */
  async change(row) {
    const { random, cache } = this;
    const isChanged = (one) => one === row || (one.kind === row.kind && random.happens(0.2));
    const changed = this.rows.filter(isChanged).map((one) => [one, ++one.value]);
    // A result from the very time of a revalidation counts as newer, as in Next's own handler.
    await elapse(1);
    const tags = changed.map(([one]) => one.tag);
    const [{ debts }, start] = [cache.getStats(), performance.now()];
    await this.own[row.kind].revalidate(tags, random.pick([undefined, { expire: 3600 }]));
    if (performance.now() === start && cache.getStats().debts > debts) {
      this.counts.pendingRevalidations++;
    }
    for (const [one, value] of changed) one.floor = Math.max(one.floor, value);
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
  const next = new NextModel(random, seed, cache, other);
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
    const nextRow = random.pick(next.rows);
    const nextCall = random.happens(0.1) ? next.change(nextRow) : next.read(nextRow);
    calls.push(nextCall.catch((error) => failures.push(error)));
    if (random.happens(0.7)) await elapse(random.pick([1, 10, 60, 150]));
  }
  await Promise.all(calls);
  if (failures.length > 0) throw failures[0];
  network.resume();
  await untilPaid(cache);
  for (const row of model.rows) await model.read(other, row, false);
  for (const row of next.rows) await next.read(row, next.other);
  const { owed, hits } = cache.getStats();
  await cache.close();
  return { owed, hits, rejections: model.rejections, ...next.counts };
}

test(
  'through outages no call gets an outdated row, even after a removal has rejected',
  async (world) => {
    const totals = { owed: 0, hits: 0, rejections: 0, nextHits: 0, pendingRevalidations: 0 };
    await forSeeds(amount(2, longer(6, 60)), async (random, seed) => {
      const counts = await run(world, random, seed);
      for (const name of Object.keys(totals)) totals[name] += counts[name];
    });
    assert.ok(Object.values(totals).every(Boolean), JSON.stringify(totals));
  },
  ['a'],
);
