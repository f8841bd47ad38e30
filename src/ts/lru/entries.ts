/**
 * The entries of `LRUCache`: keeps slots, TTLs and sizes consistent.
 *
 * A slot holds a value or a {@link Pending} fetch, which has the previous value. All options are
 * complete here; `src/ts/lru/lru-cache.ts` adds the defaults.
 */

import { wrongType } from '../base/errors.js';
import type { EvictionPolicy } from '../base/types.js';
import { core } from '../wasm/core.js';
import { Ages } from './ages.js';
import { LruSlots } from './lru-slots.js';
import { Pending } from './pending.js';
import { Disposals } from './disposals.js';
import type { DisposeReason, LRUOptions, SizeCalculator } from './types.js';

/** The options of a `set`, with all defaults. */
export interface AnySetOptions<K, V> {
  ttl: number;
  noDisposeOnSet: boolean;
  noUpdateTTL: boolean;
  sizeCalculation: SizeCalculator<K, V> | undefined;
  start?: number | undefined;
  size?: number | undefined;
}

/** The entries of one cache. */
export class Entries<K, V> {
  readonly slots: LruSlots;
  readonly ages: Ages;
  readonly told: Disposals<K, V>;
  /** Total size of the entries. */
  weight = 0;
  readonly isSized: boolean;
  /** The last key that was not found, which is often stored next. */
  missed: K | undefined;
  readonly #sizes: number[] = [];

  constructor(
    options: Omit<LRUOptions<K, V>, 'fetchMethod' | 'memoMethod'>,
    policy: EvictionPolicy,
    perf: { now(): number },
    isSized: boolean,
  ) {
    const { max = 0, maxSize = 0, ttl, ttlAutopurge } = options;
    core.compileSync();
    this.isSized = isSized;
    const weighed = maxSize === 0 ? undefined : maxSize;
    this.slots = new LruSlots(max, weighed, policy, (slot) => {
      this.#evicted(slot);
    });
    const purge = (slot: number): void => {
      this.delete(this.keyAt(slot), 'expire');
    };
    this.ages = new Ages(!!ttl, perf, ttlAutopurge === true ? purge : undefined);
    this.told = new Disposals(options.dispose, options.disposeAfter, options.onInsert);
  }

  keyAt(slot: number): K {
    return this.slots.keyAt(slot) as K;
  }

  /** Returns the value in `slot`; during a fetch the previous one. */
  valueAt(slot: number): V | undefined {
    return valueOf(this.keptAt(slot));
  }

  /** Returns the value or fetch in `slot`. */
  keptAt(slot: number): V | Pending<V> {
    return this.slots.valueAt(slot) as V | Pending<V>;
  }

  sizeAt(slot: number): number {
    return this.#sizes[slot] ?? 0;
  }

  /** Returns the size of a value, 0 if the cache has no sizes. */
  sizeOf(
    key: K,
    kept: V | Pending<V>,
    size: number | undefined,
    calculate: SizeCalculator<K, V> | undefined,
    pendingSize: number,
  ): number {
    if (!this.isSized) {
      if (size || calculate) {
        throw wrongType('cannot set size without setting maxSize or maxEntrySize on cache');
      }
      return 0;
    }
    if (isPositive(size)) {
      return size;
    }
    if (kept instanceof Pending) {
      return pendingSize;
    }
    if (typeof calculate !== 'function') {
      throw wrongType(
        calculate
          ? 'sizeCalculation must be a function'
          : 'give size or sizeCalculation, a positive integer, beside maxSize or maxEntrySize',
      );
    }
    const calculated = calculate(kept, key);
    if (!isPositive(calculated)) {
      throw wrongType(`sizeCalculation gave ${String(calculated)}; give a positive integer`);
    }
    return calculated;
  }

  /** Stores a value or fetch. `ended` is the fetch whose value is stored. */
  put(
    key: K,
    kept: V | Pending<V>,
    size: number,
    options: AnySetOptions<K, V>,
    ended?: Pending<V>,
  ): void {
    const { ages } = this;
    if (key === undefined) {
      throw wrongType('undefined is no key');
    }
    let slot = key === this.missed ? undefined : this.slots.find(key);
    this.missed = undefined;
    let { noUpdateTTL } = options;
    if (slot === undefined) {
      noUpdateTTL = false;
      slot = this.slots.add(key, kept, size);
      if (slot === undefined) {
        return;
      }
      this.#weigh(slot, size);
      if (!(kept instanceof Pending)) {
        this.told.came(kept, key, 'add');
      }
    } else if (!this.#exchange(slot, key, kept, size, options.noDisposeOnSet, ended)) {
      return;
    }
    ages.isTracking ||= options.ttl !== 0;
    if (ages.isTracking && !noUpdateTTL) {
      ages.begin(slot, options.ttl, options.start);
    }
  }

  /** Removes `key`. Returns whether it was held. */
  delete(key: K, reason: DisposeReason): boolean {
    const slot = this.slots.find(key);
    if (slot !== undefined) {
      this.#leave(slot, key, reason, 'deleted');
      this.slots.free(slot);
    }
    this.told.tell();
    return slot !== undefined;
  }

  /** Removes all entries. */
  clear(): void {
    this.missed = undefined;
    for (const slot of this.slots.inOrder()) {
      this.#leave(slot, this.keyAt(slot), 'delete', 'deleted');
    }
    this.slots.freeAll();
    this.told.tell();
  }

  /** Evicts entries until one had a value, and returns that value. */
  pop(): V | undefined {
    let value: V | undefined;
    while (value === undefined && this.slots.held !== 0) {
      value = valueOf(this.slots.evict() as V | Pending<V>);
    }
    this.told.tell();
    return value;
  }

  /** Replaces the value of a key. Returns whether the key is still held. */
  #exchange(
    slot: number,
    key: K,
    kept: V | Pending<V>,
    size: number,
    isSilent: boolean,
    ended: Pending<V> | undefined,
  ): boolean {
    const before = this.keptAt(slot);
    const value = this.valueAt(slot);
    if (before instanceof Pending && before !== ended) {
      this.told.ended(before, 'replaced');
    }
    if (!isSilent && value !== kept) {
      this.told.left(value, key, 'set');
    }
    this.weight -= this.sizeAt(slot);
    this.#sizes[slot] = 0;
    if (!this.slots.exchange(slot, kept, size)) {
      return false;
    }
    this.#weigh(slot, size);
    if (!(kept instanceof Pending)) {
      const how = value === undefined ? 'add' : value === kept ? 'update' : 'replace';
      this.told.came(kept, key, how);
    }
    return true;
  }

  #weigh(slot: number, size: number): void {
    if (this.isSized) {
      this.#sizes[slot] = size;
      this.weight += size;
    }
  }

  #evicted(slot: number): void {
    this.#leave(slot, this.keyAt(slot), 'evict', 'evicted');
  }

  #leave(slot: number, key: K, reason: DisposeReason, why: string): void {
    const kept = this.keptAt(slot);
    if (kept instanceof Pending) {
      this.told.ended(kept, why);
    }
    this.told.left(this.valueAt(slot), key, reason);
    this.weight -= this.sizeAt(slot);
    if (this.isSized) {
      this.#sizes[slot] = 0;
    }
    this.ages.end(slot);
  }
}

/** Returns the value in a slot; during a fetch the previous one. */
function valueOf<V>(kept: V | Pending<V>): V | undefined {
  return kept instanceof Pending ? kept.stale : kept;
}

/** Whether `number` is a whole number of at least 1. */
export function isPositive(number: unknown): number is number {
  return Number.isInteger(number) && (number as number) > 0;
}
