/** Programs that derive types from the methods, pass them on, replace them or mock them. */
import assert from 'node:assert/strict';

import { TTLCache, type Duration, type Loader, type LoadOptions, type SetOptions } from 'tidecache';

const cache = new TTLCache<number>();
const seen: (Duration | Date | SetOptions | undefined)[] = [];

// Merging the overloads of `delete` would break the `map` call below, and reordering them would
// break `Parameters`.
await cache.set('a', 1);
assert.deepEqual(await Promise.all(['a', 'b'].map(cache.delete.bind(cache))), [true, false]);
const ofDelete: Parameters<TTLCache['delete']> = ['a'];
assert.equal(await cache.delete(...ofDelete), false);

function ttlIn(how: Parameters<TTLCache['set']>[2]): Duration | undefined {
  if (how instanceof Date) return how.getTime();
  return typeof how === 'object' ? how.ttl : how;
}
assert.deepEqual([ttlIn({ ttl: '1m' }), ttlIn(7)], ['1m', 7]);

// Inference removes `Date` from a union only if that has `Date` itself.
function optionsIn<O extends object>(how: Duration | Date | O | undefined): O | undefined {
  return typeof how === 'object' && !(how instanceof Date) ? how : undefined;
}
const tagsIn = (how: Parameters<TTLCache['set']>[2]) => optionsIn(how)?.tags;
assert.deepEqual([tagsIn('1m'), tagsIn({ tags: ['a'] })], [undefined, ['a']]);

class Logged extends TTLCache<number> {
  override set(key: string, value: number, how?: Duration | SetOptions): Promise<boolean> {
    seen.push(how);
    return super.set(key, value, how);
  }

  override getOrSet(key: string, loader: Loader<number>, options?: LoadOptions<number>) {
    return super.getOrSet(key, loader, options);
  }
}
assert.equal(await new Logged().set('a', 1, '1m'), true);

// The parameters of a mock and of a spy get their types from all overloads together.
const mock: Pick<TTLCache<number>, 'set'> = {
  set: async (_key, _value, how) => seen.push(how) > 0,
};
await mock.set('a', 1, 7);

const { set } = cache;
cache.set = (key, value, how) => {
  how ??= { ttl: '1h' };
  seen.push(how);
  return set.call(cache, key, value, how);
};
assert.equal(await cache.set('a', 1), true);
assert.deepEqual(seen, ['1m', 7, { ttl: '1h' }]);

// A method of a union can be called only if at most one of its members has overloads for it.
const caches = { users: new TTLCache<{ name: string }>(), posts: new TTLCache<{ text: string }>() };
const store = (name: 'users' | 'posts', json: string) => caches[name].set('a', JSON.parse(json));
assert.equal(await store('users', '{ "name": "Ada" }'), true);
