/**
 * The records of one cache name in memory, by key and by slot. A slot is a variant, or a part of
 * one.
 */

import { fieldOf } from '../rules/fields.js';
import { RankedIndex, RANKS, type ByteIndex, type IndexLimits } from './ranked-index.js';
import type { StoredRecord } from './record.js';
import { openSlots, SLOT_POLICIES } from './slot-index.js';

/** Returns the slot of a record. Parts have slots of their own beside the whole response. */
export const slotOf = ({ key, variant, part }: StoredRecord): string =>
  part === undefined ? `${key}\n${variant}` : `${key}\n${variant}\n${part.is}`;

/**
 * Returns the variant that a request selects among responses with this `Vary`; `undefined`: none.
 */
export type VariantOf = (vary: string | undefined) => string | undefined;

/** The records of one key. */
interface Variants {
  readonly whole: Set<StoredRecord>;
  readonly parts: Set<StoredRecord>;
  /** All values of `Vary` that its responses have or had. */
  readonly varies: Set<string | undefined>;
}

/** The records, one in each slot. */
export class Records {
  readonly #bySlot = new Map<string, StoredRecord>();
  readonly #byKey = new Map<string, Variants>();

  /** Number of records. */
  get size(): number {
    return this.#bySlot.size;
  }

  /** Returns all records. */
  all(): StoredRecord[] {
    return [...this.#bySlot.values()];
  }

  /** Returns the record of a slot. */
  at(slot: string): StoredRecord | undefined {
    return this.#bySlot.get(slot);
  }

  /** Returns how many records a key has. */
  count(key: string): number {
    const { whole, parts } = this.#kinOf(key);
    return whole.size + parts.size;
  }

  /**
   * Returns the records of a key, the newest first. With `variantOf`, only parts and the selected
   * variants are returned, and other variants cost no time.
   */
  find(key: string, variantOf?: VariantOf): readonly StoredRecord[] {
    const { whole, parts, varies } = this.#kinOf(key);
    const variants = variantOf && new Set(Array.from(varies, variantOf));
    const chosen = variants
      ? Array.from(variants, (variant) => this.at(`${key}\n${variant}`) ?? []).flat()
      : whole;
    return [...chosen, ...parts].reverse().sort((a, b) => b.receivedAt - a.receivedAt);
  }

  /** Returns the oldest whole response of a key that has more than `count`. */
  oldestBeyond(key: string, count: number): StoredRecord | undefined {
    const { whole } = this.#kinOf(key);
    return whole.size > count ? whole.values().next().value : undefined;
  }

  /** Returns all opaque records except the newest `count`. */
  opaqueAfter(count: number): StoredRecord[] {
    const opaque = this.all().filter(({ isOpaque }) => isOpaque);
    return opaque.sort((a, b) => b.receivedAt - a.receivedAt).slice(count);
  }

  /** Adds a record and replaces the one in its slot. */
  add(record: StoredRecord): void {
    this.delete(record);
    this.#bySlot.set(slotOf(record), record);
    const kin = this.#kinOf(record.key);
    this.#byKey.set(record.key, kin);
    kin[record.part ? 'parts' : 'whole'].add(record);
    kin.varies.add(fieldOf(record.headers, 'vary'));
    // Old values are dropped, because each lookup tries all of them.
    if (kin.varies.size > 2 * this.count(record.key) + 8) {
      kin.varies.clear();
      for (const { headers } of [...kin.whole, ...kin.parts]) {
        kin.varies.add(fieldOf(headers, 'vary'));
      }
    }
  }

  /** Removes the record in the slot of `record`, if there is one. */
  delete(record: StoredRecord | undefined): void {
    const held = record && this.at(slotOf(record));
    if (held !== undefined) {
      const { whole, parts } = this.#kinOf(held.key);
      this.#bySlot.delete(slotOf(held));
      whole.delete(held);
      parts.delete(held);
      if (this.count(held.key) === 0) {
        this.#byKey.delete(held.key);
      }
    }
  }

  #kinOf(key: string): Variants {
    return this.#byKey.get(key) ?? { whole: new Set(), parts: new Set(), varies: new Set() };
  }
}

/** Returns the names of the policies. */
export const policyNames = (): string[] => [...new Set([...Object.keys(RANKS), ...SLOT_POLICIES])];

/** Returns an index with a policy. The name must be valid. */
export function openIndex(limits: IndexLimits, policy = 'frecency'): ByteIndex {
  return openSlots(limits, policy) ?? new RankedIndex(limits, RANKS[policy as keyof typeof RANKS]);
}
