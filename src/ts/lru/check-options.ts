/** Checks the options of `LRUCache`. */

import { describe, wrongType } from '../base/errors.js';
import { isPositive } from './entries.js';
import type { LRUOptions } from './types.js';

/** Throws a `TypeError` for options that lru-cache refuses. */
export function checkOptions<K, V, FC>(options: LRUOptions<K, V, FC>): void {
  const { max = 0, maxSize = 0, backgroundFetchSize = 1, perf, sizeCalculation } = options;
  const { maxEntrySize = 0, ttl = 0, staleFetchTimeout = 0 } = options;
  const limits = { max, maxSize, backgroundFetchSize };
  // lru-cache accepts `false` and `null` for these options.
  const choices = { maxEntrySize, ttl, staleFetchTimeout };
  for (const [name, number] of Object.entries({ ...limits, ...choices })) {
    const isNone = number === 0 || (name in choices && !number && !Number.isNaN(number));
    if (!isNone && !isPositive(number)) {
      throw wrongType(`${name} is ${describe(number)}; give a positive integer`);
    }
  }
  if (max === 0 && maxSize === 0 && !ttl) {
    throw wrongType('give max, maxSize or ttl');
  }
  if (maxSize !== 0 && maxEntrySize > maxSize) {
    throw wrongType('maxEntrySize is above maxSize');
  }
  if (perf !== undefined && typeof perf?.now !== 'function') {
    throw wrongType('perf has no method now()');
  }
  for (const name of ['sizeCalculation', 'memoMethod', 'fetchMethod'] as const) {
    const given = options[name];
    const isNone = given === undefined || (name === 'sizeCalculation' && !given);
    if (!isNone && typeof given !== 'function') {
      throw wrongType(`${name} is ${describe(given)}; give a function`);
    }
  }
  if (sizeCalculation && maxSize === 0 && !maxEntrySize) {
    throw wrongType('cannot set sizeCalculation without setting maxSize or maxEntrySize');
  }
}
