/**
 * Shared scenarios for the options of `LRUCache`. Many options can be passed to the cache or to a
 * call. One scenario covers both: `split` decides which of the two gets the option.
 */
import { load } from '../../lib/package.mjs';
import { elapse } from '../../lib/time/virtual-time.mjs';
import { deferred } from '../../lib/tools.mjs';

const { LRUCache } = await load('tidecache/lru');

export const toCall = (options) => ({ own: {}, call: options });
export const toCache = (options) => ({ own: options, call: {} });

/** Returns a cache with a TTL of ten milliseconds, and its manual clock. */
export function open(options = {}) {
  const clock = { time: 1_000, now: () => clock.time };
  const cache = new LRUCache({ max: 10, ttl: 10, ttlResolution: 0, perf: clock, ...options });
  return { clock, cache };
}

/** Returns a cache with an entry that is stale. */
export function stale(options) {
  const { clock, cache } = open(options);
  cache.set('a', 'old');
  clock.time += 11;
  return { clock, cache };
}

/** Returns the scenarios for read options. `get(cache, options)` makes the read. */
export const reads = (get, split = toCall) => ({
  allowStale: (option) => {
    const { own, call } = split(option(true));
    return get(stale(own).cache, call);
  },
  updateAgeOnGet: async (option) => {
    const { own, call } = split(option(true));
    const { cache, clock } = open(own);
    cache.set('a', 'new');
    clock.time += 8;
    await get(cache, call);
    return cache.getRemainingTTL('a');
  },
  noDeleteOnStaleGet: async (option) => {
    const { own, call } = split(option(true));
    const { cache } = stale({ allowStale: true, ...own });
    await get(cache, call);
    return cache.size;
  },
});

/** Returns the scenarios for write options. `set(cache, options)` makes the write. */
export const writes = (set, split = toCall) => ({
  ttl: async (option) => {
    const { own, call } = split(option(5));
    const { cache } = open(own);
    await set(cache, call);
    return cache.getRemainingTTL('a');
  },
  sizeCalculation: async (option) => {
    const options = option(() => 5);
    const { own, call } = split(options);
    const { cache } = open({ maxSize: 10, sizeCalculation: () => 1, ...own });
    await set(cache, call);
    return cache.calculatedSize;
  },
  noDisposeOnSet: async (option) => {
    const { own, call } = split(option(true));
    const told = [];
    const { cache } = open({ dispose: (value) => told.push(value), ...own });
    cache.set('a', 'old');
    await set(cache, call);
    return told;
  },
  noUpdateTTL: async (option) => {
    const { own, call } = split(option(true));
    const { cache, clock } = open(own);
    cache.set('a', 'old');
    clock.time += 5;
    await set(cache, call);
    return cache.getRemainingTTL('a');
  },
});

/** Returns the scenarios for the options that only a write accepts, and not the constructor. */
export const places = (set) => ({
  start: async (option) => {
    const { cache } = open();
    await set(cache, option(995));
    return cache.getRemainingTTL('a');
  },
  size: async (option) => {
    const { cache } = open({ maxSize: 10, sizeCalculation: () => 1 });
    await set(cache, option(5));
    return cache.calculatedSize;
  },
});

const down = () => Promise.reject(new Error('down'));
const never = () => deferred().promise;

/** Resolves with the result of an aborted fetch, and the value that the cache then holds. */
async function abort(cache, fetch, options) {
  const controller = new AbortController();
  const fetched = fetch(cache, { ...options, signal: controller.signal }).catch(String);
  controller.abort(new Error('enough'));
  return [await fetched, cache.peek('a', { allowStale: true })];
}

/** Returns the scenarios for a `fetch(cache, options)` that fails, is aborted or is slow. */
export const fetches = (fetch, split = toCall) => ({
  noDeleteOnFetchRejection: async (option) => {
    const { own, call } = split(option(true));
    const { cache } = stale({ fetchMethod: down, ...own });
    await fetch(cache, call).catch(() => undefined);
    return cache.size;
  },
  allowStaleOnFetchRejection: (option) => {
    const { own, call } = split(option(true));
    return fetch(stale({ fetchMethod: down, ...own }).cache, call);
  },
  allowStaleOnFetchAbort: (option) => {
    const { own, call } = split(option(true));
    return abort(stale({ fetchMethod: never, ...own }).cache, fetch, call);
  },
  ignoreFetchAbort: (option) => {
    const { own, call } = split(option(true));
    return abort(stale({ fetchMethod: async () => 'new', ...own }).cache, fetch, call);
  },
  staleFetchTimeout: (option) => {
    const { own, call } = split(option(1));
    const { cache } = stale({ fetchMethod: never, ...own });
    return Promise.race([fetch(cache, call), elapse(20)]);
  },
});
