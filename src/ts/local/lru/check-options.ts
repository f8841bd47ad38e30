/** Checks the options of `LRUCache`. */

import { describe, wrongType } from '../../base/errors.js';
import { checkFunction, readPolicy } from '../../base/options.js';
import { warnOnce } from '../../base/warning.js';
import type { LRUOptions } from './types.js';

/** Throws a `TypeError` for options that lru-cache refuses, and warns where it warns. */
export function checkOptions<K, V, FC>(options: LRUOptions<K, V, FC>): void {
  const { max = 0, maxSize = 0, maxEntrySize = 0, ttl, perf, sizeCalculation } = options;
  checkInteger(max, 'max');
  checkInteger(maxSize, 'maxSize');
  checkInteger(options.backgroundFetchSize, 'backgroundFetchSize');
  checkInteger(maxEntrySize, 'maxEntrySize', true);
  checkInteger(ttl, 'ttl', true);
  checkInteger(options.staleFetchTimeout, 'staleFetchTimeout', true);
  if (max === 0 && maxSize === 0 && !ttl) {
    throw wrongType('give max, maxSize or ttl');
  }
  if (maxSize !== 0 && maxEntrySize > maxSize) {
    throw wrongType('maxEntrySize is above maxSize');
  }
  if (perf !== undefined && typeof perf?.now !== 'function') {
    throw wrongType('perf has no method now()');
  }
  checkFunction(sizeCalculation || undefined, 'sizeCalculation');
  checkFunction(options.memoMethod, 'memoMethod');
  checkFunction(options.fetchMethod, 'fetchMethod');
  if (sizeCalculation && maxSize === 0 && !maxEntrySize) {
    throw wrongType('cannot set sizeCalculation without setting maxSize or maxEntrySize');
  }
  if (options.evictionPolicy !== undefined) readPolicy(options.evictionPolicy);
  if (max === 0 && maxSize === 0 && !options.ttlAutopurge) {
    warnOnce('an LRUCache with only a ttl grows without limit; give max, maxSize or ttlAutopurge');
  }
}

/** Whether `number` is a whole number of at least 1. */
export function isPositive(number: unknown): number is number {
  return Number.isInteger(number) && (number as number) > 0;
}

/** Throws unless `number` is positive or none. `isLax`: `false` and `null` are none, too. */
function checkInteger(number: unknown, name: string, isLax = false): void {
  const isNone = number === undefined || number === 0;
  if (!isNone && !isPositive(number) && !(isLax && !number && !Number.isNaN(number))) {
    throw wrongType(`${name} is ${describe(number)}; give a positive integer`);
  }
}
