/** Converts the entries of a cache to and from a form that can be stored. */

import type { ExtensionHost, Path, Row, SavedEntry } from '../../../base/extension.js';

/**
 * Returns the fresh and stale entries of these keys, by default of all, in the order of eviction as
 * far as the policy has one.
 */
export function takeEntries(host: ExtensionHost, paths?: readonly Path[]): SavedEntry[] {
  const offset = host.offset();
  const rows = host.rows(paths);
  rows.sort((a, b) => a[4] - b[4] || a[2] - b[2]);
  return rows.map(([path, value, created, fresh, , slide, whileRevalidate, ifError, tags]) => ({
    path,
    value,
    createdAt: created - offset,
    expiresAt: fresh - offset,
    slide,
    whileRevalidate,
    ifError,
    tags,
  }));
}

/**
 * Stores entries, ordered with the first to be evicted first, except those whose stale windows have
 * ended. Returns how many were stored; some may have been evicted again. If it throws, nothing has
 * changed.
 */
export function putEntries(host: ExtensionHost, entries: readonly SavedEntry[]): number {
  const now = host.now();
  const offset = host.offset();
  const rows: Row[] = [];
  for (const { path, value, createdAt, expiresAt, ...rest } of entries) {
    const { slide, whileRevalidate, ifError, tags } = rest;
    const fresh = expiresAt + offset;
    if (fresh + Math.max(whileRevalidate, ifError) > now) {
      rows.push([path, value, createdAt + offset, fresh, 0, slide, whileRevalidate, ifError, tags]);
    }
  }
  return host.load(rows);
}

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
