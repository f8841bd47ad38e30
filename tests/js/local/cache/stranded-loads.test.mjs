/** On the edge, when a load is repeated whose request may have ended. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { EDGE_RUNTIMES, fakeEdge } from '../../../lib/edge.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, pendingTimers, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred, hang } from '../../../lib/tools.mjs';
import { cancellable, slow } from '../../lib/two-clients.mjs';

const { TTLCache, withCache } = await load();
const { LRUCache } = await load('tidecache/lru');

const TIMEOUT = { code: 'ERR_CACHE_LOAD_TIMEOUT' };
const ignore = () => undefined;
const open = (options) => new TTLCache({ logger: { error: ignore }, ...options });

function test(name, work, runtime) {
  virtualTest(name, async (t) => {
    using _edge = fakeEdge(runtime);
    await work(t);
  });
}

/** Makes a call whose request ends immediately: the timers that it has set never fire. */
async function inEndedRequest(t, call) {
  const timers = t.mock.method(globalThis, 'setTimeout', ignore);
  call().catch(ignore);
  await new Promise(setImmediate);
  timers.mock.restore();
}

/** Each returns a function that asks for one key of a new cache with a loader. */
const CALLS = {
  getOrSet:
    (cache = open()) =>
    (loader) =>
      cache.getOrSet('k', loader),
  'getOrSet with a signal':
    (cache = open()) =>
    (loader) =>
      cache.getOrSet('k', loader, { signal: new AbortController().signal }),
  getOrSetMany:
    (cache = open()) =>
    async (loader) => {
      const loadAll = async (_, context) => ({ j: 1, k: await loader(context) });
      return (await cache.getOrSetMany(['j', 'k'], loadAll)).get('k');
    },
  withCache: () => withCache(open().namespace('n'), (loader) => loader({}), { key: () => 'k' }),
  'LRUCache.fetch'() {
    const cache = new LRUCache({ max: 9, fetchMethod: (_, __, own) => own.context(own) });
    return (context) => cache.fetch('k', { context });
  },
};

for (const [name, make] of Object.entries(CALLS)) {
  test(`${name}: calls that have waited ten seconds share one new load`, async () => {
    const [ask, first, next] = [make(), cancellable(hang), slow(500, 'new')];
    void ask(first);
    await elapse(60_000);
    const calls = () => Promise.all([ask(next), ask(next), elapse(3000).then(() => ask(next))]);
    const ms = await timeOf(async () => assert.deepEqual(await calls(), Array(3).fill('new')));
    assert.deepEqual([ms, next.runs, await ask(assert.fail)], [10_500, 1, 'new']);
    assert.notEqual(first.signals[0]?.aborted, true);
  });

  test(`${name}: a load that ends within that wait is not repeated`, async () => {
    const [ask, loader] = [make(), slow(14_000, 'value')];
    const calls = [0, 5000, 13_000].map((ms) => elapse(ms).then(() => ask(loader)));
    assert.deepEqual([await Promise.all(calls), loader.runs], [Array(3).fill('value'), 1]);
  });

  test(`${name}: a slow loader runs twice at most, under steady calls`, async () => {
    const [ask, loader] = [make(), slow(100_000, 'value')];
    const calls = Array.from({ length: 40 }, (_, at) => elapse(at * 3100).then(() => ask(loader)));
    assert.deepEqual([new Set(await Promise.all(calls)), loader.runs], [new Set(['value']), 2]);
  });

  test(`${name}: a slow first load is stored, and ends the wait for its repeat`, async () => {
    const ask = make();
    void ask(slow(14_000, 'first'));
    void ask(hang);
    await elapse(12_000);
    const waiting = ask(assert.fail);
    assert.equal(await Promise.race([waiting, elapse(3001)]), 'first');
  });

  test(`${name}: a slow first load is stored after its repeats have failed`, async () => {
    const [ask, refused] = [make(), () => Promise.reject(new Error('busy'))];
    void ask(slow(14_000, 'first'));
    await assert.rejects(ask(refused), /busy/);
    await assert.rejects(ask(refused), /busy/);
    await elapse(4000);
    assert.equal(await ask(assert.fail), 'first');
  });

  test(`${name}: a first load that has failed is not waited for after its repeat`, async () => {
    const ask = make();
    const failAfter = (ms) => () => elapse(ms).then(() => Promise.reject(new Error('down')));
    await Promise.allSettled([ask(failAfter(12_000)), ask(failAfter(5000))]);
    assert.equal(await timeOf(async () => assert.equal(await ask(() => 'new'), 'new')), 0);
  });

  test(`${name}: a repeat whose request ends is repeated too`, async (t) => {
    const [ask, lost] = [make(), t.mock.fn(hang)];
    for (let request = 0; request < 3; request++) {
      await inEndedRequest(t, () => ask(lost));
      await elapse(request === 1 ? 10_000 : 1);
    }
    assert.equal(lost.mock.callCount(), 2);
    assert.equal(await timeOf(() => ask(() => 'new')), 10_000);
  });
}

