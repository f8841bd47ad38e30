/**
 * The caches of the `promise` benchmark. `make` returns the cache, with `get` and `set`, and a
 * function that reads many keys in one call.
 */

const TTL_MS = 300_000;

/** Caches whose reads are awaited. `getMany` takes keys, and resolves with an array or a Map. */
export const PROMISE = {
  tidecache: {
    async make(maxSize) {
      const { TTLCache } = await import(process.env.TIDECACHE_BENCH_ENTRY);
      const cache = new TTLCache({ maxSize, defaultTtl: TTL_MS });
      return { cache, getMany: (keys) => cache.getMany(keys) };
    },
  },
  /** The baseline for any async cache: a Map without a limit, TTL or eviction policy. */
  'async-map': {
    async make() {
      const map = new Map();
      const cache = {
        async get(key) {
          return map.get(key);
        },
        async set(key, value) {
          map.set(key, value);
        },
      };
      const getMany = async (keys) => new Map(keys.map((key) => [key, map.get(key)]));
      return { cache, getMany };
    },
  },
  /** keyv on its own Map, with a TTL, storing values by reference like ours. No limit or policy. */
  'keyv-by-reference': {
    package: 'keyv',
    async make() {
      const { Keyv } = await import('keyv6');
      const cache = new Keyv({ ttl: TTL_MS, serialization: false });
      return { cache, getMany: (keys) => cache.getMany(keys) };
    },
  },
  /** keyv with its default settings, which serialise every value. */
  keyv: {
    package: 'keyv',
    async make() {
      const { Keyv } = await import('keyv6');
      const cache = new Keyv({ ttl: TTL_MS });
      return { cache, getMany: (keys) => cache.getMany(keys) };
    },
  },
  /** cache-manager with its default settings: a keyv that stores values by reference. */
  'cache-manager': {
    package: 'cache-manager',
    async make() {
      const { createCache } = await import('cache-manager');
      const cache = createCache({ ttl: TTL_MS });
      return { cache, getMany: (keys) => cache.mget(keys) };
    },
  },
  /** cacheable with its default settings. */
  cacheable: {
    package: 'cacheable',
    async make() {
      const { Cacheable } = await import('cacheable');
      const cache = new Cacheable({ ttl: TTL_MS });
      return { cache, getMany: (keys) => cache.getMany(keys) };
    },
  },
};
