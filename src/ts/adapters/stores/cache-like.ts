/**
 * The methods of a cache that the adapters use; `TTLCache` and `DistributedCache` have them.
 *
 * An adapter takes a cache rather than options. So it contains no cache of its own and works with
 * both classes.
 */

/** A cache for an adapter. */
export interface CacheLike<V> {
  get(key: string): Promise<V | undefined>;
  /** `ttl` is in milliseconds; without one the cache's default applies. */
  set(key: string, value: V, ttl?: number): Promise<boolean>;
  has(key: string): Promise<boolean>;
  delete(key: string): Promise<boolean>;
  clear(): Promise<void>;
  getMany?(keys: Iterable<string>): Promise<Map<string, V | undefined>>;
  deleteMany?(keys: Iterable<string>): Promise<number>;
  /** Missing in `DistributedCache`, because nodes do not list their keys. */
  keys?(): AsyncIterable<string>;
}

/**
 * Stores a value with a framework's TTL in milliseconds. A negative TTL removes the key. No TTL, or
 * 0, means no deadline in a `TTLCache` that has a limit and no `defaultTtl`; in other caches it
 * means the default TTL.
 */
export async function put<V>(
  cache: CacheLike<V>,
  key: string,
  value: V,
  ttl = 0,
): Promise<boolean> {
  if (ttl < 0) {
    await cache.delete(key);
    return true;
  }
  const span = ttl || forEver(cache);
  asEntry(cache, value);
  return span === undefined ? cache.set(key, value) : cache.set(key, value, span);
}

/** Returns the TTL for an entry without a deadline; `undefined` for the cache's default. */
export function forEver(cache: object): number | undefined {
  const hooks = cache as Record<symbol, (() => number | undefined) | undefined>;
  return hooks[Symbol.for('tidecache.forEver')]?.();
}

/**
 * Returns `value`, marked for the write that follows at once. A `DistributedCache` then stores the
 * same bytes with and without `types`, so that all processes can read an adapter's entries.
 */
export function asEntry<V>(cache: object, value: V): V {
  const hooks = cache as Record<symbol, ((value: V) => void) | undefined>;
  hooks[Symbol.for('tidecache.asEntry')]?.(value);
  return value;
}

/** Returns a generated key `PREFIX:…`, or its hash below `PREFIX:` if the cache would refuse it. */
export function fitKey(cache: object, key: string): string {
  const hooks = cache as Record<symbol, ((prefix: string, key: string) => string) | undefined>;
  return hooks[Symbol.for('tidecache.fitKey')]?.(key.slice(0, key.indexOf(':') + 1), key) ?? key;
}

/** Returns the keys with the prefix `start`. */
export async function keysBelow(cache: CacheLike<unknown>, start: string): Promise<string[]> {
  if (cache.keys === undefined) {
    throw new TypeError('this cache does not list its keys; pass a TTLCache');
  }
  const keys: string[] = [];
  for await (const key of cache.keys()) {
    if (key.startsWith(start)) {
      keys.push(key);
    }
  }
  return keys;
}
