/**
 * `LRUCache`: the class of lru-cache 11, with this package's storage and eviction policies.
 *
 * Names, options and results are those of lru-cache. A test makes random operations on both and
 * compares them. docs/from-lru-cache.md lists the differences.
 */

import { named } from '../base/errors.js';
import { checkFormat } from '../base/format.js';
import { EvictionPolicy } from '../base/types.js';
import { checkOptions } from './check-options.js';
import { dumpOf, infoOf } from './dump.js';
import { Entries, isPositive, type AnySetOptions } from './entries.js';
import { beginFetch, fullFetchOptions, type FetchHost } from './fetches.js';
import { Pending } from './pending.js';
import { platformPerf } from './platform-perf.js';
import type {
  Fetcher,
  FetchOptions,
  GetOptions,
  HasOptions,
  LRUEntry,
  LRUOptions,
  MemoOptions,
  Memoizer,
  PeekOptions,
  Perf,
  SetOptions,
  SizeCalculator,
} from './types.js';
import { freshPairs, freshSlots } from './iteration.js';

/**
 * A synchronous cache that evicts the least recently used entry.
 *
 * ```ts
 * const cache = new LRUCache<string, User>({ max: 500, ttl: 60_000 });
 * cache.set('ada', { name: 'Ada' });
 * cache.get('ada'); // { name: 'Ada' }
 * ```
 */
export class LRUCache<K, V, FC = unknown> {
  readonly max: number;
  readonly maxSize: number;
  readonly fetchMethod: Fetcher<K, V, FC> | undefined;
  readonly memoMethod: Memoizer<K, V, FC> | undefined;
  /** Which entry is evicted when the cache is full. */
  readonly evictionPolicy: EvictionPolicy;
  ttl: number;
  ttlResolution: number;
  readonly ttlAutopurge: boolean;
  updateAgeOnGet: boolean;
  updateAgeOnHas: boolean;
  allowStale: boolean;
  noDisposeOnSet: boolean;
  noUpdateTTL: boolean;
  maxEntrySize: number;
  sizeCalculation: SizeCalculator<K, V> | undefined;
  noDeleteOnFetchRejection: boolean;
  noDeleteOnStaleGet: boolean;
  allowStaleOnFetchAbort: boolean;
  allowStaleOnFetchRejection: boolean;
  ignoreFetchAbort: boolean;
  staleFetchTimeout: number;
  backgroundFetchSize: number;
  readonly [Symbol.toStringTag] = 'LRUCache';
  readonly #entries: Entries<K, V>;
  readonly #host: FetchHost<K, V>;

  static {
    named(this, 'LRUCache');
  }

