/** Methods and wrapped functions as callbacks of `map` or `forEach`, which pass extra arguments. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Cluster } from '../../../lib/cluster/in-process.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { virtualTest } from '../../../lib/time/virtual-time.mjs';

const { cached, TTLCache, withCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { LRUCache } = await load('tidecache/lru');

const KEYS = ['ada', 'alan', 'grace'];

class Hooked extends TTLCache {
  async postGet(_, value) {
    return value;
  }
}

/** The objects that have the methods of a cache. Each will hold only the key `ada`. */
const CACHES = {
  'a cache': new TTLCache(),
  'a cache of bytes': new TTLCache({ storage: bytes() }),
  'a class with hooks': new Hooked(),
  'a namespace': new TTLCache().namespace('part'),
  'a transaction': new TTLCache().transaction(),
  'an LRUCache': new LRUCache({ max: 10 }),
  'a synchronous cache': new TTLCache().sync,
};

for (const [name, cache] of Object.entries(CACHES)) {
  test(`a miss is a miss in keys.map(cache.get, cache): ${name}`, async () => {
    await cache.set('ada', 'Ada');
    const expected = ['Ada', undefined, undefined];
    assert.deepEqual(await Promise.all(KEYS.map(cache.get, cache)), expected);
    assert.deepEqual(await Promise.all(KEYS.flatMap(cache.get, cache)), expected);
    assert.deepEqual(await Promise.all(KEYS.map(cache.has, cache)), [true, false, false]);
    KEYS.forEach(cache.delete, cache);
    assert.equal(await cache.has('ada'), false);
  });
}

virtualTest('keys.map of the methods of a distributed cache', async () => {
  const cluster = new Cluster();
  try {
    await cluster.warm();
    const cache = cluster.client();
    await cache.set('ada', 'Ada', '1m');
    const each = (method) => Promise.all(KEYS.map(method, cache));
    assert.deepEqual(await each(cache.get), ['Ada', undefined, undefined]);
    assert.deepEqual(await each(cache.has), [true, false, false]);
    assert.deepEqual(await each(cache.touch), [true, false, false]);
    const [entry, ...missing] = await each(cache.getEntry);
    assert.ok(entry.expiresAt > Date.now() + 50_000);
    assert.deepEqual(missing, [undefined, undefined]);
    assert.deepEqual(await each(cache.delete), [true, false, false]);
    assert.deepEqual(await Promise.all(KEYS.map((key, at) => cache.get(key, at))), [0, 1, 2]);
  } finally {
    await cluster.close();
  }
});

test('an explicit default value is used, whatever it is', async () => {
  const cache = new TTLCache();
  for (const value of [0, 1, null, [], new Map(), 'a', Symbol('a')]) {
    assert.equal(await cache.get('a', value), value);
  }
  assert.deepEqual(await Promise.all(KEYS.map((key, at) => cache.get(key, at))), [0, 1, 2]);
});

test('keys.map(cache.touch, cache) gives each entry the default TTL', async () => {
  const cache = new TTLCache({ defaultTtl: '1h' });
  await cache.setMany(
    KEYS.map((key) => [key, 1]),
    '1m',
  );
  assert.deepEqual(await Promise.all(KEYS.map(cache.touch, cache)), [true, true, true]);
  for (const key of KEYS) {
    assert.ok((await cache.getEntry(key)).expiresAt > Date.now() + 3_000_000);
  }
});

test('batches.map(cache.getMany, cache) answers misses with undefined', async () => {
  const cache = new TTLCache();
  const found = await Promise.all([['ada'], ['alan']].map(cache.getMany, cache));
  assert.deepEqual(found, [new Map([['ada', undefined]]), new Map([['alan', undefined]])]);
});

/** The two ways to cache a function: `withCache` and the decorator. */
const WRAPS = {
  withCache,
  cached: (cache, fn, options) => cached(cache, options)(fn, { kind: 'method', name: 'user' }),
};

