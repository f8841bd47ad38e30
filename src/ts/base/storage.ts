/** The interfaces of the index from keys to slots, and of a storage for keys and values. */

/** Where a cache keeps keys and values: the result of `bytes()` of `tidecache/bytes`. Opaque. */
export interface Storage {
  /** Compiles its WebAssembly module synchronously. */
  startSync(): void;
  /** Compiles its WebAssembly module. */
  start(): Promise<void>;
  /** Returns a new store for the pairs of one cache. */
  open(): PairStore;
  /** Returns a copy of a value as the storage returns it; throws if it cannot be stored. */
  copy<V>(value: V): V;
}

/** The keys and values of one cache by slot, and the slots by key. */
export interface PairStore extends KeyIndex {
  /** The slot of the key that was staged last, `undefined` if it was not held. */
  found: number | undefined;
  /** Reserves memory for the pair of the next `put`, sets `found`, and returns its weight. */
  stage(key: string, value: unknown): number;
  /** Reserves memory for pairs of these weights. */
  reserve(weights: readonly number[]): void;
  /** Returns the key in `slot`. */
  keyAt(slot: number): string;
  /** Returns the value in `slot`, a copy. */
  valueAt(slot: number): unknown;
  /** Returns a copy of the value that `find` has just found. */
  valueFound(): unknown;
  /** Returns the total weight of all pairs. */
  weight(): number;
  /** Returns how many bytes of WebAssembly memory it uses. */
  bytes(): number;
  /** Frees its memory. */
  free(): void;
}

/** An index of keys. */
export interface KeyIndex {
  /** Returns the slot of `key`, `undefined` if it is not held. */
  find(key: string): number | undefined;
  /** Whether the records of the slots hold the results of {@link hash}. */
  readonly sharesHash?: boolean;
  /** Returns the hash of `key`, if the index uses one. */
  hash?(key: string): number;
  /** Adds `key`, which must not be in the index. `pairs[2 * slot]` is already the key. */
  put(key: string, slot: number, recordHash?: number): void;
  /** Removes `key`. `pairs[2 * slot]` still is the key. */
  delete(key: string, slot: number, recordHash?: number): void;
  /** Removes all keys. */
  clear(): void;
}
