/** The operations of `TTLCache` scale linearly with their input. Work is counted, not timed. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount } from '../../../lib/random.mjs';
import { loadSource } from '../../../lib/source.mjs';
import { REASONS } from '../../../lib/tools.mjs';
import { KEY_KINDS } from '../../lib/colliding-keys.mjs';
import { growth } from '../../lib/work.mjs';

const { EvictionPolicy, TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');
const { bytes } = await load('tidecache/bytes');
const { metricsText } = await load('tidecache/metrics');
const { dump, load: restore } = await load('tidecache/persist');

const keysFrom = (first, count) => Array.from({ length: count }, (_, at) => `k${first + at}`);
const pairsFrom = (first, count) => keysFrom(first, count).map((key) => [key, 'value']);

/** Returns a function that creates a cache with `count` entries. */
const filled =
  (options = {}, set = {}) =>
  async (count) => {
    const cache = new TTLCache(typeof options === 'function' ? options(count) : options);
    await cache.setMany(pairsFrom(0, count), set);
    return cache;
  };

/**
 * Declares a test that `call` does not do much more than ten times the work for a tenfold input.
 */
function grows(name, make, call) {
  test(`the work grows linearly with the input: ${name}`, async () => {
    const factor = await growth(amount(100, 300), make, call);
    assert.ok(factor < 20, `${factor} times the work for ten times as much`);
  });
}

for (const evictionPolicy of Object.values(EvictionPolicy)) {
  const full = filled((count) => ({ maxSize: count, evictionPolicy }));
  const heavy = filled((count) => ({ maxWeight: count, weigh: () => 1, evictionPolicy }));
  // One of these keys exists already, and the others need evictions.
  const next = (count) => pairsFrom(count - 1, count);
  grows(`setMany, ${evictionPolicy}`, full, (cache, count) => cache.setMany(next(count)));
  grows(`setMany, ${evictionPolicy}, weighed`, heavy, (cache, count) => cache.setMany(next(count)));
  grows(`commit, ${evictionPolicy}`, full, (cache, count) =>
    cache.transaction((tx) => Promise.all(next(count).map((pair) => tx.set(...pair)))),
  );
}

const kinds = {
  values: {},
  bytes: { storage: bytes() },
  'values, told': { onEvicted() {}, notifyOn: REASONS },
};
for (const [kind, options] of Object.entries(kinds)) {
  const tagged = filled(options, { tags: ['a', 'b'] });
  const all = (count) => keysFrom(0, count);
  grows(`getMany, ${kind}`, filled(options), (cache, count) => cache.getMany(all(count)));
  grows(`deleteMany, ${kind}`, filled(options), (cache, count) => cache.deleteMany(all(count)));
  grows(`invalidateTags, ${kind}`, tagged, (cache) => cache.invalidateTags('a'));
  grows(`clear, ${kind}`, filled(options), (cache) => cache.clear());
  grows(`dump and load, ${kind}`, filled(options), async (cache) =>
    restore(new TTLCache(), await dump(cache)),
  );
}

grows(
  'tags that are invalidated while many loads are under way',
  filled(),
  async (cache, count) => {
    let end;
    const source = new Promise((resolve) => {
      end = resolve;
    });
    const loads = keysFrom(count, count).map((key) => cache.getOrSet(key, () => source));
    for (const tag of keysFrom(0, count)) await cache.invalidateTags(tag);
    end('value');
    await Promise.all(loads);
  },
);

for (const [kind, keyOf] of Object.entries(KEY_KINDS)) {
  const keysOf = (count) => Array.from({ length: count }, (_, id) => keyOf(id));
  grows(`concurrent loads whose keys and tags are ${kind}`, keysOf, async (keys) => {
    const cache = new TTLCache();
    await cache.start();
    await Promise.all(keys.map((key) => cache.getOrSet(key, async () => 1, { tags: [key] })));
    for (const key of keys) cache.sync.invalidateTags(key);
  });
}

/** Creates a cache with `count` namespaces of one entry each, and resolves with the namespaces. */
async function tenants(count) {
  const cache = new TTLCache();
  const spaces = keysFrom(0, count).map((name) => cache.namespace(name));
  for (const space of spaces) await space.set('a', 1);
  return spaces;
}

for (const [name, call] of Object.entries({
  delete: (space) => space.delete('a'),
  clear: (space) => space.clear(),
  size: (space) => space.size,
  getStats: (space) => space.getStats(),
  items: (space) => space.items(),
})) {
  grows(`${name} in each of many namespaces`, tenants, async (spaces) => {
    for (const space of spaces) await call(space);
  });
}
grows('metricsText of many namespaces', tenants, (spaces) => metricsText(...spaces));

const namesakes = (count) => keysFrom(0, count).map(() => new TTLCache());
grows('metricsText of caches with one name', namesakes, (caches) => metricsText(...caches));

for (const evictionPolicy of ['lru', 'sieve', 'adaptive']) {
  const make = (count) => {
    const cache = new LRUCache({ max: count, evictionPolicy });
    for (const pair of pairsFrom(0, count)) cache.set(...pair);
    return cache;
  };
  grows(`pop of an LRUCache until it is empty, ${evictionPolicy}`, make, (cache) => {
    while (cache.size !== 0) cache.pop();
  });
  grows(`dump and load of an LRUCache, ${evictionPolicy}`, make, (cache) => {
    cache.load(cache.dump());
  });
  grows(`first steps of iterations of an LRUCache, ${evictionPolicy}`, make, (cache, count) => {
    for (const pair of pairsFrom(count, count)) {
      const [[oldest], [newest, next]] = [cache.rkeys(), cache.keys()];
      cache.get(oldest);
      cache.delete(next);
      cache.set(...pair).set(next, newest);
      cache.find(() => true);
    }
  });
}

test('the log of removals for other tabs is rarely scanned', async () => {
  const { isRemoved, noteRemoval } = await loadSource('local/extend/persist/removals.ts');
  let walks = 0;
  class Walked extends Map {
    [Symbol.iterator]() {
      walks++;
      return super[Symbol.iterator]();
    }
  }
  const removals = new Walked();
  for (let at = 1; at <= 50_000; at++) noteRemoval(removals, 'delete', `k${at}`, at);
  assert.ok(walks < 10, `${walks} times for 50,000 removals`);
  assert.ok(removals.size <= 20_001);
  const isGone = (key, createdAt) => isRemoved({ path: [key], tags: [], createdAt }, removals);
  assert.equal(isGone('k49999', 49_000), true);
  assert.equal(isGone('other', 49_000), false);
  assert.equal(isGone('other', 10), true, 'what is in doubt counts as removed');
});
