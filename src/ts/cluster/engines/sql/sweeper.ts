/**
 * Removes expired rows, and those beyond `maxSize`, in small batches.
 *
 * Writes start the sweeps, and do not wait for them. There is no timer, so an idle cache lets its
 * process end and its database sleep.
 *
 * Rows are evicted in the order of their column `used`. A hit writes nothing: the sweeper remembers
 * its key, and updates the column before it evicts. That keeps the markers of tags in use, which
 * are written once and read with each of their entries. The first sweep of a process updates the
 * column too, since a short script seldom lives until it evicts.
 *
 * Evicting by expiry would let the markers crowd out their entries, which they outlive.
 */

import { outsideRequest } from '../../../base/platform.js';

/** The statements of a sweep. Those that remove rows resolve with how many they have removed. */
export interface SweptTable {
  removeExpired(most: number): Promise<number>;
  markUsed(keys: readonly string[]): Promise<void>;
  /** Resolves with the lowest `used` among the `count` highest; `undefined` if there are fewer. */
  findCutoff(count: number): Promise<number | undefined>;
  removeUsedBefore(cutoff: number, most: number): Promise<number>;
}

const BATCH_ROWS = 200;
/** A sweep follows this many writes, or the first write after this time. */
const SWEEP_WRITES = 200;
const SWEEP_INTERVAL_MS = 1000;
/** Expiry and eviction each start no further batch after this time. The next sweep continues. */
const SWEEP_MS_MAX = 200;
/**
 * A *check* of `maxSize` finds the *cutoff*: the value of `used` below which rows are evicted. That
 * reads `maxSize` entries of an index, so only a sweep after many writes does it.
 */
const CHECKS_PER_MAX_SIZE = 20;
const CHECK_WRITES_MAX = 2000;
/** How many keys of hits are remembered between two checks. */
const HITS_MAX = 1000;

/** The sweeps of one driver. */
export class Sweeper {
  readonly #table: SweptTable;
  readonly #maxSize: number;
  /** The number of writes between two checks. */
  readonly #checkWrites: number;
  readonly #hitsMax: number;
  /** The keys that were read and are not marked as used yet, the latest last. */
  readonly #hits = new Set<string>();
  #writesToSweep = 0;
  #writesToCheck: number;
  /** When the last sweep began. */
  #sweptAt = -Infinity;
  /** The cutoff of an eviction that is not finished. */
  #cutoff: number | undefined;
  #running: Promise<void> | undefined;

  constructor(table: SweptTable, maxSize: number) {
    this.#table = table;
    this.#maxSize = maxSize;
    const hasLimit = maxSize < Infinity;
    this.#checkWrites = Math.min(Math.ceil(maxSize / CHECKS_PER_MAX_SIZE), CHECK_WRITES_MAX);
    this.#hitsMax = hasLimit ? Math.min(Math.floor(maxSize / 2), HITS_MAX) : 0;
    // With a random start, scripts that each write one row check as often as one long process.
    this.#writesToCheck = hasLimit ? Math.random() * this.#checkWrites : Infinity;
  }

  /** Records that a read has found a row. */
  noteHit(key: string): void {
    if (this.#hitsMax === 0) {
      return;
    }
    this.#hits.delete(key);
    this.#hits.add(key);
    if (this.#hits.size > this.#hitsMax) {
      this.#hits.delete(this.#hits.values().next().value!);
    }
  }

  /** Records a write, and starts a sweep if one is due. */
  noteWrite(): void {
    this.#writesToSweep--;
    this.#writesToCheck--;
    const hasWaited = performance.now() - this.#sweptAt > SWEEP_INTERVAL_MS;
    if (this.#writesToSweep <= 0 || this.#writesToCheck <= 0 || hasWaited) {
      this.#running ??= outsideRequest(() => this.#run());
    }
  }

  /** Resolves when no sweep is running. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    try {
      // A burst of writes may outrun a sweep, and no later write may come.
      do {
        await this.#sweep();
      } while (this.#writesToCheck <= 0);
    } catch {
      // The calls of the cache meet the same failure and report it. A later write tries again.
    } finally {
      this.#running = undefined;
    }
  }

  async #sweep(): Promise<void> {
    const isFirst = this.#sweptAt === -Infinity;
    const isCheckDue = this.#writesToCheck <= 0;
    if (isCheckDue) {
      this.#writesToCheck = this.#checkWrites;
    }
    this.#writesToSweep = SWEEP_WRITES;
    this.#sweptAt = performance.now();
    await this.#inBatches(() => this.#table.removeExpired(BATCH_ROWS));
    if (isFirst || isCheckDue) {
      await this.#markHits();
    }
    if (isCheckDue) {
      this.#cutoff = await this.#table.findCutoff(this.#maxSize);
    }
    const cutoff = this.#cutoff;
    if (cutoff !== undefined) {
      const isDone = await this.#inBatches(() => this.#table.removeUsedBefore(cutoff, BATCH_ROWS));
      this.#cutoff = isDone ? undefined : cutoff;
    }
  }

  async #markHits(): Promise<void> {
    const hits = [...this.#hits];
    this.#hits.clear();
    if (hits.length > 0) {
      await this.#table.markUsed(hits);
    }
  }

  /** Resolves with whether all rows are removed. If the time is up, another sweep is due. */
  async #inBatches(remove: () => Promise<number>): Promise<boolean> {
    const endsAt = performance.now() + SWEEP_MS_MAX;
    while ((await remove()) === BATCH_ROWS) {
      if (performance.now() > endsAt) {
        this.#writesToSweep = 0;
        return false;
      }
    }
    return true;
  }
}
