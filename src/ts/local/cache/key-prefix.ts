/**
 * The option `prefix` of `TTLCache.keys`. Released versions ignore any argument of that method with
 * a warning, so no argument may make it throw.
 */

import { warnOfSurplus } from '../../base/surplus.js';
import type { Key } from '../../base/types.js';
import { warnOnce } from '../../base/warning.js';

/** Returns the prefix in the arguments of `keys`; empty if there is none. Warns of all the rest. */
export function prefixIn(args: ArrayLike<unknown>): string {
  const options = args[0];
  const isRecord = Object.prototype.toString.call(options) === '[object Object]';
  warnOfSurplus('keys', isRecord ? 1 : 0, args);
  if (!isRecord) {
    return '';
  }
  if (Object.keys(options as object).some((name) => name !== 'prefix')) {
    warnOnce('keys({ prefix }) ignores all other options; filter the result');
  }
  const { prefix = '' } = options as { prefix?: unknown };
  if (typeof prefix !== 'string') {
    warnOnce('keys ignores a prefix that is not a string, and lists all keys; pass a string');
    return '';
  }
  return prefix;
}

/** Yields the keys that begin with `prefix`. */
export function* withPrefix(keys: Iterable<Key>, prefix: string): Iterable<Key> {
  for (const key of keys) {
    if (key.startsWith(prefix)) {
      yield key;
    }
  }
}
