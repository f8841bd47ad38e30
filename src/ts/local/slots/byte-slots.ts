/** Slots whose keys and values are bytes in a storage, which is also their index. */

import { NO_SLOT, REMOVE } from './board.js';
import { SlotTable } from './slot-table.js';
import type { PairStore } from '../../base/storage.js';

/** The mark of a free slot, as in `src/index/slab.rs`. */
const FREE = NO_SLOT;

/** A pair is staged in the storage before it is written. Reads return copies. */
export class ByteSlots<V> extends SlotTable<V> {
  readonly place = this.index as PairStore;

  override isFree(slot: number): boolean {
    return this.markOf(slot) === FREE;
  }

  override keyAt(slot: number): string {
    return this.place.keyAt(slot);
  }

  override valueAt(slot: number): V {
    return this.place.valueAt(slot) as V;
  }

  override close(): void {
    super.close();
    this.place.free();
  }

  /** Stores the staged pair. If that fails, removes the entry. */
  protected override write(key: string, _: V, slot: number): void {
    try {
      this.place.put(key, slot);
    } catch (error) {
      this.core.act(REMOVE, slot, 0);
      this.place.delete(key, slot);
      throw error;
    }
  }

  protected override rewrite(key: string, value: V, slot: number): void {
    this.write(key, value, slot);
  }

  protected override forgetPair(): void {
    // The storage has already freed the pair.
  }
}
