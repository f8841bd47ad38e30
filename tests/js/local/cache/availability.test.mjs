/** A local cache accepts and ignores `whenUnavailable` and `consistency`. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';

const { TTLCache, withCache } = await load();

const BOTH = { whenUnavailable: 'load', consistency: 'one' };

/** Resolves with the results of all calls; `more` is empty, or has the options for each. */
async function resultsOf(root, ...more) {
  const cache = root.namespace('n', ...more);
  const options = { tags: ['t'], ...more[0] };
  const double = withCache(cache, (number) => 2 * number, ...more);
  return [
    await cache.set('a', 1, options),
    await cache.setMany({ b: 2, c: 3, d: 4 }, ...more),
    await cache.get('a', undefined, ...more),
    await cache.get('x', 'none', ...more),
    await cache.get('x', ...more),
    await cache.getOrThrow('a', ...more),
    await cache.getMany(['a', 'x'], ...more),
    await cache.getMany(['a', 'x'], 'none', ...more),
    await cache.has('a', ...more),
    (await cache.getEntry('a', ...more)).value,
    await cache.getOrSet('e', () => 5, options),
    await cache.getOrSetEntry('e', () => 6, ...more),
    await cache.getOrSetMany(['e', 'f'], () => ({ f: 7 }), ...more),
    await double(4),
    await cache.touch('a', '1m', ...more),
    await cache.expire('b', ...more),
    await cache.delete('c', ...more),
    await cache.deleteMany(['d', 'x'], ...more),
    await cache.invalidateTags('t', ...more),
    await cache.clear(...more),
    cache.size,
  ];
}

test('TTLCache ignores whenUnavailable and consistency, without a warning', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const expected = await resultsOf(new TTLCache());
  for (const options of [BOTH, { whenUnavailable: 'fail' }, { consistency: 'all' }]) {
    assert.deepEqual(await resultsOf(new TTLCache(), options), expected);
  }
  assert.deepEqual(warn.mock.calls, []);
});

test('get takes options in place of a default value only if they are clearly options', async () => {
  class Hooked extends TTLCache {
    postGet(key, value) {
      return value;
    }
  }
  for (const cache of [new TTLCache(), new Hooked()]) {
    assert.equal(await cache.get('k', { ...BOTH, timeout: 5 }), undefined);
    assert.equal(await cache.get('k', BOTH, {}), BOTH);
    assert.equal((await cache.getMany(['k'], BOTH, {})).get('k'), BOTH);
    for (const value of [{}, { timeout: 5 }, { consistency: 'firm' }, { ...BOTH, theme: 'dark' }]) {
      assert.equal(await cache.get('k', value), value);
    }
  }
});

test("a transaction's get does not return options as the value of a miss", async () => {
  await new TTLCache().transaction(async (tx) => {
    assert.equal(await tx.get('k', BOTH), undefined);
    assert.deepEqual(await tx.get('k', { timeout: 5 }), { timeout: 5 });
  });
});

test('an invalid whenUnavailable or consistency is still a TypeError', async () => {
  const cache = new TTLCache();
  for (const wrong of [{ whenUnavailable: 'lod' }, { consistency: 1 }]) {
    const error = { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT' };
    assert.throws(() => cache.namespace('n', wrong), error);
    await assert.rejects(cache.set('a', 1, wrong), error);
    await assert.rejects(cache.getOrSet('a', Date.now, wrong), error);
    await assert.rejects(cache.getEntry('a', wrong), error);
  }
});

test('other default values of getMany stay default values', async () => {
  const cache = new TTLCache();
  for (const fallback of [{ consistency: 'thick' }, { host: 'db', consistency: 'quorum' }]) {
    assert.equal((await cache.getMany(['x'], fallback)).get('x'), fallback);
  }
  assert.equal((await cache.getMany(['x'], BOTH, {})).get('x'), BOTH);
});
