/**
 * Divides half of the browser's quota among the buckets of a cache, in proportion to their limits.
 * The precache comes first and is never evicted.
 */

import type { Bucket } from './bucket.js';
import type { HttpConfig } from './options.js';
import { LATER_MS } from './response-store.js';
import { cacheStorage } from './storage.js';

/** Name of the bucket with precached files. */
export const PRECACHE = 'precache';

/** After the quota was exceeded, this part of the limits is used. */
const SHRUNK = 0.8;

/** The cache with the buckets. */
interface BucketOwner {
  readonly config: HttpConfig;
  readonly isClosed: boolean;
  /** Returns the sizes of the precached files that are in no bucket. */
  precached(): readonly number[];
  /** Returns all buckets, opened. */
  all(): Promise<readonly Bucket[]>;
  /** Makes `close` wait for `work`. */
  track(work: Promise<unknown>): Promise<unknown>;
}

/** Divides the quota, and frees space. */
export class Quota {
  readonly #engine: BucketOwner;
  #left = 1;
  #isPlanned = false;

  constructor(engine: BucketOwner) {
    this.#engine = engine;
  }

  /** Divides the quota again, after a delay, because a request may be waiting. */
  plan(): void {
    if (!this.#isPlanned && this.#engine.config.storage === 'auto' && cacheStorage()) {
      this.#isPlanned = true;
      setTimeout(() => {
        this.#isPlanned = false;
        void (this.#engine.isClosed || this.#engine.track(this.#divide()));
      }, LATER_MS);
    }
  }

  /**
   * Evicts responses with twice `bytes` in total, from each bucket in proportion to its size.
   * Returns false, and evicts none, if that were more than everything.
   */
  async make(bytes: number): Promise<boolean> {
    const buckets = evictable(await this.#engine.all());
    const held = sum(buckets, (bucket) => bucket.bytes);
    if (bytes > held / 2) {
      return false;
    }
    const part = Math.min(0.5, (2 * bytes) / held);
    await Promise.all(buckets.map((bucket) => bucket.give(bucket.bytes * part)));
    this.#left = SHRUNK;
    await this.#divide();
    return true;
  }

  async #divide(): Promise<void> {
    const { config } = this.#engine;
    const isOfBrowser = config.storage === 'auto' && cacheStorage() !== undefined;
    const { quota = Infinity } = isOfBrowser ? await estimate() : {};
    const all = await this.#engine.all();
    const buckets = evictable(all);
    // Buckets of other contexts have unknown limits, so they count with the default.
    const wanted = ({ limits }: Bucket): number =>
      limits.maxBytes === Number.MAX_SAFE_INTEGER ? config.maxBytes : limits.maxBytes;
    const listed = sum(all, ({ bytes }) => bytes) - sum(buckets, ({ bytes }) => bytes);
    const share =
      Math.max(0, quota / 2 - listed - sum(this.#engine.precached(), Number)) /
      sum(buckets, wanted);
    const left = Math.min(1, share) * this.#left;
    if (left < 1) {
      await Promise.all(buckets.map((bucket) => bucket.fit(wanted(bucket) * left)));
    }
  }
}

/** Safari before 17 has no estimate, and browsers refuse it where storage is forbidden. */
async function estimate(): Promise<StorageEstimate> {
  try {
    return await navigator.storage.estimate();
  } catch {
    return {};
  }
}

const evictable = (buckets: readonly Bucket[]): Bucket[] =>
  buckets.filter(({ name }) => name !== PRECACHE);

const sum = <T>(all: readonly T[], of: (one: T) => number): number =>
  all.reduce((total, one) => total + of(one), 0);
