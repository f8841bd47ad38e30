/** Loading: `getOrSet`, wrapped functions and the decorator, with every option. */
import assert from 'node:assert/strict';

import { cached, CacheLoadError, TTLCache, withCache } from 'tidecache';
import type { Loader, LoaderContext, LoadOptions, Status, WrapOptions, Wrapped } from 'tidecache';

const clock = { time: 0, now: () => clock.time };
const cache = new TTLCache<string>({ clock, defaultTtl: '10s' });
const never = () => new Promise<never>(() => undefined);
const fail = () => Promise.reject(new Error('down'));

// A loader and its context
const contexts: LoaderContext<string>[] = [];
const load: Loader<string> = async (context) => {
  contexts.push(context);
  context.setOptions({ ttl: '5s', tags: ['loaded'] });
  return `value ${contexts.length}`;
};
assert.deepEqual(await Promise.all([cache.getOrSet('a', load), cache.getOrSet('a', load)]), [
  'value 1',
  'value 1',
]);
const [context] = contexts as [LoaderContext<string>];
assert.deepEqual([context.key, context.stale, context.background], ['a', undefined, false]);
assert.equal(context.signal.aborted, false);
assert.deepEqual((await cache.getEntry('a'))?.tags, ['loaded']);

// The status of a result
const options: LoadOptions<string> = { staleWhileRevalidate: '10s', staleIfError: '1h', ttl: '1s' };
const statusOf = async (
  loader: Loader<string>,
  more: LoadOptions<string> = {},
): Promise<Status> => {
  const { status, value } = await cache.getOrSetEntry('b', loader, { ...options, ...more });
  assert.equal(typeof value, 'string');
  return status;
};
assert.equal(await statusOf(() => 'b'), 'miss');
assert.equal(await statusOf(() => 'b'), 'hit');
assert.equal(await statusOf(() => 'b', { fresh: true }), 'bypass');
clock.time += 1_000;
assert.equal(await cache.expire('b'), false);
assert.equal(await statusOf(() => 'new'), 'stale');
await new Promise(setImmediate);
assert.equal(await cache.get('b'), 'new');
assert.equal(await cache.expire('b'), true);
clock.time += 10_000;
assert.equal(await statusOf(fail), 'stale');
assert.equal(await statusOf(() => 'newer'), 'refreshed');

// Timeouts and aborts
await assert.rejects(cache.getOrSet('c', never, { timeout: 1 }), (error) => {
  return error instanceof CacheLoadError && error.code === 'ERR_CACHE_LOAD_TIMEOUT';
});
const given = new AbortController();
const waiting = cache.getOrSet('d', never, { signal: given.signal });
given.abort(new Error('enough'));
await assert.rejects(waiting, { message: 'enough' });
clock.time += 1_000;
assert.equal(await cache.getOrSet('b', never, { softTimeout: 1 }), 'newer');

// Which results are cached
await cache.getOrSet('e', () => 'no', { shouldCache: (value) => value !== 'no' });
await cache.getOrSet('e', ({ skip }) => {
  skip();
  return 'skipped';
});
assert.equal(await cache.has('e'), false);
let calls = 0;
const failing = () => {
  calls += 1;
  return fail();
};
await assert.rejects(cache.getOrSet('f', failing, { cacheErrors: '1s' }), { message: 'down' });
await assert.rejects(cache.getOrSet('f', failing, { cacheErrors: () => false }), {
  message: 'down',
});
assert.equal(calls, 1);

// Refresh-ahead
await cache.getOrSet('g', () => 'old', { ttl: '10s' });
clock.time += 6_000;
assert.equal(await cache.getOrSet('g', () => 'ahead', { refreshAhead: 0.5, ttl: '10s' }), 'old');
await new Promise(setImmediate);
assert.equal(await cache.get('g'), 'ahead');
const { loads, loadErrors, staleHits, coalesced } = cache.getStats();
assert.deepEqual([loads > 8, loadErrors > 2, staleHits, coalesced], [true, true, 3, 1]);

// Functions
let questions = 0;
const wrap: WrapOptions<[id: number], string> = { ttl: '10s', keyPrefix: 'user:' };
const ask = async (id: number) => `${id} ${++questions}`;
const user: Wrapped<[id: number], string> = withCache(cache, ask, wrap);
assert.deepEqual(await Promise.all([user(7), user(7), user(8)]), ['7 1', '7 1', '8 2']);
assert.equal(await user.invalidate(7), true);
assert.equal(await user(7), '7 3');
assert.equal((await cache.items()).filter(([key]) => key.startsWith('user:')).length, 2);
const named = withCache(cache, ask, { key: (id) => `by ${id}` });
await named(1);
assert.equal(await cache.get('by 1'), '1 4');

// Methods
const prices = new TTLCache<number>({ maxSize: 1_000 });
class Shop {
  asked = 0;

  @cached(prices, { ttl: '10s' })
  async price(product: string): Promise<number> {
    this.asked += 1;
    return product.length;
  }

  @cached(prices, { key: (product: string) => `stock ${product}` })
  async stock(_product: string): Promise<number> {
    this.asked += 1;
    return this.asked;
  }
}
const [shop, other] = [new Shop(), new Shop()];
assert.deepEqual([await shop.price('tea'), await shop.price('tea'), shop.asked], [3, 3, 1]);
assert.deepEqual([await other.price('tea'), other.asked], [3, 1]);
assert.deepEqual([await shop.stock('tea'), await other.stock('tea')], [2, 2]);
