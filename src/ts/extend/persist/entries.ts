/** Converts the entries of a cache to and from a form that can be stored. */

import type { ExtensionHost, Row, SavedEntry } from '../../base/extension.js';

/** Returns all fresh and stale entries, in the order of eviction as far as the policy has one. */
export function takeEntries(host: ExtensionHost): SavedEntry[] {
  const offset = host.offset();
  const rows = host.rows();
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
