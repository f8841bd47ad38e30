/** Iterates over the entries of a cache in the order of their use. */

import type { Entries } from './entries.js';
import { Pending } from './pending.js';

/** The options of a cache that determine which entries are visible. */
export interface Visibility {
  readonly allowStale: boolean;
  readonly ttlResolution: number;
}

/**
 * Yields the slots of visible entries, in their order at the start. Entries that are used or added
 * meanwhile do not come again, and removed ones are left out.
 */
export function* freshSlots<K, V>(
  { slots, ages }: Entries<K, V>,
  isNewestFirst: boolean,
  { allowStale, ttlResolution }: Visibility,
): Generator<number> {
  const order = slots.inOrder();
  const keys = order.map((slot) => slots.keyAt(slot));
  for (let at = 0; at < order.length; at++) {
    const place = isNewestFirst ? order.length - 1 - at : at;
    const slot = order[place]!;
    if (Object.is(slots.keyAt(slot), keys[place])) {
      if (allowStale || !ages.isStale(slot, ttlResolution)) {
        yield slot;
      }
    }
  }
}

/** Yields keys and values in the same way, without fetches in progress. */
export function* freshPairs<K, V>(
  entries: Entries<K, V>,
  isNewestFirst: boolean,
  seeing: Visibility,
): Generator<[K, V], void, unknown> {
  for (const slot of freshSlots(entries, isNewestFirst, seeing)) {
    const kept = entries.keptAt(slot);
    if (kept !== undefined && !(kept instanceof Pending)) {
      yield [entries.keyAt(slot), kept];
    }
  }
}