for (const runtime of EDGE_RUNTIMES) {
  const work = async () => {
    const cache = open();
    void cache.getOrSet('k', hang);
    assert.equal(await timeOf(() => cache.getOrSet('k', () => 'new')), 10_000);
  };
  test(`getOrSet repeats a load on ${runtime}`, work, runtime);
}

test('calls that wait for a repeat get the value of a first load that was only slow', async () => {
  const [cache, loader] = [open(), slow(15_000, 'value')];
  const times = [1, 2, 3].map(() => timeOf(() => cache.getOrSet('k', loader)));
  const [starter, repeater, other] = await Promise.all(times);
  assert.deepEqual([starter, repeater], [15_000, 25_000]);
  assert.ok(other >= 15_000 && other <= 16_000);
});

test('the timer of a repeat stops when that ends, or after five minutes', async () => {
  for (const [loader, ms] of [
    [() => 'new', 15_000],
    [hang, 315_000],
  ]) {
    const ask = CALLS['LRUCache.fetch']();
    void ask(hang);
    void ask(loader);
    await elapse(ms);
    assert.equal(pendingTimers().length, 0);
  }
});

test('LRUCache drops the stale value if the repeat of a stranded refresh fails', async () => {
  const fetchMethod = (_, __, { context }) => context();
  const cache = new LRUCache({ max: 9, allowStale: true, fetchMethod });
  const refresh = (context) => cache.fetch('k', { context, forceRefresh: true });
  const gone = () => Promise.reject(new Error('gone'));
  cache.set('k', 'old');
  await refresh(hang);
  await refresh(hang);
  await elapse(10_000);
  assert.equal(await refresh(gone), 'old');
  await elapse(1);
  await assert.rejects(refresh(gone), /gone/);
});

test('LRUCache gives all callers a value of a slow fetch that is too large to store', async () => {
  const fetchMethod = slow(14_000, 'large');
  const cache = new LRUCache({
    max: 9,
    maxEntrySize: 1,
    sizeCalculation: (it) => it.length,
    fetchMethod,
  });
  const calls = Array.from({ length: 4 }, () => cache.fetch('k', { forceRefresh: true }));
  assert.deepEqual([await Promise.all(calls), fetchMethod.runs], [Array(4).fill('large'), 2]);
});

test('a call with a timeout repeats a load without one that is ten seconds old', async () => {
  const cache = open();
  void cache.getOrSet('k', hang);
  await assert.rejects(cache.getOrSet('k', assert.fail, { timeout: 9000 }), TIMEOUT);
  await elapse(1000);
  assert.equal(await cache.getOrSet('k', () => 'new', { timeout: 100 }), 'new');
});

test('a load is not repeated within its timeout if all calls have one', async () => {
  const [cache, loader] = [open({ timeout: '1m' }), slow(40_000, 'paid')];
  await Promise.all([0, 1, 20_000].map((ms) => elapse(ms).then(() => cache.getOrSet('k', loader))));
  assert.equal(loader.runs, 1);
});

test('a refresh is repeated after ten seconds, unless waitUntil keeps it alive', async () => {
  const values = [];
  for (const cache of [open(), open({ waitUntil: ignore })]) {
    await cache.set('k', 'old', { ttl: 1, staleWhileRevalidate: '1h' });
    await elapse(10);
    await cache.getOrSet('k', hang);
    await elapse(10_000);
    await cache.getOrSet('k', () => 'new');
    await elapse(1);
    values.push(await cache.getOrSet('k', hang));
  }
  assert.deepEqual(values, ['new', 'old']);
});

test('a batch that asks again joins no load from before an invalidation', async () => {
  const [cache, query] = [open(), deferred()];
  void cache.getOrSetMany(['j', 'k'], async (_, { of }) => {
    await query.promise;
    of('k').setOptions({ tags: ['added'] });
    return { j: 'old', k: 'old' };
  });
  // So `j` is due five seconds before `k`.
  void cache.getOrSet('j', () => 'new');
  await elapse(5000);
  await cache.invalidateTags('added');
  const found = cache.getOrSetMany(['j', 'k'], (keys) => keys.map((key) => [key, 'new']));
  await elapse(7000);
  query.resolve();
  assert.deepEqual([...(await found).values()], ['new', 'new']);
});

test('a batch repeats only those of its joined loads that are stranded', async () => {
  const [cache, loader] = [open(), slow(8000, 'slow')];
  void cache.getOrSet('lost', hang);
  void cache.getOrSet('lost', () => 'new');
  await elapse(5000);
  void cache.getOrSet('healthy', loader);
  const asked = [];
  const found = await cache.getOrSetMany(['lost', 'healthy'], (keys) => (asked.push(keys), {}));
  assert.deepEqual([[...found.values()], asked], [['new', 'slow'], []]);
});

test('a loader that asks for its own key still fails, after two runs', async () => {
  const cache = open();
  const loader = () => cache.getOrSet('k', loader);
  await assert.rejects(loader(), TIMEOUT);
  assert.equal(cache.getStats().loads, 2);
});
