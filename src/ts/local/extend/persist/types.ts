/** The public types of `tidecache/persist`. */

import type { Duration } from '../../../base/types.js';

/**
 * Stores the bytes of one cache. A write replaces the previous bytes completely, or has no effect.
 */
export interface PersistentStore {
  /** Resolves with the bytes of the last write, `undefined` if there was none. */
  read(): Promise<Uint8Array | undefined>;
  /** Resolves when the bytes are stored. The next call comes after this one has settled. */
  write(snapshot: Uint8Array): Promise<void>;
}

/** Options of persistence. */
export interface PersistOptions {
  /**
   * How long after a change it is written, with all others until then. With `file` and `indexedDb`
   * an awaited removal is written at once. @defaultValue `'1s'`
   */
  delay?: Duration;
  /**
   * How long the first use waits for the store; then the cache starts empty. Also how long a
   * removal waits for its write. @defaultValue `'10s'`
   */
  loadTimeout?: Duration;
}
