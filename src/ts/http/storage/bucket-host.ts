/** The interface between a bucket and its cache. */

import type { StrategyConfig } from './options.js';
import type { BucketChange } from './tab-sync.js';
import type { HttpCacheEvent } from '../rules/types.js';

/** The limits of a bucket. */
export interface BucketLimits {
  readonly maxBytes: number;
  readonly maxEntries: number;
  readonly policy: string | undefined;
}

/** Size that is counted for an opaque response, and the most such responses. */
export type OpaqueLimits = NonNullable<StrategyConfig['opaque']>;

/** The methods of a cache that its buckets use. */
export interface BucketHost {
  /** Whether the cache is closed, so that nothing may be written. */
  readonly isClosed: boolean;
  emit(type: HttpCacheEvent['type'], url: string, bucket: string, why: string, of?: unknown): void;
  tell(bucket: string, news: BucketChange): void;
  /**
   * Evicts responses in all buckets, at least `bytes`. Returns false, and evicts none, if that is
   * too much.
   */
  makeRoom(bytes: number): Promise<boolean>;
}
