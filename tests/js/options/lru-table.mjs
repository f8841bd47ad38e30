/** Scenarios for the options of `LRUCache`, for each method that accepts them. */
import { elapse } from '../../lib/time/virtual-time.mjs';
import { fetches, open, places, reads, stale, toCache, writes } from './lru.mjs';

/** Overfills a cache, and returns the keys that remain. */
function crowd(options) {
  const { cache } = open(options);
  for (const key of ['a', 'b', 'c', 'd']) {
    cache.set(key, key);
    cache.get('a');
  }
  return [...cache.keys()].sort();
}

/** The scenario for a callback option. Its outcome is the number of calls. */
const called = (option) => {
  let calls = 0;
  const options = option(() => void calls++);
  crowd({ max: 2, ...options });
  return calls;
};

const CACHE = {
  ...reads((cache) => cache.get('a'), toCache),
  ...writes((cache) => cache.set('a', 'new'), toCache),
  ...fetches((cache, options) => cache.fetch('a', options), toCache),
  max: (option) => crowd(option(2)),
  maxSize: (option) => crowd({ sizeCalculation: () => 1, maxEntrySize: 1, ...option(2) }),
  maxEntrySize: (option) => crowd({ maxSize: 10, sizeCalculation: () => 2, ...option(1) }),
  ttlResolution: (option) => {
    let readings = 0;
    const { cache } = stale({ perf: { now: () => ++readings }, ...option(5) });
    cache.has('a');
    cache.has('a');
    return readings;
  },
  ttlAutopurge: async (option) => {
    const { cache } = stale(option(true));
    await elapse(40);
    return cache.size;
  },
  dispose: called,
  disposeAfter: called,
  onInsert: called,
  fetchMethod: (option) => {
    const options = option(() => 'fetched');
    return open(options).cache.fetch('a');
  },
  memoMethod: (option) => {
    const options = option(() => 'computed');
    return open(options).cache.memo('a');
  },
  backgroundFetchSize: (option) => {
    const method = { fetchMethod: () => elapse(1) };
    const { cache } = open({ maxSize: 10, sizeCalculation: () => 1, ...method, ...option(5) });
    void cache.fetch('a');
    return cache.calculatedSize;
  },
  perf: (option) => {
    const { cache } = stale(option({ now: () => 1_000 }));
    return cache.get('a');
  },
  evictionPolicy: (option) => crowd({ max: 3, ...option('fifo') }),
  updateAgeOnHas: (option) => {
    const { cache, clock } = open(option(true));
    cache.set('a', 1);
    clock.time += 8;
    cache.has('a');
    return cache.getRemainingTTL('a');
  },
};

/** The scenario for `status`. Its outcome is the fields that `call(cache, options)` fills in. */
const reported = (call) => async (option) => {
  const status = {};
  const { cache } = open({ memoMethod: () => 'new' });
  await call(cache.set('a', 'old'), option(status));
  return Object.keys(status);
};

/** Returns the scenarios for a method that fetches, including its read and write options. */
const fetching = (method) => {
  const fetch = (cache, options) => cache[method]('a', options);
  const renew = (cache, options) => fetch(cache, { forceRefresh: true, ...options });
  const own = { fetchMethod: async (_, old, { context }) => context ?? 'new' };
  const withMethod = (set) => (cache, options) => {
    cache.fetchMethod = own.fetchMethod;
    return set(cache, options);
  };
  return {
    // Without a `fetchMethod`, a fetch is a plain read.
    ...reads(fetch),
    ...writes(withMethod(renew)),
    ...places(withMethod(renew)),
    ...fetches(fetch),
    status: reported(fetch),
    signal: (option) => fetch(open(own).cache, option(AbortSignal.abort(new Error('enough')))),
    forceRefresh: (option) => {
      const { cache } = open(own);
      cache.set('a', 'old');
      return fetch(cache, option(true));
    },
    context: (option) => fetch(open(own).cache, option('mine')),
  };
};

const memo = (cache, options) => cache.memo('a', options);
const compute = (cache, options) => {
  cache.memoMethod = () => 'new';
  return memo(cache, { forceRefresh: true, ...options });
};

const METHODS = {
  'LRUCache.get': {
    ...reads((cache, options) => cache.get('a', options)),
    status: reported((cache, options) => cache.get('a', options)),
  },
  'LRUCache.set': {
    status: reported((cache, options) => cache.set('a', 'new', options)),
    ...writes((cache, options) => cache.set('a', 'new', options)),
    ...places((cache, options) => cache.set('a', 'new', options)),
  },
  'LRUCache.has': {
    status: reported((cache, options) => cache.has('a', options)),
    updateAgeOnHas: (option) => {
      const { cache, clock } = open();
      cache.set('a', 1);
      clock.time += 8;
      cache.has('a', option(true));
      return cache.getRemainingTTL('a');
    },
  },
  'LRUCache.peek': {
    status: reported((cache, options) => cache.peek('a', options)),
    allowStale: (option) => stale().cache.peek('a', option(true)),
  },
  'LRUCache.find': {
    status: reported((cache, options) => cache.find(() => true, options)),
    ...reads((cache, options) => cache.find(() => true, options)),
    allowStale: (option) => stale({ allowStale: true }).cache.find(() => true, option(false)),
  },
  'LRUCache.fetch': fetching('fetch'),
  'LRUCache.forceFetch': fetching('forceFetch'),
  'LRUCache.memo': {
    ...reads((cache, options) => {
      cache.memoMethod = (_, old) => old ?? 'new';
      return memo(cache, options);
    }),
    status: reported(memo),
    ...writes(compute),
    ...places(compute),
    context: (option) => {
      const { cache } = open({ memoMethod: (_, old, { context }) => context ?? 'new' });
      return memo(cache, option('mine'));
    },
    forceRefresh: (option) => {
      const { cache } = open({ memoMethod: () => 'new' });
      cache.set('a', 'old');
      return memo(cache, option(true));
    },
  },
};

/** The scenarios for `tidecache/lru`. */
export const LRU = { lru: { LRUCache: CACHE, ...METHODS } };
