/** The messages between the benchmark worker and its panel. */

/** The benchmark cases. */
export const CELLS = ['hit', 'mix', 'evict'] as const;
/** The caches that are compared. */
export const CONTESTANTS = ['tidecache lru', 'tidecache adaptive', 'lru-cache'] as const;

/** The job that the panel sends to the worker. */
export interface BenchJob {
  readonly size: number;
  readonly rounds: number;
}

/** One measurement. */
export interface Measured {
  readonly cell: (typeof CELLS)[number];
  readonly who: (typeof CONTESTANTS)[number];
  readonly round: number;
  readonly nanoseconds: number;
}
