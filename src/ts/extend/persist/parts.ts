/** The data that several caches have stored under one name, a part for each. */

import type { SavedEntry } from '../../base/extension.js';
import { isForeign } from '../../base/format.js';
import { textOf } from '../../base/path-text.js';
import { isRemoved, type Removals } from './removals.js';
import { readSnapshot } from './snapshot.js';
import type { PersistentStore } from './types.js';

/** The data of one cache. */
export type Part = readonly [snapshot: Uint8Array, removals: Removals];

/**
 * A storage for parts.
 *
 * A write replaces the parts that its cache has read or written and leaves the others. So it needs
 * no read before, for which a closing page has no time, and deletes no data that the cache does not
 * know. Readers join the parts with {@link joinParts}.
 */
export interface Parts {
  /** The path if the storage is a file. */
  readonly path?: string;
  /** Resolves with all parts, the oldest first. */
  read(): Promise<readonly Part[]>;
  /** Resolves when a new part has replaced those that were read or written here. */
  write(...part: Part): Promise<void>;
  /** Makes the next write replace no part. */
  leave?(): void;
}

/** Returns a storage for one part that uses a store for bytes. */
export function onePart(store: PersistentStore): Parts {
  return {
    async read() {
      const snapshot = await store.read();
      return snapshot === undefined ? [] : [[snapshot, new Map()]];
    },
    write: (snapshot) => store.write(snapshot),
  };
}

/**
 * Returns the newest entry of each key in all parts, unless another part records a later removal.
 * Calls `refuse` with the error of each damaged part. Throws if a part has a newer version or
 * another format, because it may record removals.
 */
export function joinParts(parts: readonly Part[], refuse: (cause: unknown) => void): SavedEntry[] {
  const newest = new Map<string, SavedEntry>();
  for (const part of parts) {
    const others = parts.filter((other) => other !== part);
    try {
      for (const entry of readSnapshot(part[0])) {
        const text = textOf(entry.path);
        const isNewest = (newest.get(text)?.createdAt ?? -Infinity) <= entry.createdAt;
        if (isNewest && !others.some(([, removals]) => isRemoved(entry, removals))) {
          newest.delete(text);
          newest.set(text, entry);
        }
      }
    } catch (cause) {
      if (isForeign(cause)) {
        throw cause;
      }
      refuse(cause);
    }
  }
  return [...newest.values()];
}
