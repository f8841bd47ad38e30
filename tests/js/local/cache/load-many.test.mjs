/** `getOrSetMany`: the rules of `getOrSet` for each key, and one call of the loader. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred, manualClock, turn } from '../../../lib/tools.mjs';

const { TTLCache } = await load();
const { persistIn } = await load('tidecache/persist');

/** Returns a cache with a manual clock, and a loader whose runs the test settles. */
function setUp(options = {}, Cache = TTLCache) {
  const clock = manualClock();
  const cache = new Cache({ clock, defaultTtl: 100, ...options });
  const runs = [];
  const loader = (keys, context) => {
    runs.push({ keys, context, ...deferred() });
    return runs.at(-1).promise;
  };
  return { cache, clock, loader, runs, asked: () => runs.map(({ keys }) => keys.join('')) };
}

const upper = (keys) => keys.map((key) => [key, key.toUpperCase()]);
const valuesOf = async (call) => [...(await call).values()];
const statsOf = (cache, ...names) => names.map((name) => cache.getStats()[name]);

test('the loader gets each missing key once; omitted or extra keys are not stored', async () => {
  const { cache: root, loader, runs, asked } = setUp();
  const cache = root.namespace('n');
  await cache.set('b', null);
  const call = cache.getOrSetMany(['c', 'b', 'a', 'c', 'constructor'].values(), loader);
  await turn();
  assert.deepEqual(asked(), ['caconstructor']);
  runs[0].keys.length = 0;
  runs[0].resolve({ a: 'A', b: 'added', c: 'C', d: 'added' });
  assert.deepEqual([...(await call)].flat(), [
    'c',
    'C',
    'b',
    null,
    'a',
    'A',
    'constructor',
    undefined,
  ]);
  assert.deepEqual(Object.fromEntries(await cache.items()), { a: 'A', b: null, c: 'C' });
  assert.deepEqual(statsOf(cache, 'hits', 'misses', 'loads'), [1, 3, 1]);
  assert.deepEqual(await valuesOf(cache.getOrSetMany(['a', 'b'], assert.fail)), ['A', null]);
  assert.deepEqual(await cache.getOrSetMany([], assert.fail), new Map());
});

test('batches and single loads join one another, and each caller gets a copy', async () => {
  const { cache, loader, runs, asked } = setUp({ clone: true });
  await cache.set('h', []);
  const calls = [
    cache.getOrSet('a', () => ['single']),
    valuesOf(cache.getOrSetMany(['a', 'b', 'c', 'h'], loader)),
    valuesOf(cache.getOrSetMany(['d', 'c'], loader)),
    cache.getOrSet('c', assert.fail),
  ];
  await turn();
  assert.deepEqual(asked(), ['bc', 'd']);
  for (const { keys, resolve } of runs) resolve(new Map(keys.map((key) => [key, [key]])));
  const [, first, second, last] = await Promise.all(calls);
  assert.deepEqual([first, second, last].flat(2), ['single', 'b', 'c', 'd', 'c', 'c']);
  assert.equal(new Set([first[2], second[1], last]).size, 3);
  assert.deepEqual(statsOf(cache, 'loads', 'coalesced'), [3, 3]);
});

