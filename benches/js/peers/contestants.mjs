/**
 * The compared caches. To add one, add a line to the table here, and its package to
 * xtask/npm/package.json.
 *
 * A synchronous contestant is `{ get, set, size }` with at most `maxSize` entries, and returns
 * `undefined` on a miss. Each is created as its own documentation shows, with no default feature
 * turned off. If it supports a TTL, that is five minutes, so nothing expires during a run.
 */

const TTL_MS = 300_000;

/** Imports the package as it was copied when the benchmark began. */
const ours = async () => import(process.env.TIDECACHE_BENCH_ENTRY);

const tidecache = (evictionPolicy, exact) => ({
  exact,
  ttl: true,
  make: makeOurs(evictionPolicy),
});

const makeOurs = (evictionPolicy) => async (maxSize) => {
  const { TTLCache } = await ours();
  return new TTLCache({ maxSize, defaultTtl: TTL_MS, evictionPolicy }).sync;
};

/** Defines a competitor. `exact` names the eviction policy that it implements exactly, if any. */
const peer = (name, exact, ttl, make) => ({ package: name, exact, ttl, make });

/**
 * The synchronous caches. One with `isLoose` may hold more or fewer entries than its limit, so its
 * work is not quite the same. The hit ratios next to the times show the difference.
 */
export const SYNC = {
  'tidecache:lru': tidecache('lru', 'lru'),
  'tidecache:lfu': tidecache('lfu', 'lfu'),
  'tidecache:fifo': tidecache('fifo', 'fifo'),
  'tidecache:sieve': tidecache('sieve', 'sieve'),
  'tidecache:s3-fifo': tidecache('s3-fifo'),
  'tidecache:w-tinylfu': tidecache('w-tinylfu'),
  'tidecache:adaptive': tidecache('adaptive'),
  'lru-cache': peer('lru-cache', 'lru', true, async (max) => {
    const { LRUCache } = await import('lru-cache');
    return new LRUCache({ max, ttl: TTL_MS });
  }),
  'lru-cache-no-ttl': peer('lru-cache', 'lru', false, async (max) => {
    const { LRUCache } = await import('lru-cache');
    return new LRUCache({ max });
  }),
  mnemonist: peer('mnemonist', 'lru', false, async (max) => {
    const { LRUMap } = await import('mnemonist');
    return new LRUMap(max);
  }),
  'sieve-cache': peer('@neophi/sieve-cache', 'sieve', false, async (max) => {
    const { SieveCache } = await import('@neophi/sieve-cache');
    return new SieveCache(max);
  }),
  'quick-lru': {
    ...peer('quick-lru', undefined, true, async (maxSize) => {
      const { default: QuickLRU } = await import('quick-lru');
      return new QuickLRU({ maxSize, maxAge: TTL_MS });
    }),
    isLoose: true,
  },
  'lru.min': peer('lru.min', 'lru', false, async (max) => {
    const { createLRU } = await import('lru.min');
    return createLRU({ max });
  }),
  'tiny-lru': peer('tiny-lru', 'lru', true, async (max) => {
    const { lru } = await import('tiny-lru');
    return lru(max, TTL_MS);
  }),
  'toad-cache': peer('toad-cache', 'lru', true, async (max) => {
    const { LruMap } = await import('toad-cache');
    return new LruMap(max, TTL_MS);
  }),
  transitory: {
    ...peer('transitory', undefined, true, async (max) => {
      const { newCache } = await import('transitory');
      return nullIsMiss(newCache().maxSize(max).expireAfterWrite(TTL_MS).build());
    }),
    isLoose: true,
  },
};

/** Adapts a cache that returns `null` on a miss to the common interface. */
function nullIsMiss(cache) {
  return {
    get: (key) => cache.getIfPresent(key) ?? undefined,
    set: (key, value) => cache.set(key, value),
    get size() {
      return cache.size;
    },
  };
}
