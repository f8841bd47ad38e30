/** The public types of `tidecache/channel`. */

import type { Duration } from '../../../base/types.js';

/** Carries messages between caches. Messages may be reordered or lost. */
export interface CacheChannel {
  /** Sends a message to all other caches. It may also come back to the sender. */
  post(message: Uint8Array): void;
  /** Calls `listener` with each message of others. Returns a function that ends this. */
  onMessage(listener: (message: Uint8Array) => void): () => void;
}

/** Options of a channel. */
export interface ChannelOptions {
  /**
   * Whether a new cache copies the entries of those that are there already. @defaultValue `false`
   */
  warm?: boolean;
  /** Longest duration that the first use waits for these entries. @defaultValue `'500ms'` */
  warmTimeout?: Duration;
}
