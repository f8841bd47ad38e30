/** Edge cases of `withCache`: which arguments a function gets, and which instance owns a result. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';

const { TTLCache, withCache } = await load();

test('a function with default or rest parameters gets all arguments', async () => {
  const cache = new TTLCache();
  const list = ['x', 'y'];
  const page = withCache(cache, async (id, at = 0, all = []) => `${id} ${at + 1}/${all.length}`);
  assert.deepEqual(await Promise.all(list.map((id, at) => page(id, at, list))), ['x 1/2', 'y 2/2']);
  const traced =
    (f) =>
    (...all) =>
      f(...all);
  const row = withCache(
    cache,
    traced(async (key, at) => `${at}:${key}`),
  );
  assert.deepEqual(await Promise.all(list.map(row)), ['0:x', '1:y']);
});

test('instances have separate results with nested or late-assigned withCache', async () => {
  const price = async function () {
    return this.price;
  };
  class Tea {
    constructor(price) {
      this.price = price;
    }
  }
  Tea.prototype.inside = withCache(new TTLCache(), withCache(new TTLCache(), price));
  const late = withCache(new TTLCache(), price);
  await late.call(new Tea(0));
  Tea.prototype.late = late;
  for (const name of ['inside', 'late']) {
    assert.deepEqual([await new Tea(1)[name](), await new Tea(2)[name]()], [1, 2], name);
  }
});

test('invalidate of a method does not affect another namespace', async () => {
  const cache = new TTLCache();
  const calls = { a: 0, b: 0 };
  const [A, B] = ['a', 'b'].map((name) => {
    class Part {}
    const count = async function () {
      return this && ++calls[name];
    };
    Part.prototype.count = withCache(cache.namespace(name), count, { keyPrefix: 'count' });
    return Part;
  });
  const [a, b] = [new A(), new B()];
  assert.deepEqual([await a.count(), await b.count()], [1, 1]);
  assert.equal(await A.prototype.count.invalidate(), true);
  assert.deepEqual([await a.count(), await b.count()], [2, 1]);
});

test('ifAbsent of a namespace does not apply to increment, update or getOrSet', async () => {
  const part = new TTLCache().namespace('part', { ifAbsent: true });
  assert.deepEqual([await part.set('a', 1), await part.set('a', 2)], [true, false]);
  assert.equal(await part.increment('a'), 2);
  assert.equal(await part.update('a', (old) => old + 1), 3);
  assert.equal(await part.getOrSet('a', () => 9, { fresh: true }), 9);
  assert.equal(await part.get('a'), 9);
});
