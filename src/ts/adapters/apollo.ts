/** An adapter for Apollo Server's option `cache`, which takes a `KeyValueCache`. */

import type { CacheLike } from './cache-like.js';

/** Apollo's options of `set`. The TTL is in seconds; `null`: no limit. */
export interface ApolloSetOptions {
  ttl?: number | null;
}

/** Result of {@link apolloCache}: Apollo's `KeyValueCache<string>`. */
export interface ApolloCache {
  get(key: string): Promise<string | undefined>;
  set(key: string, value: string, options?: ApolloSetOptions): Promise<void>;
  delete(key: string): Promise<boolean>;
}

/**
 * Returns a cache for Apollo that stores its texts in `cache`.
 *
 * ```ts
 * const server = new ApolloServer({ typeDefs, resolvers, cache: apolloCache(new TTLCache()) });
 * ```
 *
 * Without a TTL the cache's `defaultTtl` applies. `null` means no limit, if the cache allows that.
 */
export function apolloCache(cache: CacheLike<string>): ApolloCache {
  return {
    get: (key) => cache.get(key),
    async set(key, value, options) {
      const ttl = options?.ttl;
      if (ttl === null) {
        await cache.set(key, value, Infinity);
      } else if (ttl === undefined) {
        await cache.set(key, value);
      } else if (ttl > 0) {
        await cache.set(key, value, ttl * 1000);
      } else {
        await cache.delete(key);
      }
    },
    delete: (key) => cache.delete(key),
  };
}
