/** Loads that can never end, in both classes: they leave nothing behind, and harm no others. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { fakeEdge } from '../../../lib/edge.mjs';
import { heapBytes, runFinalizers, untilCollected } from '../../../lib/garbage.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred } from '../../../lib/tools.mjs';
import { testOn } from '../../lib/storages.mjs';
import { cancellable, slow } from '../../lib/two-clients.mjs';

const { TTLCache, withCache } = await load();

const test = testOn('memory', 'engine', 'nodes');
const PLAIN = { timeout: 100, tags: ['tag'] };
const CONTINUED = { ...PLAIN, continueAfterTimeout: true };
const WINDOWS = { ttl: 10, staleWhileRevalidate: '1h', staleIfError: '1h' };
const ignore = () => undefined;

/**
 * Returns a loader that holds a request, and adds a `WeakRef` for that to `requests`. Its query is
 * lost, unless `driver` is kept: that gets the function which would end it.
 */
function lostLoader(requests, driver) {
  const request = {};
  requests.push(new WeakRef(request));
  return () => new Promise((resolve) => driver?.push(resolve)).then(() => request);
}

/** Stores an entry, and calls `getOrSet` when that is stale. */
async function whenStale(cache, key, loader, how) {
  await cache.set(key, 'old', WINDOWS);
  await elapse(20);
  return cache.getOrSet(key, loader, how);
}

/** The ways in which a load loses its callers. Each name is also the key. */
const CALLS = {
  timeout: (cache, key, loader) => cache.getOrSet(key, loader, PLAIN),
  abort: (cache, key, loader) => cache.getOrSet(key, loader, { signal: AbortSignal.timeout(100) }),
  continued: (cache, key, loader) => cache.getOrSet(key, loader, CONTINUED),
  wrapped: (cache, key, loader) => withCache(cache, loader, { ...PLAIN, key: () => key })(),
  batch: (cache, key, loader) =>
    cache.getOrSetMany(['other', key], async () => ({ other: 1, [key]: await loader() }), PLAIN),
  refresh: (cache, key, loader) => whenStale(cache, key, loader, PLAIN),
  openRefresh: (cache, key, loader) => whenStale(cache, key, loader, {}),
  soft: (cache, key, loader) =>
    whenStale(cache, key, loader, { ...PLAIN, softTimeout: 10, staleWhileRevalidate: 0 }),
  async ahead(cache, key, loader) {
    await cache.set(key, 'old', '1m');
    await elapse(100);
    return cache.getOrSet(key, loader, { refreshAhead: 0.001 });
  },
};

/** Makes one of these calls, and waits until its load is left alone. */
async function leave(cache, name, loader, key = name) {
  await CALLS[name](cache, key, loader).catch(ignore);
  await elapse(200);
}

/** Waits until the collector has taken the requests, and the cache has learned of that. */
async function untilFreed(requests) {
  await untilCollected('the requests', requests);
  await runFinalizers();
}

test('a lost load without callers is collected, and frees its key', async ({ a, b }) => {
  const requests = [];
  const pairs = [
    [a, b],
    [a.namespace('n'), b.namespace('n')],
  ];
  for (const [cache] of pairs) {
    for (const name in CALLS) await leave(cache, name, lostLoader(requests));
  }
  await untilFreed(requests);
  const how = { timeout: 100, staleWhileRevalidate: 0, refreshAhead: 0.001 };
  for (const [, other] of pairs) {
    for (const name in CALLS) {
      await other.getOrSet(name, slow(10, 'new'), how);
      await elapse(50);
      assert.equal(await other.get(name), 'new', name);
    }
  }
});

test('a load that can end survives collections, and is shared and stored', async ({ a, b }) => {
  const query = deferred();
  for (const name in CALLS) await leave(a, name, () => query.promise);
  await runFinalizers();
  // By now a lease would have ended without its renewals.
  await elapse(3000);
  const joined = [a, b].flatMap((cache) => [
    cache.getOrSet('continued', assert.fail),
    cache.getOrSet('openRefresh', assert.fail, { staleWhileRevalidate: 0 }),
  ]);
  await elapse(100);
  query.resolve('late');
  assert.deepEqual(await Promise.all(joined), Array(4).fill('late'));
  await elapse(100);
  for (const name in CALLS) assert.equal(await b.get(name), 'late', name);
});

test('an invalidation reaches a load whose repeat was collected', async ({ a }) => {
  a.on('error', ignore);
  for (const [key, invalidate] of Object.entries({
    deleted: () => a.delete('deleted'),
    tagged: () => a.invalidateTags('tag'),
    cleared: () => a.clear(),
  })) {
    const [query, requests] = [deferred(), []];
    await leave(a, 'timeout', () => query.promise, key);
    await leave(a, 'timeout', lostLoader(requests), key);
    await untilFreed(requests);
    await invalidate();
    query.resolve('outdated');
    await elapse(100);
    assert.equal(await a.get(key), undefined, key);
    await elapse(60_000);
  }
  assert.equal(a.getStats().loads, 6);
});

