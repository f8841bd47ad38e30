/**
 * The TTLs that Keyv, unstorage and Apollo pass on. They do not check them, and their own stores
 * keep a value whatever its TTL is.
 */

import { warnOnce } from '../../base/warning.js';
import { put, replace, type CacheLike } from './cache-like.js';

/** Returns a TTL in milliseconds, or 0 for none. It may be a number as text. */
export function readTtl(ttl: unknown, unit: 'seconds' | 'milliseconds'): number {
  const count = Number(ttl ?? 0);
  if (Number.isNaN(count)) {
    warnOfTtl(unit);
    return 0;
  }
  return unit === 'seconds' ? count * 1000 : count;
}

/** Stores a value with a TTL of Keyv, or with any that the cache itself takes, such as `'5m'`. */
export async function putForKeyv(
  cache: CacheLike<unknown>,
  key: string,
  value: unknown,
  ttl: unknown,
): Promise<boolean> {
  if (ttl && (typeof ttl === 'object' || Number.isNaN(Number(ttl)))) {
    try {
      return await replace(cache, key, value, ttl as number);
    } catch (error) {
      // A TTL that is understood but out of range, such as `'0s'`, stays an error.
      if ((error as Error).name !== 'TypeError') {
        throw error;
      }
      warnOfTtl('milliseconds');
      return put(cache, key, value);
    }
  }
  return put(cache, key, value, readTtl(ttl, 'milliseconds'));
}

function warnOfTtl(unit: string): void {
  warnOnce(`a ttl that is not a number is ignored; pass ${unit}`);
}
