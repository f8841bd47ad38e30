/** Functions and methods on a cache that another bundle has created, as in Next.js. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../../lib/package.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';

const { TTLCache, withCache } = await load();
const other = await loadFresh();

const CACHES = {
  'a cache': () => new TTLCache(),
  'a namespace': () => new TTLCache().namespace('users'),
};
const NEEDS_KEY = {
  name: 'TypeError',
  code: 'ERR_CACHE_INVALID_ARGUMENT',
  message: /copies of tidecache.+globalThis.+pass the option key, or keyPrefix/,
};

for (const [name, make] of Object.entries(CACHES)) {
  test(`withCache: with a keyPrefix, two copies share the results in ${name}`, async () => {
    const cache = make();
    let runs = 0;
    const wrap = (copy) => copy(cache, async (id) => `${id}:${++runs}`, { keyPrefix: 'user' });
    const [here, there] = [withCache, other.withCache].map(wrap);
    assert.deepEqual(await Promise.all([there(7), here(7)]), ['7:1', '7:1']);
    assert.equal(await there.invalidate(7), true);
    assert.equal(await here(7), '7:2');
    assert.equal(await here.invalidate(7), true);
    assert.equal(await there(7), '7:3');
  });

  test(`withCache: a delete in ${name} reaches the prefixed key of another copy`, async () => {
    const cache = make();
    let runs = 0;
    const user = other.withCache(cache, () => ++runs, { keyPrefix: 'user:', key: String });
    assert.deepEqual([await user(7), await user(7)], [1, 1]);
    await cache.delete('7');
    assert.equal(await user(7), 2);
  });

  // Each copy numbers its functions from one, so two functions would share their results.
  test(`withCache and cached: default keys throw for ${name} of another copy`, () => {
    const find = async () => 1;
    assert.throws(() => other.withCache(make(), find), NEEDS_KEY);
    assert.throws(
      () => other.cached(make(), { keyPrefix: 'user' })(find, { name: 'find' }),
      NEEDS_KEY,
    );
  });
}

test('cached: a method with a key uses the cache of another copy', async () => {
  const cache = new TTLCache();
  const decorate = other.cached(cache, { key: (id) => `user:${id}` });
  const find = decorate(async (id) => `row ${id}`, { name: 'find' });
  assert.equal(await find.call({}, 7), 'row 7');
  assert.equal(await cache.get('user:7'), 'row 7');
});

test('withCache: a result that another copy has invalidated while loading is not stored', async () => {
  const cache = new TTLCache();
  const row = deferred();
  const here = withCache(cache, () => row.promise, { keyPrefix: 'user' });
  const there = other.withCache(cache, () => 'new', { keyPrefix: 'user' });
  const early = here(7);
  await cache.has('any');
  await turn();
  await there.invalidate(7);
  row.resolve('old');
  assert.deepEqual([await early, await there(7)], ['old', 'new']);
});

test('withCache: the options are checked at once for a cache of another copy', () => {
  const options = { keyPrefix: 'user', ttl: 'soon' };
  assert.throws(() => other.withCache(new TTLCache(), () => 1, options), {
    code: 'ERR_CACHE_INVALID_ARGUMENT',
    message: /ttl/,
  });
});
