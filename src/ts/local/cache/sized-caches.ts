/**
 * Subclasses of `TTLCache` with a fixed policy and a required limit. Each sets `name` in a static
 * field, because bundlers keep an unused class if it has a static block.
 */

import { className, wrongType } from '../../base/errors.js';
import { EvictionPolicy, type CacheOptions } from '../../base/types.js';
import { TTLCache } from './cache.js';

/** Options of a cache with a fixed policy. One of `maxSize` and `maxWeight` is required. */
export type SizedOptions<V> = Omit<CacheOptions<V>, 'evictionPolicy'> &
  ({ maxSize: number } | { maxWeight: number });

/** A {@link TTLCache} that evicts the least recently used entry. A `set` is a use. */
export class TTLLRUCache<V = unknown> extends TTLCache<V> {
  /** The name of the class, also in a bundle that shortens names. */
  static override readonly name = /* @__PURE__ */ className(TTLLRUCache, 'TTLLRUCache');

  /** @throws {TypeError} as `TTLCache` does, and without `maxSize` and `maxWeight`. */
  constructor(options: SizedOptions<V>) {
    super(sized('TTLLRUCache', EvictionPolicy.LRU, options));
  }
}

/** A {@link TTLCache} that evicts the least often used entry, among equals the least recent. */
export class TTLLFUCache<V = unknown> extends TTLCache<V> {
  /** The name of the class, also in a bundle that shortens names. */
  static override readonly name = /* @__PURE__ */ className(TTLLFUCache, 'TTLLFUCache');

  /** @throws {TypeError} as `TTLCache` does, and without `maxSize` and `maxWeight`. */
  constructor(options: SizedOptions<V>) {
    super(sized('TTLLFUCache', EvictionPolicy.LFU, options));
  }
}

/** A {@link TTLCache} that evicts the oldest entry. */
export class TTLFIFOCache<V = unknown> extends TTLCache<V> {
  /** The name of the class, also in a bundle that shortens names. */
  static override readonly name = /* @__PURE__ */ className(TTLFIFOCache, 'TTLFIFOCache');

  /** @throws {TypeError} as `TTLCache` does, and without `maxSize` and `maxWeight`. */
  constructor(options: SizedOptions<V>) {
    super(sized('TTLFIFOCache', EvictionPolicy.FIFO, options));
  }
}

function sized<V>(
  name: string,
  evictionPolicy: EvictionPolicy,
  given: CacheOptions<V>,
): CacheOptions<V> {
  const options = Object(given) as CacheOptions<V>;
  if (options.maxSize === undefined && options.maxWeight === undefined) {
    throw wrongType(`${name} needs maxSize or maxWeight`);
  }
  if (options.evictionPolicy !== undefined) {
    throw wrongType(`${name} has a fixed policy; leave evictionPolicy out`);
  }
  return { ...options, evictionPolicy };
}
