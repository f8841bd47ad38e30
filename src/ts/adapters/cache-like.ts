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

/** Returns the keys with the prefix `start`. */
export async function keysBelow(cache: CacheLike<unknown>, start: string): Promise<string[]> {
  if (cache.keys === undefined) {
    throw new TypeError('this cache does not list its keys; give a TTLCache');
  }
  const keys: string[] = [];
  for await (const key of cache.keys()) {
    if (key.startsWith(start)) {
      keys.push(key);
    }
  }
  return keys;
}

/** Removes the keys with the prefix `start`; all keys if it is empty. */
export async function clearBelow(cache: CacheLike<unknown>, start: string): Promise<void> {
  if (start === '') {
    await cache.clear();
    return;
  }
  const keys = await keysBelow(cache, start);
  await Promise.all(keys.map((key) => cache.delete(key)));
}
