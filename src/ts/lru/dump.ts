/** Entries of `LRUCache` in lru-cache's format. */

import type { Entries } from './entries.js';
import type { LRUEntry } from './types.js';

/** Returns the entry of `key` with the rest of its TTL. */
export function infoOf<K, V>(entries: Entries<K, V>, key: K): LRUEntry<V> | undefined {
  const slot = entries.slots.find(key);
  if (slot === undefined) {
    return undefined;
  }
  const { age, start, ttl } = entries.ages.of(slot);
  const times = ttl !== 0 && start !== 0 ? { ttl: ttl - age, start: Date.now() } : {};
  return entryAt(entries, slot, times);
}

/** Returns all entries, the least recently used first. */
export function dumpOf<K, V>(entries: Entries<K, V>): [K, LRUEntry<V>][] {
  const { ages, slots } = entries;
  const dumped: [K, LRUEntry<V>][] = [];
  for (const slot of slots.inOrder()) {
    const { ttl, age } = ages.of(slot);
    const times = ages.isTracking ? { ttl, start: Math.floor(Date.now() - age) } : {};
    const entry = entryAt(entries, slot, times);
    if (entry !== undefined) {
      dumped.push([entries.keyAt(slot), entry]);
    }
  }
  return dumped;
}

function entryAt<K, V>(
  entries: Entries<K, V>,
  slot: number,
  times: Omit<LRUEntry<V>, 'value'>,
): LRUEntry<V> | undefined {
  const value = entries.valueAt(slot);
  if (value === undefined) {
    return undefined;
  }
  return { value, ...times, ...(entries.isSized && { size: entries.sizeAt(slot) }) };
}