test('a key that is changed during the load is not stored, and the others are', async () => {
  const { cache, loader, runs } = setUp();
  const keys = ['set', 'deleted', 'tagged', 'skipped', 'committed', 'kept'];
  const call = cache.getOrSetMany(keys, loader);
  await turn();
  runs[0].context.of('tagged').setOptions({ tags: ['t'] });
  const { skip } = runs[0].context.of('skipped');
  skip();
  assert.throws(() => runs[0].context.of('other'), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
  await Promise.all([cache.set('set', 1), cache.delete('deleted'), cache.invalidateTags('t')]);
  await cache.transaction((tx) => tx.set('committed', 2));
  runs[0].resolve(upper(keys));
  assert.deepEqual([...(await call)], upper(keys));
  assert.deepEqual(Object.fromEntries(await cache.items()), { set: 1, committed: 2, kept: 'KEPT' });
});

test('stale keys are served at once and refreshed by one call', async () => {
  const { cache, clock, loader, runs, asked } = setUp({ staleWhileRevalidate: '1h' });
  await cache.setMany({ a: 1, b: 2 });
  clock.advance(100);
  assert.deepEqual(await valuesOf(cache.getOrSetMany(['a', 'b'], loader)), [1, 2]);
  await turn();
  assert.equal(runs[0].context.of('b').stale.value, 2);
  runs[0].resolve({ a: 3, b: 4 });
  await turn();
  clock.advance(100);
  const call = cache.getOrSetMany(['a', 'c'], loader);
  await turn();
  runs[1].resolve({ a: 5, c: 6 });
  assert.deepEqual(
    [await valuesOf(call), asked()],
    [
      [3, 6],
      ['ab', 'ac'],
    ],
  );
});

test('an error of the loader rejects, unless each key has a stale value', async () => {
  const { cache, clock } = setUp({ staleIfError: '1h' });
  const error = new Error('down');
  const fail = () => {
    throw error;
  };
  await cache.setMany({ a: 1, b: 2 });
  clock.advance(100);
  assert.deepEqual(await valuesOf(cache.getOrSetMany(['a', 'b'], fail)), [1, 2]);
  await assert.rejects(cache.getOrSetMany(['a', 'c'], fail), error);
  assert.deepEqual(statsOf(cache, 'loads', 'loadErrors'), [2, 2]);
  assert.deepEqual(await valuesOf(cache.getOrSetMany(['a', 'c'], upper)), ['A', 'C']);
});

test('a loader that returns no values by key stores nothing', async () => {
  const { cache } = setUp();
  const wrong = { code: 'ERR_CACHE_INVALID_ARGUMENT', message: /loader/ };
  async function* stream() {
    yield ['a', 'A'];
  }
  const results = [undefined, 'A', ['A'], [['a', 'row', 3]], new Response('{}'), stream()];
  for (const loader of [undefined, ...results.map((result) => () => result)]) {
    await assert.rejects(cache.getOrSetMany(['a'], loader), wrong);
  }
  const numbered = () => new Map([[1, 'one']]).set('a', 'A');
  await assert.rejects(cache.getOrSetMany(['a', '1'], numbered), { code: 'ERR_CACHE_INVALID_KEY' });
  await assert.rejects(cache.getOrSetMany('a', upper), { code: wrong.code });
  assert.equal(cache.size, 0);
});

virtualTest('the signal of the loader aborts when nobody waits for any of its keys', async () => {
  const { cache, loader, runs } = setUp();
  const caller = new AbortController();
  const call = cache.getOrSetMany(['a', 'b', 'c'], loader, { signal: caller.signal });
  const joined = cache.getOrSet('b', assert.fail, { timeout: 50 });
  await elapse(10);
  const { signal } = runs[0].context;
  caller.abort('enough');
  await assert.rejects(call, (reason) => reason === 'enough');
  assert.equal(signal.aborted, false);
  await assert.rejects(joined, { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  assert.equal(signal.aborted, true);
  runs[0].resolve(upper(runs[0].keys));
  await turn();
  assert.equal(cache.size, 0);
});

test('the loader waits for the hooks, and also gets what postGet has refused', async () => {
  const gate = deferred();
  class Hooked extends TTLCache {
    preSet = (key, value) => (key === 's' ? gate.promise : `<${value}>`);
    postGet = (key, value) => (key === 'r' ? gate.promise.then(() => undefined) : value);
  }
  const { cache, loader, runs, asked } = setUp({}, Hooked);
  await cache.set('r', 'refused');
  void cache.set('s', 'slow');
  const call = cache.getOrSetMany(['r', 's', 'm'], loader);
  await turn();
  gate.resolve('late');
  await turn();
  assert.deepEqual(asked(), ['rm']);
  runs[0].resolve(upper(runs[0].keys));
  assert.deepEqual([await valuesOf(call), await cache.get('m')], [['R', 'late', 'M'], '<M>']);
});

test('a hook of one key may wait for another key of the batch', async () => {
  class Linked extends TTLCache {
    async postGet(key, value) {
      if (key !== 'user') return value;
      await this.getOrSet('team', assert.fail);
      return undefined;
    }
  }
  const { cache } = setUp({}, Linked);
  await cache.set('user', 'refused');
  const asked = [];
  const loader = (keys) => (asked.push(keys.join()), upper(keys));
  const values = await valuesOf(cache.getOrSetMany(['team', 'more', 'user'], loader));
  assert.deepEqual(values, ['TEAM', 'MORE', 'USER']);
  assert.deepEqual([asked, cache.getStats().loads], [['team,more', 'user'], 2]);
});

test('restored entries are hits, and a close does not take the result from the caller', async () => {
  let stored;
  const store = { read: async () => stored, write: async (bytes) => void (stored = bytes) };
  const before = new TTLCache({ persist: persistIn(store) });
  await before.set('b', 'restored');
  await before.close();
  const cache = new TTLCache({ persist: persistIn(store) });
  const loader = (keys) => cache.close().then(() => keys.map((key) => [key, keys.join()]));
  const values = await valuesOf(cache.getOrSetMany(['a', 'b', 'c'], loader));
  assert.deepEqual(values, ['a,c', 'restored', 'a,c']);
});

test('all values are returned even if the cache holds fewer', async () => {
  const { cache } = setUp({ maxSize: 10 });
  const keys = Array.from({ length: 5_000 }, (_, at) => `k${at}`);
  assert.deepEqual([...(await cache.getOrSetMany(keys, upper))], upper(keys));
  assert.deepEqual(statsOf(cache, 'loads', 'items'), [1, 10]);
});

test('a call has one timer and one Promise for waitUntil, for any number of keys', async (t) => {
  const waitUntil = t.mock.fn();
  const { cache, clock } = setUp({ staleWhileRevalidate: '1h', cleanupInterval: false, waitUntil });
  const timers = t.mock.method(globalThis, 'setTimeout');
  await cache.getOrSetMany(['a', 'b', 'c'], upper, { timeout: '1h' });
  assert.equal(timers.mock.callCount(), 1);
  clock.advance(100);
  await cache.getOrSetMany(['a', 'b', 'c'], () => ({ c: 3, a: 1 }));
  assert.equal(waitUntil.mock.callCount(), 1);
  await waitUntil.mock.calls[0].arguments[0];
  assert.deepEqual(Object.fromEntries(await cache.items()), { a: 1, c: 3 });
});

test('a batch in the background has one timer and one Promise for waitUntil', async (t) => {
  const waitUntil = t.mock.fn();
  const { cache, clock } = setUp({ staleWhileRevalidate: '1h', cleanupInterval: false, waitUntil });
  await cache.getOrSetMany(['a', 'b', 'c'], upper);
  clock.advance(100);
  const [set, clear] = ['setTimeout', 'clearTimeout'].map((name) =>
    t.mock.method(globalThis, name),
  );
  const slow = deferred();
  await cache.getOrSetMany(['a', 'b', 'c'], () => ({ a: 1, b: slow.promise }), { timeout: '1h' });
  await turn();
  const counts = () => [set, waitUntil, clear].map(({ mock }) => mock.callCount());
  assert.deepEqual(counts(), [1, 1, 0]);
  slow.resolve(2);
  await waitUntil.mock.calls[0].arguments[0];
  assert.deepEqual([counts(), await cache.get('b')], [[1, 1, 1], 2]);
});

test('preSet of one key may wait for a later key of the batch', async () => {
  class Linked extends TTLCache {
    async preSet(key, value) {
      return key === 'user' ? `${value} of ${await this.getOrSet('team', assert.fail)}` : value;
    }
  }
  const { cache } = setUp({}, Linked);
  await cache.getOrSetMany(['user', 'team'], upper);
  assert.equal(await cache.get('user'), 'USER of TEAM');
});

test('getOrSetMany: the TTLs begin after a loader that blocks', async () => {
  const cache = new TTLCache({ defaultTtl: '1h' });
  await cache.start();
  // After so many keys, calls share one reading of the clock.
  for (const length of [40, 50, 100]) {
    const keys = Array.from({ length }, (_, at) => `${length}:${at}`);
    let loadedAt;
    await cache.getOrSetMany(keys, () => {
      loadedAt = Date.now() + 3;
      while (Date.now() < loadedAt);
      return keys.map((key) => [key, 1]);
    });
    const early = keys.filter((key) => cache.sync.getEntry(key).createdAt < loadedAt);
    assert.deepEqual(early, []);
  }
});