test('the error of an overdue load keeps neither it nor its repeat in memory', async ({ a }) => {
  const [errors, requests] = [[], []];
  a.on('error', ({ error }) => errors.push(error));
  await leave(a, 'timeout', lostLoader(requests));
  await leave(a, 'timeout', lostLoader(requests));
  await untilFreed(requests);
  assert.equal(errors[0].cause.code, 'ERR_CACHE_LOAD_TIMEOUT');
});

testOn('engine')('an overdue load is collected although its caller waits', async ({ a }) => {
  const requests = [];
  void a.getOrSet('k', lostLoader(requests));
  await elapse(301_000);
  assert.equal(await a.getOrSet('k', () => 'new'), 'new');
  await untilFreed(requests);
});

test('close aborts the signal of a load without callers after a collection', async ({ a }) => {
  const query = deferred();
  const loader = cancellable(() => query.promise);
  await leave(a, 'continued', loader);
  await runFinalizers();
  await a.close();
  assert.equal(loader.signals[0].aborted, true);
  query.resolve();
});

test('a lost load whose lease was released leaves the lease of the next alone', async (it) => {
  const [requests, query] = [[], deferred()];
  const driver = [];
  await leave(it.a, 'timeout', lostLoader(requests, driver), 'k');
  await it.a.delete('k');
  const next = it.a.getOrSet('k', () => query.promise);
  await elapse(100);
  driver.pop();
  await untilFreed(requests);
  const others = [it.a, it.b].map((cache) => cache.getOrSet('k', assert.fail));
  await elapse(3000);
  query.resolve('new');
  assert.deepEqual(await Promise.all([next, ...others]), ['new', 'new', 'new']);
});

testOn('engine')('the lease of a lost load is no longer renewed', async ({ open }) => {
  let commands = 0;
  const [cache, requests] = [open({}, () => void commands++), []];
  await leave(cache, 'timeout', lostLoader(requests));
  await untilFreed(requests);
  commands = 0;
  await elapse(10_000);
  assert.equal(commands, 0);
});

testOn('memory', 'engine')(
  'on the edge, a load whose request has ended is collected',
  async (it) => {
    using _edge = fakeEdge();
    const [cache, requests] = [it.open(), []];
    void cache.getOrSet('k', lostLoader(requests));
    await elapse(10);
    await untilFreed(requests);
    assert.ok((await timeOf(() => cache.getOrSet('k', () => 'new'))) < 5000);
  },
);

testOn('engine')('on the edge, the finalizer of a lost load sends nothing', async ({ open }) => {
  using _edge = fakeEdge();
  let commands = 0;
  const [cache, requests, driver] = [open({}, () => void commands++), [], []];
  void cache.getOrSet('k', lostLoader(requests, driver));
  await elapse(10);
  commands = 0;
  driver.pop();
  await untilFreed(requests);
  await elapse(10_000);
  assert.equal(commands, 0);
});

virtualTest('lost loads of many keys leave no records in a TTLCache', async () => {
  const cache = new TTLCache({ maxSize: 10 });
  const lose = async (round) => {
    const keys = Array.from({ length: 20_000 }, (_, at) => `${round}/${at}`);
    await cache.getOrSetMany(keys, () => new Promise(ignore), PLAIN).catch(ignore);
  };
  const measure = () => runFinalizers().then(heapBytes);
  const before = await measure();
  await lose(0);
  await lose(1);
  // Their watches alone would take 6 MB.
  assert.ok((await measure()) - before < 1e6);
});

virtualTest('refreshes that end immediately take no weak references', async (t) => {
  const cache = new TTLCache();
  await cache.set('k', 'old', WINDOWS);
  await elapse(20);
  // Each would keep its load in memory until a loop of awaits lets the event loop turn.
  const weak = t.mock.method(globalThis, 'WeakRef');
  for (let call = 0; call < 100; call++) await cache.getOrSet('k', ignore);
  await elapse(1000);
  assert.deepEqual([cache.getStats().loads > 10, weak.mock.callCount()], [true, 0]);
});

virtualTest('refreshes without a timeout share one timer, which close clears', async (t) => {
  const cache = new TTLCache();
  await cache.set('k', 'old', WINDOWS);
  await elapse(20);
  const [set, clear] = ['setTimeout', 'clearTimeout'].map((one) => t.mock.method(globalThis, one));
  for (let call = 0; call < 100; call++) await cache.getOrSet('k', ignore);
  assert.deepEqual([cache.getStats().loads > 10, set.mock.callCount()], [true, 1]);
  await cache.close();
  const [{ result: timer }] = set.mock.calls;
  assert.ok(clear.mock.calls.some((call) => call.arguments[0] === timer));
});

virtualTest('lost refreshes are collected whenever they begin', async () => {
  const [cache, requests] = [new TTLCache(), []];
  for (let key = 0; key < 20; key++) await whenStale(cache, `${key}`, lostLoader(requests), {});
  await elapse(200);
  await untilFreed(requests);
  assert.equal(cache.getStats().loads, 20);
});
