/** Checks, weighs and copies values before they are stored. */

import { LRU, WEIGHT } from '../slots/board.js';
import { CacheSerializationError, describe, wrongType } from '../../base/errors.js';
import type { EntryTable } from './entry-table.js';
import { checkPair } from '../../base/inputs.js';
import { jittered, totalWeight, weightOf, type Lifetime, type Prepared } from './lifetime.js';
import type { PairStore } from '../../base/storage.js';

/** The writes of one cache. */
export class Writes<V> {
  readonly #table: EntryTable<V>;
  /** The storage of a cache of bytes. It copies and weighs by itself. */
  readonly #storage: PairStore | undefined;

  constructor(table: EntryTable<V>, storage: PairStore | undefined) {
    this.#table = table;
    this.#storage = storage;
  }

  /** Checks and copies a value that will be stored. Changes nothing. */
  prepare(key: string, value: V, lifetime: Lifetime): Prepared<V> {
    checkPair(key, value);
    const { config } = this.#table;
    const [weight, span] = [this.weigh(key, value), jittered(config, lifetime.ttl)];
    const stored = this.#copy(key, value);
    if (stored === undefined) {
      throw wrongType(`clone gave undefined for ${describe(key)}, which is a miss; give a copy`);
    }
    return { key, value: stored, lifetime, span, weight };
  }

  /** Returns the value to store. Errors of the program's own `clone` are passed on. */
  #copy(key: string, value: V): V {
    try {
      return this.#table.copy(value);
    } catch (cause) {
      if (this.#table.config.hasOwnClone || (cause as Error).name !== 'DataCloneError') {
        throw cause;
      }
      const shown = this.#table.callbacks.displayKey(key);
      throw new CacheSerializationError(
        'ERR_CACHE_SERIALIZATION',
        `clone cannot copy the value of ${describe(shown)}; store plain data, or give a function`,
        { cause, key: shown },
      );
    }
  }

  /** Returns the weight of an entry; 0 without `weigh`. Bytes are staged for the next write. */
  weigh(key: string, value: V): number {
    const { callbacks, config } = this.#table;
    this.#table.checkOpen();
    return this.#storage === undefined
      ? weightOf(config, callbacks.displayKey(key), value)
      : this.#storage.stage(key, value);
  }

  /** Reserves memory for prepared values. */
  reserve(prepared: readonly Prepared<V>[]): void {
    this.#table.checkOpen();
    this.#storage?.reserve(prepared.map(({ weight }) => weight));
  }

  /** Stores a prepared value; false if a condition failed or it is too heavy. */
  put({ key, value, lifetime, span, weight }: Prepared<V>, now: number): boolean {
    const table = this.#table;
    const storage = this.#storage;
    if (storage === undefined) {
      return table.put(key, value, table.slots.index.find(key), lifetime, span, weight, now);
    }
    const staged = this.stage(key, value);
    return table.put(key, value, storage.found, lifetime, span, staged, now);
  }

  /** Stages bytes. Returns their weight for the core, which needs it only if there is a limit. */
  stage(key: string, value: V): number {
    const weight = this.weigh(key, value);
    return this.#table.config.maxWeight === Infinity ? 0 : weight;
  }

  /**
   * Stores prepared values with the same conditions. If they have none and fit into the cache
   * together, none of them evicts another or is refused.
   */
  putAll(prepared: readonly Prepared<V>[], now: number): void {
    const isConditional = prepared[0]?.lifetime.conditional === true;
    for (const each of isConditional ? prepared : this.#makeRoom(prepared, now)) {
      this.put(each, now);
    }
  }

  /**
   * Makes room for all of `prepared`, if they fit into the cache together. Returns what to store.
   * O(1) if there is room, else O(n).
   */
  #makeRoom(prepared: readonly Prepared<V>[], now: number): readonly Prepared<V>[] {
    const { config, slots } = this.#table;
    const { maxSize, maxWeight } = config;
    const isRoomFor = (entries: number, weight: number): boolean =>
      slots.posted(WEIGHT) + weight <= maxWeight && slots.size + entries <= maxSize;
    if (isRoomFor(prepared.length, totalWeight(prepared))) {
      return prepared;
    }
    // Each key once, with its last value.
    const last = new Map<string, Prepared<V>>();
    for (const each of prepared) {
      last.delete(each.key);
      last.set(each.key, each);
    }
    const sets = [...last.values()];
    const weight = totalWeight(sets);
    if (sets.length > maxSize || weight > maxWeight) {
      return prepared;
    }
    const replaced = sets.flatMap(({ key }) => slots.index.find(key) ?? []);
    // LRU never evicts what was just written.
    const isKept = this.#table.slots.policy === LRU && replaced.length === 0;
    if (isKept || isRoomFor(sets.length - replaced.length, weight)) {
      return sets;
    }
    // Entries that will be replaced are removed first, so that they do not count.
    for (const slot of replaced) {
      slots.remove(slot, slots.deadlineOf(slot) > now ? 'replaced' : 'expired');
    }
    slots.sweep(now);
    while (!isRoomFor(sets.length, weight)) {
      slots.evictNext(now);
    }
    return sets;
  }
}
