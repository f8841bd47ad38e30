/** What `Persistence` needs of a file, of IndexedDB and of a program's own store. */

import type { SavedEntry } from '../../../base/extension.js';
import type { Changes } from './changes.js';
import { readSnapshot } from './snapshot.js';
import type { PersistentStore } from './types.js';

/** The content of one write. */
export interface Batch {
  readonly changes: Changes;
  /** Whether the cache, its page or its process ends. */
  readonly isLast: boolean;
  /** Returns the milliseconds since the epoch. */
  now(): number;
  /** Returns the entry or a tombstone for each changed key. To be called before any `await`. */
  changed(): SavedEntry[];
  /** Encodes entries, with a tombstone for each whose value cannot be encoded. */
  encode(entries: readonly SavedEntry[]): Uint8Array;
  /** Encodes `first` and all entries that the cache has now. */
  snapshot(...first: SavedEntry[]): Uint8Array;
  /** Emits `error` for a failure in spite of which the changes are stored. */
  report(cause: unknown): void;
}

/** Where the entries of a cache are stored. */
export interface Target {
  /** What a write stores: all entries, changed ones, or changed ones and the times of removals. */
  readonly writes: 'snapshots' | 'journal' | 'parts';
  /** The path if it is a file. */
  readonly path?: string;
  /** Whether a last write is needed even without changes. */
  readonly hasJournal?: boolean;
  /**
   * Calls `load` with the stored entries, if there are any; it returns false if they came too late.
   * Calls `refuse` for damage in spite of which the rest is loaded.
   */
  read(load: (entries: SavedEntry[]) => boolean, refuse: (cause: unknown) => void): Promise<void>;
  /** Stores all changes or none. The next call comes after this one has settled. */
  write(batch: Batch): Promise<void>;
}

/** Returns the target that gives a store of bytes a whole snapshot at each write. */
export function wholeSnapshots(store: PersistentStore): Target {
  return {
    writes: 'snapshots',
    async read(load) {
      const snapshot = await store.read();
      if (snapshot !== undefined) {
        load(readSnapshot(snapshot));
      }
    },
    write: async (batch) => store.write(batch.snapshot()),
  };
}
