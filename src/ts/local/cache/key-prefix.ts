/**
 * The option `prefix` of `TTLCache.keys`. Released versions ignore any argument of that method with
 * a warning, so other arguments and unknown options must not throw.
 */

import { readString } from '../../base/options.js';
import type { Key } from '../../base/types.js';

/** Whether an argument is an object with no other option than `prefix`. */
export function areKeysOptions(given: unknown): boolean {
  const isRecord = Object.prototype.toString.call(given) === '[object Object]';
  return isRecord && Object.keys(given as object).every((name) => name === 'prefix');
}

/** Returns the prefix in an argument; empty if it has none. Throws unless it is a string. */
export function prefixIn(given: unknown): string {
  const { prefix = '' } = Object(given) as { prefix?: string };
  return readString(prefix, 'prefix');
}

/** Yields the keys that begin with `prefix`. */
export function* withPrefix(keys: Iterable<Key>, prefix: string): Iterable<Key> {
  for (const key of keys) {
    if (key.startsWith(prefix)) {
      yield key;
    }
  }
}
