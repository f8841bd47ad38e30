/**
 * How many values a listing reads concurrently. Redis counts unsent replies toward `maxmemory`, so
 * reading many large values together would evict other keys.
 */

const BYTES_MAX = 4 * 2 ** 20;
const COUNT_MAX = 64;
/** A few small values say little about the next ones, so a batch grows by at most this factor. */
const GROWTH = 4;

/** Sizes each batch of a listing by the values of the previous one. */
export class BatchSize {
  /** How many values the next batch reads. */
  count = 1;

  /** Records that a batch of `count` values had `bytes` in total. */
  noteBatch(count: number, bytes: number): void {
    const fitting = Math.max(1, Math.floor((count * BYTES_MAX) / bytes));
    const grown = Math.max(this.count, GROWTH * count);
    this.count = Math.min(COUNT_MAX, fitting, grown);
  }
}
