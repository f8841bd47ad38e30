/**
 * The slots of an `LRUCache`, with keys of any type and without deadlines.
 *
 * lru-cache keeps stale entries until they are read or evicted in their turn. So
 * `src/ts/lru/ages.ts` has the TTLs, and the entries in the slots never expire.
 */

import { EVICT, NO_SLOT, REMOVALS, REMOVE } from '../slots/board.js';
import type { KeyIndex } from '../base/key-index.js';
import { refreshViews, words } from '../wasm/memory.js';
import { readOptions } from '../base/options.js';
import { SlotTable } from '../slots/slot-table.js';
import { EvictionPolicy } from '../base/types.js';
import { AnyIndex } from './any-index.js';

/** Called when the policy evicts the entry of a slot, before its key and value are dropped. */
export type OnEviction = (slot: number) => void;

/** Keys and values in slots, in the order of their use. */
export class LruSlots extends SlotTable<unknown> {
  /** Number of entries. */
  held = 0;
  readonly #isOrdered: boolean;
  readonly #marksOnly: boolean;

  constructor(
    max: number,
    maxWeight: number | undefined,
    policy: EvictionPolicy,
    leaving: OnEviction,
  ) {
    const config = readOptions({
      ...(max !== 0 && { maxSize: max }),
      ...(maxWeight !== undefined && { maxWeight, weigh: () => 1 }),
      defaultTtl: Infinity,
      evictionPolicy: policy,
    });
    super(config);
    this.onRemoval = (slot, reason) => {
      if (reason !== 'replaced') {
        this.held--;
        leaving(slot);
      }
    };
    this.#isOrdered = policy === EvictionPolicy.LRU || policy === EvictionPolicy.FIFO;
    this.#marksOnly = policy === EvictionPolicy.LRU && maxWeight === undefined;
  }

  /** Returns the slot of `key`, which may be of any type. */
  find(key: unknown): number | undefined {
    return this.index.find(key as string);
  }

  /** Replaces the value in `slot`. Not a use. */
  setValueAt(slot: number, value: unknown): void {
    this.pairs[2 * slot + 1] = value;
  }

  /** Records a use. */
  useSlot(slot: number): void {
    this.use(slot);
  }

  /** Stores a new entry. Returns its slot, `undefined` if the policy refuses it. */
  add(key: unknown, value: unknown, weight: number): number | undefined {
    const slot = this.insert(key as string, value, 0, Infinity, weight);
    if (slot === NO_SLOT) {
      return undefined;
    }
    this.held++;
    return slot;
  }

  /** Replaces the value and weight of an entry. Returns whether the policy keeps it. */
  exchange(slot: number, value: unknown, weight: number): boolean {
    if (this.#marksOnly) {
      this.use(slot);
      this.setValueAt(slot, value);
      return true;
    }
    const key = this.keyAt(slot);
    const kept = this.replace(key, value, slot, 0, Infinity, weight) !== NO_SLOT;
    if (!kept) {
      this.held--;
    }
    return kept;
  }

  /** Frees `slot` without a callback. */
  free(slot: number): void {
    const key = this.keyAt(slot);
    this.core.act(REMOVE, slot, 0);
    this.index.delete(key, slot);
    this.forgetPair(slot);
    this.held--;
  }

  /** Frees all slots without callbacks. */
  freeAll(): void {
    this.clear();
    this.held = 0;
  }

  /**
   * Returns the used slots, the least recently used first. Only LRU and FIFO have an order. O(n log
   * n).
   */
  inOrder(): number[] {
    const slots: number[] = [];
    for (let slot = 0; 2 * slot < this.pairs.length; slot++) {
      if (this.pairs[2 * slot] !== undefined) {
        slots.push(slot);
      }
    }
    if (this.#isOrdered) {
      slots.sort((one, other) => this.markOf(one)! - this.markOf(other)!);
    }
    return slots;
  }

  /** Evicts the policy's victim and returns its value. The cache must not be empty. */
  evict(): unknown {
    this.core.act(EVICT, this.nextStamp(), 0);
    refreshViews();
    const slot = words[words[this.board + REMOVALS]! >>> 2]!;
    const kept = this.valueAt(slot);
    this.playRemovals();
    return kept;
  }

  protected override makeIndex(maxSize: number): KeyIndex {
    return new AnyIndex(maxSize, this.pairs, this.seed, this);
  }
}
