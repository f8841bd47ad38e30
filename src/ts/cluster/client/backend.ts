/**
 * The seam below a `DistributedCache`: a quorum of nodes (`quorum.ts`) or an existing engine.
 *
 * `operations.ts` does what both have in common. An engine comes from another entry of the package.
 */

import type { Codec, Encoded } from '../../base/codec.js';
import type { Key } from '../../base/types.js';
import type { DistributedStats, NearStore, NodeHealth } from '../links/types.js';
import type { Defaults, Reading, Writing } from './calls.js';
import type { NodeEvents } from './node-events.js';

/** The checked options that do not depend on the backend. */
export interface CacheConfig<V> extends Defaults {
  readonly near: NearStore<V> | undefined;
  readonly codec: Codec<V> | undefined;
}

/** A key, and its UTF-8. */
export interface EncodedKey {
  readonly key: Key;
  readonly keyBytes: Uint8Array;
}

/** An entry, ready to be sent. */
export interface EncodedEntry extends Encoded, EncodedKey {}

/** An entry that was read, its value undecoded. */
export interface FoundEntry {
  readonly value: Uint8Array;
  readonly flags: number;
  readonly expiresAtMs: number;
  readonly createdAtMs: number;
  readonly version: Uint8Array | string;
}

/** The right to load a key. Only the backend that gave it reads more than the key. */
export interface Lease {
  readonly key: Key | Uint8Array;
}

/** An entry, the right to load it, or that another client has this right. */
export type Lookup = FoundEntry | Lease | 'taken';

/**
 * Holds the entries. Each method settles within its timeout, and rejects with an error for users:
 * a failure never reads as a miss.
 */
export interface Backend {
  /** The longest value it takes, in bytes. */
  readonly valueBytesMax: number;
  /** Whether a lease is valid for all calls of this client, or for the call that took it. */
  readonly sharesLeases: boolean;
  /** In edge workers: whether requests may wait for one another's loaders. @defaultValue false */
  readonly sharesLoaders?: boolean;
  readonly events: NodeEvents;
  readonly isClosed: boolean;
  /** Throws `ERR_CACHE_CLOSED` after {@link close}. */
  checkOpen(): void;
  /** The nodes or servers, as known; asks nobody. */
  nodes(): readonly NodeHealth[];
  /** What was counted beside hits and loads. */
  counts(): Partial<DistributedStats>;
  connect(): Promise<void>;
  get(key: EncodedKey, reading: Reading): Promise<FoundEntry | undefined>;
  /** Resolves with whether the entry was stored: its condition was met. */
  put(entry: EncodedEntry, writing: Writing): Promise<boolean>;
  /** Resolves with whether a live entry was held. */
  delete(key: EncodedKey, timeoutMs: number): Promise<boolean>;
  /** Resolves with whether a live entry is held. */
  touch(key: EncodedKey, ttlMs: number, timeoutMs: number): Promise<boolean>;
  clear(timeoutMs: number): Promise<void>;
  /** Resolves with the entry, or with the right to load it; with `'taken'` unless it `waits`. */
  load(key: EncodedKey, timeoutMs: number, waits: boolean): Promise<Lookup>;
  /** Stores what was loaded; resolves with whether nothing newer was there. */
  fill(lease: Lease, entry: EncodedEntry, ttlMs: number, timeoutMs: number): Promise<boolean>;
  /** Has a lease go on while the loader runs, until what this returns is called. */
  keep?(lease: Lease): () => void;
  /** Gives a lease back, whether or not it was used. One that `mayLapse` may be left to end. */
  release(lease: Lease, mayLapse?: boolean): void;
  /** Has `listener` called with keys whose near copies are no longer valid; `undefined`: all. */
  onChange(listener: (key: Key | undefined) => void): void;
  /** Whether the near copy of a key is valid now. */
  hasValidCopy(key: EncodedKey): boolean;
  /**
   * To be called before a read that may leave a near copy, and what it returns after that read, in
   * any case: it returns for how many milliseconds the copy may be kept, 0 for not at all.
   */
  watchRead(key: EncodedKey, reading: Reading): (found: FoundEntry | undefined) => number;
  /** Rejects what is under way with `ERR_CACHE_CLOSED` and closes the connections. */
  close(): Promise<void>;
}
