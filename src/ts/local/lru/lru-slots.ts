/**
 * The slots of an `LRUCache`, with keys of any type and without deadlines.
 *
 * lru-cache keeps stale entries until they are read or evicted. So entries never expire here, and
 * `entries.ts` has their TTLs.
 *
 * `LRUCache` is not built on `TTLCache`, which takes only string keys and has other rules for
 * expiry. A full `LRUCache` evicts by use alone, since it can serve stale entries.
 */

import { EVICT, LRU, NO_SLOT, REMOVALS } from '../slots/board.js';
import type { HashIndex } from '../slots/hash-index.js';
import { hashOf } from '../../base/hash.js';
import { refreshViews, words } from '../../wasm/memory.js';
import type { Config } from '../../base/options.js';
import { SlotTable } from '../slots/slot-table.js';
import type { EvictionPolicy } from '../../base/types.js';
import { Order } from './order.js';

/** Keys and values in slots. A slot is free if it has no value; its key may be `undefined`. */
export class LruSlots extends SlotTable<unknown> {
  declare index: HashIndex;
  /** The last key that was not found, if it was not added since; `undefined`: none. */
  missed: unknown;
  /** Created by an iteration, and dropped when its log is full. */
  #order: Order | undefined;

  /** `evicted` is called for each victim of the policy, before its key and value are dropped. */
  constructor(max: number, maxSize: number, policy: EvictionPolicy, evicted: (at: number) => void) {
    super({
      policy,
      maxSize: max || Infinity,
      maxWeight: maxSize || Infinity,
      // `SlotTable` only checks whether this is set.
      weigh: maxSize === 0 ? undefined : Number,
      random: Math.random,
    } as unknown as Config<unknown>);
    this.onRemoval = (slot, reason) => {
      if (reason !== 'replaced') this.#order?.remove(slot);
      if (reason === 'evicted') evicted(slot);
    };
  }

  /** Returns the slot of `key`, which may be of any type. */
  find(key: unknown): number | undefined {
    const { index } = this;
    const slot = typeof key === 'string' ? index.find(key) : index.map?.find(key as string);
    if (slot === undefined) {
      this.missed = key;
    }
    return slot;
  }

  /** Replaces the value in `slot` without updating its recency. */
  setValueAt(slot: number, value: unknown): void {
    this.pairs[2 * slot + 1] = value;
  }

  override use(slot: number): void {
    super.use(slot);
    if (this.policy === LRU) {
      this.#noteNewest(slot);
    }
  }

  override miss(key: unknown): void {
    // The index hashes only strings. It keeps a `Map` for good once another key was stored.
    const { index } = this;
    if (typeof key === 'string' || (index.map !== undefined && !index.isSampling)) {
      super.miss(key as string);
    }
  }

  /** Stores a new entry. Returns its slot, `undefined` if the policy does not admit it. */
  add(key: unknown, value: unknown, weight: number): number | undefined {
    this.missed = undefined;
    if (typeof key !== 'string') {
      this.index.keepMap();
    }
    const slot = this.insert(key as string, value, 0, Infinity, weight);
    if (slot === NO_SLOT) {
      return undefined;
    }
    this.#noteNewest(slot);
    return slot;
  }

  /** Replaces the value and weight of an entry. Returns whether the policy keeps it. */
  exchange(slot: number, value: unknown, weight: number): boolean {
    if (this.policy === LRU && this.config.weigh === undefined) {
      this.use(slot);
      this.setValueAt(slot, value);
    } else if (this.replace(this.keyAt(slot), value, slot, 0, Infinity, weight) === NO_SLOT) {
      this.#order?.remove(slot);
      return false;
    } else if (this.policy === LRU) {
      this.#noteNewest(slot);
    }
    return true;
  }

  override clear(): void {
    super.clear();
    this.#dropOrder();
  }

  /**
   * Returns the used slots that `isWanted` accepts, the least recently used first. Only LRU and
   * FIFO have an order. O(n log n).
   */
  inOrder(isWanted?: (slot: number) => boolean): number[] {
    const slots: number[] = [];
    for (let slot = 0; 2 * slot < this.pairs.length; slot++) {
      if (this.valueAt(slot) !== undefined && (isWanted === undefined || isWanted(slot))) {
        slots.push(slot);
      }
    }
    // Packs slot and mark into one number: a sort without a comparator is several times faster.
    const halves = new Uint32Array(2 * slots.length);
    slots.forEach((slot, at) => {
      halves[2 * at] = slot;
      halves[2 * at + 1] = this.markOf(slot)!;
    });
    new BigUint64Array(halves.buffer).sort();
    return slots.map((_, at) => halves[2 * at]!);
  }

  /** Starts an iteration: see {@link Order.walk}. */
  walk(isNewestFirst: boolean): () => number | undefined {
    this.#order ??= new Order(this.inOrder(), this.pairs);
    return this.#order.walk(isNewestFirst);
  }

  /** Evicts the policy's victim and returns its value. The cache must not be empty. */
  evict(): unknown {
    this.core.act(EVICT, this.nextStamp(), 0);
    refreshViews();
    const slot = words[words[this.board + REMOVALS]! >>> 2]!;
    const kept = this.valueAt(slot);
    this.applyRemovals();
    return kept;
  }

  protected override hashKey(key: unknown): number {
    return hashOf(textOf(key), this.seed);
  }

  #noteNewest(slot: number): void {
    if (this.#order?.append(slot) === false) {
      this.#dropOrder();
    }
  }

  #dropOrder(): void {
    this.#order?.close();
    this.#order = undefined;
  }
}

/** A number for each object that was a key, so that policies recognise it. */
const numbers = new WeakMap<object, number>();
let numbered = 0;

/** Returns a text for a key of any type. Policies add up the uses of keys with the same text. */
function textOf(key: unknown): string {
  if (Object(key) !== key) {
    return typeof key === 'string' ? key : `${typeof key} ${String(key)}`;
  }
  if (!numbers.has(key as object)) {
    numbers.set(key as object, ++numbered);
  }
  return `object ${numbers.get(key as object)}`;
}
