/** `whatIf`, against the same programs on real caches of each limit and policy. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { seeded } from '../../../../examples/demo/random.mjs';
import { compare, fill, idsFor, usesFor } from '../../../lib/caches/cache-uses.mjs';
import { untilCollected } from '../../../lib/garbage.mjs';
import { load } from '../../../lib/package.mjs';

const { TTLCache } = await load();
const { DistributedCache } = await load('tidecache/cluster');
const { broadcast } = await load('tidecache/channel');
const { metricsText, whatIf } = await load('tidecache/metrics');

function assertNear(rows, points) {
  for (const row of rows) {
    assert.ok(100 * Math.abs(row.hitRate - row.real) <= points, JSON.stringify(row));
  }
}

/** Reads `keys` keys in turn, and fills the misses. */
function loop(cache, keys, reads) {
  for (let at = 0; at < reads; at++) fill(cache, `k${at % keys}`);
}

const isLru = (row) => row.evictionPolicy === 'lru';
const lruRates = (watch) =>
  watch
    .report()
    .filter(isLru)
    .map((row) => row.hitRate);
const UNKNOWN = [undefined, undefined, undefined, undefined];

for (const [name, use] of Object.entries(usesFor(100))) {
  test(`a small cache is replayed whole: ${name}`, async () => {
    const rows = await compare(use, 100, idsFor(100, 2_000));
    assertNear(rows.filter(isLru), 0.3);
    // `adaptive` depends on the seed of its hashes, and namespaces have a random prefix.
    if (name !== 'namespaces') assertNear(rows, 3);
  });
}

for (const name of ['get, then set', 'weights and TTL']) {
  test(`a large cache is estimated from a sample: ${name}`, async () => {
    assertNear(await compare(usesFor(5_000)[name], 5_000, idsFor(5_000, 40_000)), 2);
  });
}

test('a cache that has evicted before is estimated after a warm-up', () => {
  const cache = new TTLCache({ maxSize: 100, evictionPolicy: 'adaptive' });
  loop(cache, 300, 300);
  const watch = whatIf(cache);
  loop(cache, 300, 1_500);
  assert.deepEqual(lruRates(watch), UNKNOWN);
  loop(cache, 300, 1_500);
  assert.deepEqual(lruRates(watch), [0, 0, 0, 1]);
});

test('a loop over maxSize existing keys is estimated to hit from that limit on', () => {
  for (const maxSize of [100, 3_000, 4_000, 5_000]) {
    const cache = new TTLCache({ maxSize });
    loop(cache, maxSize, maxSize);
    const watch = whatIf(cache);
    loop(cache, maxSize, 1_000 + 2 * maxSize);
    const [half, ...others] = lruRates(watch);
    assert.ok(half < 0.06, `${half} at ${maxSize}`);
    assert.deepEqual(others, [1, 1, 1]);
  }
});

test('rows name their limits, and have no hit rate after too few reads', () => {
  const cache = new TTLCache({ maxSize: 5, maxWeight: 9, weigh: () => 1, evictionPolicy: 'lfu' });
  const watch = whatIf(cache);
  const first = { evictionPolicy: 'lru', factor: 0.5, maxSize: 3, maxWeight: 4.5 };
  assert.deepEqual(watch.report()[0], { ...first, hitRate: undefined });
  const policies = watch.report().map((row) => row.evictionPolicy);
  assert.deepEqual([...new Set(policies)], ['lru', 'adaptive', 'lfu']);
  loop(cache, 9, 999);
  assert.deepEqual(lruRates(watch), UNKNOWN);
  cache.resetStats();
  loop(cache, 9, 1);
  assert.deepEqual(lruRates(watch), [0, 0, 0.991, 0.991]);
});

