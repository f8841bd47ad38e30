/** Converts the entries of a cache to and from a form that can be stored. */

import type { Path, SavedEntry } from '../../../base/extension.js';

/** Whether an entry is fresh or stale at `now`, in milliseconds since the epoch. */
export function isAlive(entry: SavedEntry, now: number): boolean {
  return entry.expiresAt + Math.max(entry.whileRevalidate, entry.ifError) > now;
}

/**
 * Returns a tombstone: an entry that has expired on every clock. It takes the place of an earlier
 * entry of its key, and no version of the package loads it.
 */
export function tombstone(path: Path, createdAt = 0): SavedEntry {
  const spans = { slide: 0, whileRevalidate: 0, ifError: 0 };
  return { path, value: '', createdAt, expiresAt: -Number.MAX_VALUE, ...spans, tags: [] };
}

/** Whether {@link tombstone} has made an entry. */
export function isTombstone(entry: SavedEntry): boolean {
  return entry.expiresAt === -Number.MAX_VALUE;
}