/** Iteration methods that pass more than the value to their callback. */
const WALKS = {
  map: (ids, user) => ids.map(user),
  forEach: (ids, user) => {
    const calls = [];
    ids.forEach((...words) => calls.push(user(...words)));
    return calls;
  },
  flatMap: (ids, user) => ids.flatMap(user),
  filter: (ids, user) => void ids.filter(user),
  find: (ids, user) => void ids.findLast((...words) => void user(...words)),
  'forEach of a Set': (ids, user) => new Set(ids).forEach(user),
  'forEach of a Map': (ids, user) => new Map(ids.map((id) => [`${id}`, id])).forEach(user),
  'map of a typed array': (ids, user) => void new Uint8Array(ids).forEach(user),
};

for (const [name, wrap] of Object.entries(WRAPS)) {
  for (const [walk, through] of Object.entries(WALKS)) {
    test(`a function of ${name} ignores the extra arguments of ${walk}`, async () => {
      const cache = new TTLCache();
      const runs = [];
      const user = wrap(cache, async (id) => {
        runs.push(id);
        return id * 10;
      });
      await Promise.all(through([7, 8], user) ?? []);
      assert.deepEqual([await user(7), await user(8)], [70, 80]);
      assert.deepEqual(runs.sort(), [7, 8]);
    });
  }
}

test('invalidate ignores the extra arguments of map', async () => {
  let runs = 0;
  const user = withCache(new TTLCache(), async (id) => [id, ++runs]);
  await Promise.all([7, 8].map(user));
  assert.deepEqual(await Promise.all([7, 8].map(user.invalidate)), [true, true]);
  assert.deepEqual(await Promise.all([7, 8].map(user)), [
    [7, 3],
    [8, 4],
  ]);
});

test('a function that declares the extra parameters of map gets them', async () => {
  const cache = new TTLCache();
  const pair = withCache(cache, async (id, at) => [id, at]);
  assert.deepEqual(await Promise.all([7, 8].map(pair)), [
    [7, 0],
    [8, 1],
  ]);
  const last = withCache(cache, async (id, at, ids) => at === ids.length - 1);
  assert.deepEqual(await Promise.all([7, 8].map(last)), [false, true]);
  const named = withCache(cache, async (...args) => args.length, {
    key: (id, at) => `${id} ${at}`,
  });
  // With a custom `key`, the function gets all arguments, because they may matter to it.
  assert.deepEqual(await Promise.all([7, 8].map(named)), [3, 3]);
  const three = withCache(cache, async (...args) => args.length);
  assert.deepEqual([await three(7, 0, [8]), await three(7, 'a', { a: 7 })], [3, 3]);
});

/** Uses of `Array.from`, which adds only an index. That is indistinguishable from an argument. */
const COUNTS = {
  'cache.get': async ({ TTLCache: Cache }) => {
    const cache = new Cache();
    await cache.set('ada', 'Ada');
    return [Array.from(KEYS, cache.get, cache), ['Ada', 1, 2]];
  },
  'a wrapped function': async (entry) => {
    const user = entry.withCache(new entry.TTLCache(), async (id, unit = 'C') => `${id} ${unit}`);
    return [Array.from([7, 8], user), ['7 0', '8 1']];
  },
  'cache.increment': async ({ TTLCache: Cache }) => {
    const counts = new Cache();
    return [Array.from(['a', 'b', 'b'], counts.increment, counts), [0, 1, 3]];
  },
};

for (const [name, work] of Object.entries(COUNTS)) {
  test(`an index that Array.from adds counts, with one warning: ${name}`, async () => {
    const warnings = [];
    const { warn } = console;
    console.warn = (message) => warnings.push(message);
    try {
      const entry = await loadFresh();
      for (let round = 0; round < 2; round++) {
        const [calls, expected] = await work(entry);
        assert.deepEqual(await Promise.all(calls), expected);
      }
    } finally {
      console.warn = warn;
    }
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /write \(key\) => f\(key\)/);
  });
}

test('an index that is passed on purpose causes no warning', async () => {
  const warnings = [];
  const { warn } = console;
  console.warn = (message) => warnings.push(message);
  try {
    const entry = await loadFresh();
    const cache = new entry.TTLCache();
    const page = entry.withCache(cache, async (name, at = 0) => `${name} ${at}`);
    await Promise.all(KEYS.map((key, at) => cache.get(key, at)));
    await Promise.all(Array.from(KEYS, (key, at) => page(key, at)));
    for (let at = 0; at < 200; at++) await cache.get(`k${at}`, at);
  } finally {
    console.warn = warn;
  }
  assert.deepEqual(warnings, []);
});
