/** The interface of the index from keys to slots. */

/** An index of keys. */
export interface KeyIndex {
  /** Returns the slot of `key`, `undefined` if it is not held. */
  find(key: string): number | undefined;
  /**
   * Adds `key`, which must not be in the index. `pairs[2 * slot]` is already the key. A caller that
   * has its `hash` passes it to save work.
   */
  put(key: string, slot: number, hash?: number): void;
  /** Returns the hash of `key`, if the index uses one. */
  hash?(key: string): number;
  /** Returns the hash by which a policy recognises `key`, also after its entry has left. */
  policyHash?(key: string): number;
  /** Removes `key`. `pairs[2 * slot]` still is the key; `hash` is that of the slot's record. */
  delete(key: string, slot: number, hash?: number): void;
  /** Removes all keys. */
  clear(): void;
}