test('a new maxSize starts the estimates again', () => {
  const cache = new TTLCache({ maxSize: 10 });
  const watch = whatIf(cache);
  loop(cache, 30, 3_000);
  cache.maxSize = 10;
  assert.deepEqual(lruRates(watch), [0, 0, 0, 0.99]);
  cache.maxSize = 40;
  assert.deepEqual([watch.report()[0].maxSize, lruRates(watch)], [20, UNKNOWN]);
  loop(cache, 30, 3_000);
  assert.deepEqual(lruRates(watch), [0, 1, 1, 1]);
  cache.maxSize = Infinity;
  loop(cache, 30, 3_000);
  assert.deepEqual(lruRates(watch), [1, 1, 1, 1]);
});

test('a watch may begin before the cache has loaded, and keeps its rows after close', async () => {
  const cache = new TTLCache({ maxSize: 10, channel: broadcast('what-if') });
  const watch = whatIf(cache);
  await cache.start();
  loop(cache, 10, 1_000);
  await cache.close();
  assert.deepEqual(lruRates(watch), [0, 0.99, 0.99, 0.99]);
  watch.stop();
  assert.throws(() => whatIf(cache), { code: 'ERR_CACHE_CLOSED' });
});

test('metricsText has the estimates until the last watch stops', () => {
  const cache = new TTLCache({ maxSize: 10 });
  const lines = (...caches) => metricsText(...caches).match(/^tidecache_what_if.*/gm) ?? [];
  const [one, other] = [whatIf(cache), whatIf(cache)];
  assert.deepEqual(lines(cache), []);
  loop(cache, 20, 1_000);
  one.stop();
  one.stop();
  loop(cache, 20, 1_000);
  assert.deepEqual(lruRates(one), [0, 0, 0.98, 0.98]);
  const labels = 'cache="cache",namespace="",policy="lru",factor="2"';
  assert.equal(lines(cache)[2], `tidecache_what_if_hit_ratio{${labels}} 0.99`);
  assert.equal(lines(cache, cache.namespace('n'), cache).length, 8);
  other.stop();
  assert.doesNotMatch(metricsText(cache), /what_if/);
});

test('watching changes no answer, event, statistic or call of weigh', () => {
  const run = (begin) => {
    const seen = [];
    let now = 0;
    const cache = new TTLCache({
      ...{ maxWeight: 4_000, weigh: (_, key) => 0.5 + (seen.push(key) % 2) },
      ...{ evictionPolicy: 'adaptive', defaultTtl: 9_000, jitter: 0.5, random: seeded(1) },
      clock: { now: () => now },
      onEvicted: (key, _, reason) => seen.push(key, reason),
    });
    for (const id of idsFor(4_000, 20_000)) {
      if (now++ === 100) begin(cache);
      fill(cache, `k${id}`);
    }
    return [seen.join(), cache.getStats()];
  };
  assert.deepEqual(
    run(whatIf),
    run(() => {}),
  );
});

test('whatIf keeps neither an evicted value nor a forgotten cache alive', async () => {
  const cache = new TTLCache({ maxSize: 1 });
  const watch = whatIf(cache);
  const references = [cache, new TTLCache({ maxSize: 1 })].map((one) => {
    whatIf(one);
    fill(one, 'a', {});
    return new WeakRef(one.sync.get('a'));
  });
  fill(cache, 'b');
  await untilCollected('the values', references);
  watch.stop();
});

test('a cache that is switched off gets no estimates', () => {
  const cache = new TTLCache({ maxSize: 10, enabled: false });
  const watch = whatIf(cache);
  loop(cache, 1, 2_000);
  assert.deepEqual(lruRates(watch), UNKNOWN);
});

test('whatIf throws for anything but a local root cache with a limit', async () => {
  const { port1 } = new MessageChannel();
  const shared = new DistributedCache({
    nodes: [{ address: port1, id: 'a' }],
    replicationFactor: 1,
    readQuorum: 1,
  });
  for (const [cache, message] of [
    [new TTLCache(), /set maxSize or maxWeight/],
    [new TTLCache({ maxSize: 1 }).namespace('n'), /pass its root cache/],
    [shared, /servers of a DistributedCache evict/],
    [new Map(), /pass a TTLCache of this package$/],
  ]) {
    const refusal = { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT', message };
    assert.throws(() => whatIf(cache), refusal);
  }
  await shared.close();
  port1.close();
});