  /**
   * Creates a cache. The first one of a process compiles the WebAssembly module.
   * @throws {TypeError} An option has the wrong type, or `max`, `maxSize` and `ttl` are all
   * missing.
   */
  constructor(options: LRUOptions<K, V, FC>) {
    checkOptions(options);
    const { max = 0, maxSize = 0, maxEntrySize = 0, ttl = 0, ttlResolution = 1 } = options;
    const { staleFetchTimeout = 0 } = options;
    const { perf = platformPerf, evictionPolicy = EvictionPolicy.LRU } = options;
    this.max = max;
    this.maxSize = maxSize;
    this.maxEntrySize = maxEntrySize || maxSize;
    this.evictionPolicy = evictionPolicy;
    this.fetchMethod = options.fetchMethod;
    this.memoMethod = options.memoMethod;
    this.sizeCalculation = options.sizeCalculation;
    this.ttl = ttl || 0;
    this.ttlResolution = isPositive(ttlResolution) || ttlResolution === 0 ? ttlResolution : 1;
    this.backgroundFetchSize = options.backgroundFetchSize ?? 1;
    this.ttlAutopurge = !!options.ttlAutopurge;
    this.updateAgeOnGet = !!options.updateAgeOnGet;
    this.updateAgeOnHas = !!options.updateAgeOnHas;
    this.allowStale = !!options.allowStale;
    this.noDisposeOnSet = !!options.noDisposeOnSet;
    this.noUpdateTTL = !!options.noUpdateTTL;
    this.noDeleteOnStaleGet = !!options.noDeleteOnStaleGet;
    this.noDeleteOnFetchRejection = !!options.noDeleteOnFetchRejection;
    this.allowStaleOnFetchRejection = !!options.allowStaleOnFetchRejection;
    this.allowStaleOnFetchAbort = !!options.allowStaleOnFetchAbort;
    this.ignoreFetchAbort = !!options.ignoreFetchAbort;
    this.staleFetchTimeout = staleFetchTimeout || 0;
    this.#entries = new Entries(options, evictionPolicy, perf, this.maxEntrySize !== 0);
    this.#host = {
      entries: this.#entries,
      store: (key, kept, full, ended) => {
        this.#store(key, kept, full, ended);
      },
    };
  }

  /** Number of entries, including stale ones. */
  get size(): number {
    return this.#entries.slots.held;
  }

  /** Total size of the entries. */
  get calculatedSize(): number {
    return this.#entries.weight;
  }

  /** The clock. Not a field, because `JSON.stringify` would then include all of `performance`. */
  get perf(): Perf {
    return this.#entries.ages.perf;
  }

  get dispose(): LRUOptions<K, V>['dispose'] {
    return this.#entries.told.dispose;
  }

  get disposeAfter(): LRUOptions<K, V>['disposeAfter'] {
    return this.#entries.told.disposeAfter;
  }

  get onInsert(): LRUOptions<K, V>['onInsert'] {
    return this.#entries.told.onInsert;
  }

  /**
   * Returns the value of `key`; `undefined` if there is none or it is stale. A use of the entry.
   */
  get(key: K, options?: GetOptions): V | undefined {
    const entries = this.#entries;
    const slot = entries.slots.find(key);
    if (slot === undefined) {
      entries.missed = key;
      return undefined;
    }
    if (!entries.ages.isStale(slot, this.ttlResolution)) {
      entries.slots.useSlot(slot);
      if (options?.updateAgeOnGet ?? this.updateAgeOnGet) {
        entries.ages.renew(slot);
      }
      return entries.valueAt(slot);
    }
    const value = (options?.allowStale ?? this.allowStale) ? entries.valueAt(slot) : undefined;
    const isFetching = entries.keptAt(slot) instanceof Pending;
    if (!isFetching && !(options?.noDeleteOnStaleGet ?? this.noDeleteOnStaleGet)) {
      entries.delete(key, 'expire');
    }
    return value;
  }

  /** Stores a value, which is a use of the entry. `undefined` removes the entry. */
  set(key: K, value: V | undefined, options?: SetOptions<K, V>): this {
    if (value === undefined) {
      this.delete(key);
      return this;
    }
    this.#store(key, value, {
      ttl: options?.ttl ?? this.ttl,
      start: options?.start,
      size: options?.size,
      sizeCalculation: options?.sizeCalculation ?? this.sizeCalculation,
      noDisposeOnSet: options?.noDisposeOnSet ?? this.noDisposeOnSet,
      noUpdateTTL: options?.noUpdateTTL ?? this.noUpdateTTL,
    });
    return this;
  }

  /** Whether `key` is held and not stale. Not a use. */
  has(key: K, { updateAgeOnHas = this.updateAgeOnHas }: HasOptions = {}): boolean {
    const entries = this.#entries;
    const slot = entries.slots.find(key);
    const isHeld =
      slot !== undefined &&
      entries.valueAt(slot) !== undefined &&
      !entries.ages.isStale(slot, this.ttlResolution);
    if (isHeld && updateAgeOnHas) {
      entries.ages.renew(slot);
    }
    return isHeld;
  }

  /** Returns the value of `key`. Not a use. */
  peek(key: K, { allowStale = this.allowStale }: PeekOptions = {}): V | undefined {
    const entries = this.#entries;
    const slot = entries.slots.find(key);
    return slot === undefined || (!allowStale && entries.ages.isStale(slot, this.ttlResolution))
      ? undefined
      : entries.valueAt(slot);
  }

  /** Removes `key`. Returns whether it was held. */
  delete(key: K): boolean {
    return this.#entries.delete(key, 'delete');
  }

  /** Removes all entries. */
  clear(): void {
    this.#entries.clear();
  }

  /** Evicts the next victim of the policy, and returns its value. */
  pop(): V | undefined {
    return this.#entries.pop();
  }

  /** Removes all stale entries. Returns whether there were any. */
  purgeStale(): boolean {
    const { slots, ages } = this.#entries;
    const stale = slots.inOrder().filter((slot) => ages.isStale(slot, this.ttlResolution));
    const keys = stale.map((slot) => this.#entries.keyAt(slot));
    keys.forEach((key) => this.#entries.delete(key, 'expire'));
    return keys.length !== 0;
  }

  /**
   * Returns the rest of the TTL in milliseconds, `Infinity` without one, 0 if `key` is not held.
   */
  getRemainingTTL(key: K): number {
    const slot = this.#entries.slots.find(key);
    return slot === undefined ? 0 : this.#entries.ages.left(slot, this.ttlResolution);
  }

  /** Returns the entry of `key`, even if it is stale. */
  info(key: K): LRUEntry<V> | undefined {
    return infoOf(this.#entries, key);
  }

  /** Returns all entries for {@link load}, the least recently used first. */
  dump(): [K, LRUEntry<V>][] {
    return dumpOf(this.#entries);
  }

  /**
   * Replaces all entries by those of a {@link dump}.
   * @throws {CacheError} `ERR_CACHE_FORMAT`: the dump has a newer version; nothing has changed.
   */
  load(dumped: Iterable<[K, LRUEntry<V>]>): void {
    checkFormat((dumped as { version?: number }).version);
    this.clear();
    for (const [key, { value, start, ...rest }] of dumped) {
      const age = start ? Date.now() - start : 0;
      this.set(key, value, { ...rest, ...(start && { start: this.perf.now() - age }) });
    }
  }

  /**
   * Returns the first value for which `is` returns true, the most recently used first. A use of it.
   */
  find(is: (value: V, key: K, self: this) => boolean, options?: GetOptions): V | undefined {
    for (const slot of freshSlots(this.#entries, true, this)) {
      const value = this.#entries.valueAt(slot);
      const key = this.#entries.keyAt(slot);
      if (value !== undefined && is(value, key, this)) {
        return this.get(key, options);
      }
    }
    return undefined;
  }

  /** Calls `visit` for each value, the most recently used first. */
  forEach(visit: (value: V, key: K, self: this) => unknown, self: unknown = this): void {
    this.#visit(true, visit, self);
  }

  /** Calls `visit` for each value, the least recently used first. */
  rforEach(visit: (value: V, key: K, self: this) => unknown, self: unknown = this): void {
    this.#visit(false, visit, self);
  }

  /** Iterates over keys and values, the most recently used first. */
  entries(): Generator<[K, V], void, unknown> {
    return freshPairs(this.#entries, true, this);
  }

  /** The same, the least recently used first. */
  rentries(): Generator<[K, V], void, unknown> {
    return freshPairs(this.#entries, false, this);
  }

  *keys(): Generator<K, void, unknown> {
    for (const [key] of this.entries()) yield key;
  }

  *rkeys(): Generator<K, void, unknown> {
    for (const [key] of this.rentries()) yield key;
  }

  *values(): Generator<V, void, unknown> {
    for (const [, value] of this.entries()) yield value;
  }

  *rvalues(): Generator<V, void, unknown> {
    for (const [, value] of this.rentries()) yield value;
  }

  [Symbol.iterator](): Generator<[K, V], void, unknown> {
    return this.entries();
  }

  /** Resolves with the value of `key`. `fetchMethod` loads it unless a fresh one is held. */
  async fetch(key: K, options: FetchOptions<K, V, FC> = {}): Promise<V | undefined> {
    const { fetchMethod } = this;
    if (fetchMethod === undefined) {
      return this.get(key, options);
    }
    const { allowStale = this.allowStale, updateAgeOnGet = this.updateAgeOnGet } = options;
    const { slots, ages } = this.#entries;
    const slot = slots.find(key);
    const kept = slot === undefined ? undefined : this.#entries.keptAt(slot);
    if (slot !== undefined && !(kept instanceof Pending)) {
      if (options.forceRefresh !== true && !ages.isStale(slot, this.ttlResolution)) {
        slots.useSlot(slot);
        if (updateAgeOnGet) {
          ages.renew(slot);
        }
        return kept;
      }
    }
    const full = fullFetchOptions(this, options);
    const { context, signal } = options;
    const pending =
      kept instanceof Pending
        ? kept
        : beginFetch(this.#host, fetchMethod, key, full, context as FC, signal);
    return allowStale && pending.stale !== undefined ? pending.stale : pending.promise;
  }

  /** The same as {@link fetch}, but rejects if there is no value. */
  async forceFetch(key: K, options: FetchOptions<K, V, FC> = {}): Promise<V> {
    const value = await this.fetch(key, options);
    if (value === undefined) {
      throw new Error('fetch() returned undefined');
    }
    return value;
  }

  /** Returns the value of `key`. `memoMethod` computes it unless a fresh one is held. */
  memo(key: K, options: MemoOptions<K, V, FC> = {}): V {
    if (this.memoMethod === undefined) {
      throw new Error('no memoMethod provided to constructor');
    }
    const { context, forceRefresh = false, ...rest } = options;
    const held = this.get(key, rest);
    if (held !== undefined && !forceRefresh) {
      return held;
    }
    const value = this.memoMethod(key, held, { options: rest, context: context as FC });
    this.set(key, value, rest);
    return value;
  }

  /** Stores a value or a fetch, unless it is too large. */
  #store(key: K, kept: V | Pending<V>, options: AnySetOptions<K, V>, ended?: Pending<V>): void {
    const entries = this.#entries;
    const { sizeCalculation } = options;
    const size = entries.sizeOf(key, kept, options.size, sizeCalculation, this.backgroundFetchSize);
    if (this.maxEntrySize !== 0 && size > this.maxEntrySize) {
      entries.delete(key, 'set');
    } else {
      entries.put(key, kept, size, options, ended);
      entries.told.tell();
    }
  }

  /** Calls `visit` for each visible value. */
  #visit(
    isNewestFirst: boolean,
    visit: (value: V, key: K, self: this) => unknown,
    self: unknown,
  ): void {
    for (const slot of freshSlots(this.#entries, isNewestFirst, this)) {
      const value = this.#entries.valueAt(slot);
      if (value !== undefined) {
        visit.call(self, value, this.#entries.keyAt(slot), this);
      }
    }
  }
}
