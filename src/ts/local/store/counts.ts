/** The counters of a cache. */

import type { CacheStats } from '../../base/types.js';

/** Counters since the cache was made, and its current size. */
export type Counts = Omit<CacheStats, 'hitRate'>;

/** A namespace as `tidecache/metrics` sees it. */
export interface MeasuredSpace {
  readonly prefix: string;
  readonly counts: Counts;
}

/** The data that a cache passes to `tidecache/metrics`. */
export interface Metrics {
  readonly name: string;
  readonly counts: Counts;
  /** Shared by a cache and its namespaces: lists them, and returns keys as users see them. */
  readonly of: {
    readonly namespaces: { all(): readonly MeasuredSpace[] } | undefined;
    displayKey(key: string): string;
  };
  /** The prefix of the namespace whose metrics were requested, `''` for a cache. */
  readonly prefix: string;
}

/** The counters of an unused cache. */
export const NO_COUNTS: Counts = {
  hits: 0,
  misses: 0,
  staleHits: 0,
  loads: 0,
  loadErrors: 0,
  coalesced: 0,
  evictions: 0,
  expirations: 0,
  items: 0,
  weight: 0,
  wasmBytes: 0,
};

/** Returns the counters since `before`, frozen. */
export function snapshot(counts: Counts, before: Counts): CacheStats {
  const since = { ...counts, hitRate: 0 };
  for (const name of Object.keys(NO_COUNTS).slice(0, 8) as (keyof Counts)[]) {
    since[name] -= before[name];
  }
  const { hits, misses } = since;
  since.hitRate = hits === 0 ? 0 : hits / (hits + misses);
  return Object.freeze(since);
}
