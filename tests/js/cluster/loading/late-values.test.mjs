/** `continueAfterTimeout` in both classes, and the warning for a late value without it. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { collectGarbage } from '../../../lib/garbage.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred } from '../../../lib/tools.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';
import { testOn } from '../../lib/storages.mjs';
import { slow } from '../../lib/two-clients.mjs';

const { TTLCache, withCache } = await load();

const test = testOn('memory', 'engine', 'nodes');
const HOW = { timeout: 100, continueAfterTimeout: true };
const TIMEOUT = { code: 'ERR_CACHE_LOAD_TIMEOUT' };

const CALLS = {
  getOrSet: (cache, loader) => cache.getOrSet('k', loader, HOW),
  "a namespace with 'load'": (cache, loader) =>
    cache.namespace('n', { whenUnavailable: 'load' }).getOrSet('k', loader, HOW),
  withCache: (cache, loader) => withCache(cache, loader, { ...HOW, key: () => 'k' })(),
  getOrSetMany: async (cache, loader) => {
    const loadAll = async () => ({ i: 1, j: 2, k: await loader() });
    return (await cache.getOrSetMany(['i', 'j', 'k'], loadAll, HOW)).get('k');
  },
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name}: each caller times out, and one load stores its value`, async (given) => {
    const { a, b, logged } = given;
    const loader = slow(3000, 'late');
    for (const cache of [a, b, a, b]) {
      assert.equal(await timeOf(() => assert.rejects(call(cache, loader), TIMEOUT)), 100);
      await elapse(700);
    }
    assert.equal(await call(b, loader), 'late');
    assert.deepEqual([loader.runs, a.getStats().loadErrors, logged], [1, 0, []]);
  });
}

test('a load is stored although all its callers abort before their timeout', async ({ a, b }) => {
  const [one, many] = [slow(500, 'late'), slow(500, { i: 1, j: 2 })];
  for (const cache of [a, b, a]) {
    const how = () => ({ ...HOW, signal: AbortSignal.timeout(50) });
    await assert.rejects(cache.getOrSet('k', one, how()), { name: 'TimeoutError' });
    await assert.rejects(cache.getOrSetMany(['i', 'j'], many, how()), { name: 'TimeoutError' });
  }
  await elapse(300);
  assert.deepEqual([await b.get('k'), await b.get('j'), one.runs, many.runs], ['late', 2, 1, 1]);
});

test('a continued load is not stored after a change of its key', async ({ a, b }) => {
  for (const [change, left] of [
    [() => b.delete('k'), undefined],
    [() => b.invalidateTags('t'), undefined],
    [() => b.set('k', 'newer'), 'newer'],
  ]) {
    await assert.rejects(a.getOrSet('k', slow(200, 'late'), { ...HOW, tags: ['t'] }), TIMEOUT);
    await change();
    await elapse(200);
    assert.equal(await a.get('k'), left);
  }
});

test('a continued load is joined for a minute, and stored even later', async ({ a }) => {
  const loader = slow(62_000, 'late');
  for (const [ms, runs] of [
    [59_000, 1],
    [1000, 1],
    [2000, 2],
  ]) {
    await assert.rejects(a.getOrSet('k', loader, HOW), TIMEOUT);
    assert.equal(loader.runs, runs);
    await elapse(ms);
  }
  assert.equal(await a.get('k'), 'late');
});

testOn('engine')('a lost query fails its key for maxLoadTime', async ({ open }) => {
  const [a, b] = [open({ maxLoadTime: '5s' }), open({ maxLoadTime: '5s' })];
  for (const [key, next] of Object.entries({ a, b })) {
    await assert.rejects(
      a.getOrSet(key, () => deferred().promise, HOW),
      TIMEOUT,
    );
    await elapse(4000);
    await assert.rejects(
      next.getOrSet(key, () => 'new', HOW),
      TIMEOUT,
    );
    await elapse(1100);
    assert.deepEqual(
      [await next.getOrSet(key, () => 'new', HOW), await a.get(key)],
      ['new', 'new'],
    );
  }
});

for (const [name, how] of Object.entries({
  staleWhileRevalidate: { staleWhileRevalidate: '1m' },
  staleIfError: { staleIfError: '1m' },
  softTimeout: { staleIfError: '1m', softTimeout: 10 },
})) {
  test(`${name} serves the old value while one refresh continues`, async ({ a, b }) => {
    await a.getOrSet('k', () => 'old', how);
    await a.expire('k');
    const loader = slow(900, 'late');
    for (const cache of [a, b, a]) {
      assert.equal(await cache.getOrSet('k', loader, { ...HOW, ...how }), 'old');
      await elapse(280);
    }
    await elapse(100);
    assert.deepEqual([await b.get('k'), loader.runs], ['late', 1]);
  });
}

test('a continued load is passed to waitUntil once, and its error reported once', async (given) => {
  const background = [];
  const cache = given.open({ waitUntil: (work) => background.push(work) });
  const [failure, causes] = [new Error('down'), []];
  cache.on('error', ({ error }) => causes.push(error.cause));
  for (let calls = 0; calls < 3; calls++) {
    await assert.rejects(cache.getOrSet('k', slow(500, failure), HOW), TIMEOUT);
  }
  await Promise.all(background);
  assert.deepEqual([background.length, causes, cache.getStats().loadErrors], [1, [failure], 1]);
  assert.equal(await cache.getOrSet('k', () => 'next', HOW), 'next');
});

test('close aborts a continued load, and the signal of a caller does not', async (given) => {
  const reasons = [];
  const loader = ({ signal }) =>
    new Promise((_, reject) => {
      signal.addEventListener('abort', () => {
        reasons.push(signal.reason.name);
        reject(signal.reason);
      });
    });
  const call = (ms) => given.a.getOrSet('k', loader, { ...HOW, signal: AbortSignal.timeout(ms) });
  await assert.rejects(call(50), { name: 'TimeoutError' });
  await assert.rejects(call(120), TIMEOUT);
  await assert.rejects(call(50), { name: 'TimeoutError' });
  assert.deepEqual(reasons, []);
  await given.a.close();
  await elapse(1);
  assert.deepEqual([reasons, given.logged], [['CacheError'], []]);
});

test('callers that have left a continued load do not stay in memory', async ({ a }) => {
  const [query, errors] = [deferred(), []];
  const giveUp = () => a.getOrSet('k', () => query.promise, HOW).catch((it) => new WeakRef(it));
  while (errors.length < 10) errors.push(await giveUp());
  await elapse(1);
  collectGarbage();
  assert.ok(errors.filter((error) => error.deref()).length <= 2);
  query.resolve();
});

test('continueAfterTimeout must be a boolean, also on a hit', async ({ a }) => {
  await a.set('k', 1);
  await assert.rejects(
    a.getOrSet('k', () => 2, { continueAfterTimeout: '1m' }),
    { name: 'TypeError', message: /pass true or false/ },
  );
});

virtualTest('cacheErrors does not keep the timeout of a continued load', async () => {
  const cache = new TTLCache();
  const call = () => cache.getOrSet('k', slow(150, 'late'), { ...HOW, cacheErrors: '1m' });
  await assert.rejects(call(), TIMEOUT);
  assert.equal(await call(), 'late');
});

const NEW_COPIES = {
  TTLCache: async () => new (await loadFresh()).TTLCache(),
  DistributedCache: async () =>
    new (await loadFresh('cluster.js')).DistributedCache({ engine: new MapStorage().engine() }),
};

virtualTest('a shared load warns of late values if replaced, not if deleted', async (t) => {
  const cache = await NEW_COPIES.DistributedCache();
  const { mock } = t.mock.method(console, 'warn', () => {});
  const call = (ms, loader) =>
    elapse(ms).then(() => cache.getOrSet('k', loader, { tags: ['t'], timeout: 100 }));
  const deleted = () => [call(1, slow(50, 1)), call(10, assert.fail), elapse(20).then(remove)];
  const replaced = () => [call(1, slow(150, 1)), call(90, assert.fail), call(120, () => 2)];
  const remove = () => cache.delete('k');
  for (const [warnings, calls] of [deleted, replaced].entries()) {
    for (let count = 0; count < 10; count++) await Promise.allSettled(calls()).then(remove);
    assert.equal(mock.callCount(), warnings);
  }
});

for (const [name, open] of Object.entries(NEW_COPIES)) {
  for (const tags of [[], ['t']]) {
    virtualTest(`${name} warns at the tenth late value, with ${tags.length} tags`, async (t) => {
      const cache = await open();
      const { mock } = t.mock.method(console, 'warn', () => {});
      const late = async (value, how) => {
        await assert.rejects(cache.getOrSet('s3cr3t', slow(150, value), { tags, ...how }));
        await elapse(200);
        await cache.delete('s3cr3t');
      };
      await late('value', HOW);
      await late('value', { timeout: 200, signal: AbortSignal.timeout(50) });
      await late(undefined, { timeout: 100 });
      await late(new Error('cancelled'), { timeout: 100 });
      const skipping = ({ skip }) => elapse(150).then(() => skip() ?? 'value');
      await assert.rejects(cache.getOrSet('s3cr3t', skipping, { tags, timeout: 100 }));
      await elapse(200);
      for (let count = 0; count < 9; count++) await late('value', { timeout: 100 });
      assert.equal(mock.callCount(), 0);
      await late('value', { timeout: 100 });
      assert.equal(mock.callCount(), 1);
      await late('value', { timeout: 100 });
      assert.equal(mock.callCount(), 1);
      assert.match(mock.calls[0].arguments[0], /cannot be cancelled, pass continueAfterTimeout/);
      assert.doesNotMatch(mock.calls[0].arguments[0], /s3cr3t/);
    });
  }
}
