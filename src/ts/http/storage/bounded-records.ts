/**
 * The records of one cache name in memory, within its limits. Methods return the ids of removed
 * records, whose bodies the caller deletes.
 */

import type { BucketLimits } from './bucket-host.js';
import { openIndex } from './byte-index.js';
import type { ByteIndex } from './ranked-index.js';
import { isNewer, weightOf, type StoredRecord } from './record.js';
import { Records, slotOf, type VariantOf } from './records.js';

/** Most variants of one URL and user. A new one evicts the oldest. */
const VARIANTS_MAX = 1_000;

/** Records within limits. */
export class BoundedRecords {
  readonly #records = new Records();
  readonly #index: ByteIndex;
  readonly #evicted: (record: StoredRecord) => void;
  #maxBytes: number;

  constructor(limits: BucketLimits, evicted: (record: StoredRecord) => void) {
    this.#maxBytes = limits.maxBytes;
    this.#index = openIndex(limits, limits.policy);
    this.#evicted = evicted;
  }

  /** The current limit in bytes. */
  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** Size of the bodies and heads in bytes. */
  get bytes(): number {
    return this.#index.bytes;
  }

  /** Number of records. */
  get size(): number {
    return this.#records.size;
  }

  /** Returns the records of a key, the newest first; with `variantOf` only those that may match. */
  find(key: string, variantOf?: VariantOf): readonly StoredRecord[] {
    return this.#records.find(key, variantOf);
  }

  /** Returns how many records a key has. */
  count(key: string): number {
    return this.#records.count(key);
  }

  /** Returns all records. */
  all(): StoredRecord[] {
    return this.#records.all();
  }

  /** Returns all opaque records except the newest `count`. */
  opaqueAfter(count: number): StoredRecord[] {
    return this.#records.opaqueAfter(count);
  }

  /** Whether a record, with this head or another, is still the one of its slot. */
  has(record: StoredRecord): boolean {
    return this.#records.at(slotOf(record))?.id === record.id;
  }

  /** Records a use. */
  touch(record: StoredRecord): void {
    this.#index.touch(slotOf(record));
  }

  /** Removes a record. */
  delete(record: StoredRecord): void {
    this.#records.delete(record);
    this.#index.delete(slotOf(record));
  }

  /** Removes records and returns their ids. */
  deleteAll(records: readonly StoredRecord[]): string[] {
    for (const record of records) {
      this.delete(record);
    }
    return records.map(({ id }) => id);
  }

  /** Adds a new record or replaces its head, unless the policy refuses it. */
  admit(record: StoredRecord): { stored: boolean; gone: string[] } {
    const result = this.#add(record);
    const oldest = this.#records.oldestBeyond(record.key, VARIANTS_MAX);
    if (oldest !== undefined) {
      this.#index.delete(slotOf(oldest));
      result.gone.push(...this.#evict([slotOf(oldest)]));
    }
    return result;
  }

  #add(record: StoredRecord): { stored: boolean; gone: string[] } {
    const slot = slotOf(record);
    const before = this.#records.at(slot);
    const { stored, victims } = this.#index.put(slot, weightOf(record));
    const gone = this.#evict(victims);
    if (before !== undefined && before.id !== record.id) {
      gone.push(before.id);
    }
    if (stored) {
      this.#records.add(record);
    } else {
      this.#records.delete(before);
    }
    return { stored, gone };
  }

  /** Adds a record that another context has stored. Returns the ids of removed ones. */
  take(record: StoredRecord): string[] {
    const before = this.#records.at(slotOf(record));
    const isSame = before?.id === record.id;
    if (
      before !== undefined &&
      (isSame ? before.receivedAt >= record.receivedAt : isNewer(before, record))
    ) {
      // If two contexts have stored a record at the same time, both keep the newer one.
      return isSame ? [] : [record.id];
    }
    const first = this.#add(record);
    if (first.stored) {
      return first.gone;
    }
    // The other context's policy has accepted it. If this one refuses it, others are evicted for
    // it.
    const weight = weightOf(record);
    const gone = [...first.gone, ...(weight <= this.#maxBytes ? this.free(weight) : [])];
    const second = this.#add(record);
    return [...gone, ...second.gone, ...(second.stored ? [] : [record.id])];
  }

  /** Changes the limit in bytes. Returns the ids of evicted records. */
  fit(maxBytes: number): string[] {
    this.#maxBytes = Math.max(1, Math.floor(maxBytes));
    return this.#evict(this.#index.resize(this.#maxBytes));
  }

  /** Evicts records until `bytes` are free, at least one. */
  free(bytes: number): string[] {
    const target = Math.min(this.#maxBytes - bytes, this.bytes - 1);
    const gone = this.#evict(this.#index.resize(Math.max(1, Math.floor(target))));
    this.#index.resize(this.#maxBytes);
    return gone;
  }

  /** Removes the victims of the index and returns their ids. */
  #evict(slots: readonly string[]): string[] {
    return slots.flatMap((slot) => {
      const record = this.#records.at(slot);
      if (record === undefined) {
        return [];
      }
      this.#records.delete(record);
      this.#evicted(record);
      return [record.id];
    });
  }
}
