/**
 * Stores parts in IndexedDB: a database for each name, a value for each part.
 *
 * A write adds a part with its changes. It needs no read before, for which a closing page has no
 * time. Afterwards it may merge the last parts, of whichever tabs, in one transaction. A merge
 * works on what is stored, not on a cache, so it neither loses nor brings back anything.
 */

import { committed, openDatabase, resultOf } from '../../../base/database.js';
import type { SavedEntry } from '../../../base/extension.js';
import { checkFormat } from '../../../base/format.js';
import { after, mergeParts, PartVersions, type Part } from './parts.js';
import type { Batch, Target } from './target.js';

/**
 * Sorts by time and differs from the keys of other tabs. Then follow the size of the part and a
 * bound of its versions and removals, which older versions of the package do not write.
 */
type PartKey = [time: number, random: number, ...more: number[]];

/** The part of a write, the bound of its versions, and whether it is in the database. */
interface Last {
  readonly part: Part;
  readonly highest: number;
  readonly isAdded: boolean;
}

const BYTES = 'bytes';
/** Parts are not merged while they are so few and so small. */
const PARTS_MAX = 16;
const BYTES_MAX = 1 << 16;
/** About the size of a removal. */
const REMOVAL_BYTES = 32;

/** Stores parts in the database `tidecache/persist/NAME`. */
export class IndexedDbStore implements Target {
  readonly writes = 'parts';
  readonly #name: string;
  readonly #versions = new PartVersions();
  /** The time in the last key that was seen. */
  #lastTime = 0;
  /** Whether a part is damaged, or still has values that were cleared. */
  #needsMerge = false;

  constructor(name: string) {
    this.#name = `tidecache/persist/${name}`;
  }

  async read(
    load: (entries: SavedEntry[]) => boolean,
    refuse: (cause: unknown) => void,
  ): Promise<void> {
    // A server that renders pages has no IndexedDB.
    if (!('indexedDB' in globalThis)) {
      return;
    }
    const [, parts] = await this.#use((database) => {
      const store = database.transaction(BYTES).objectStore(BYTES);
      return Promise.all([this.#keysOf(store), resultOf<Part[]>(store.getAll())]);
    });
    this.#versions.read(parts, load, (cause) => {
      this.#needsMerge = true;
      refuse(cause);
    });
  }

  async write(batch: Batch): Promise<void> {
    if (!('indexedDB' in globalThis)) {
      return;
    }
    const [part, highest, onStored] = this.#versions.make(batch);
    const { isCleared } = batch.changes;
    await this.#use(async (database) => {
      const keys = await this.#add(database, part, highest).catch(async (error: unknown) => {
        if (!isCleared) {
          throw error;
        }
        // A full disk may have no room for the part, and yet for what it leaves.
        await this.#merge(database, batch, true, { part, highest, isAdded: false });
      });
      const isAll = isCleared || this.#needsMerge;
      if (keys !== undefined && (isAll || firstToMerge(keys) !== -1)) {
        const last = { part, highest, isAdded: true };
        await this.#merge(database, batch, isAll, last).catch((cause: unknown) => {
          this.#needsMerge ||= isAll;
          batch.report(cause);
        });
      }
    });
    onStored();
  }

  /** Adds a part. Resolves with the keys of all parts. */
  async #add(database: IDBDatabase, part: Part, highest: number): Promise<PartKey[]> {
    const store = begin(database);
    store.put(part, keyOf(part, Math.max(Date.now(), after(this.#lastTime)), highest));
    const done = Promise.all([this.#keysOf(store), committed(store.transaction)]);
    // Without this call the browser commits later, which may be too late if the page is being
    // closed.
    store.transaction.commit?.();
    return (await done)[0];
  }

  /** Replaces all parts, or the last ones, by one. `last` is the part of this write. */
  async #merge(database: IDBDatabase, batch: Batch, isAll: boolean, last: Last): Promise<void> {
    const store = begin(database);
    const work = async (): Promise<void> => {
      const keys = await this.#keysOf(store);
      // Another tab may have merged meanwhile.
      const first = isAll ? 0 : firstToMerge(keys);
      if (first === -1) {
        return;
      }
      const old = keys.slice(first);
      const now = batch.now();
      // A `clear` leaves nothing of earlier parts, nor of those from before the clock was set back.
      const cleared = isAll ? last.part[1].get('clear') : undefined;
      const read = old.filter(
        (key) => cleared === undefined || (highestOf(key) > cleared && (key[3] ?? 0) <= now + 1),
      );
      const parts = await Promise.all(read.map((key) => resultOf<Part>(store.get(key))));
      const all = last.isAdded && cleared === undefined ? parts : [...parts, last.part];
      const part = mergeParts(all, first === 0 ? now : undefined, this.#needsMerge);
      const highest = Math.max(last.highest, ...read.map(highestOf));
      // A new key, because older versions delete the keys that they have read. It comes first, so
      // that nothing is deleted if `put` throws.
      store.put(part, keyOf(part, old[0]?.[0] ?? 0, highest));
      old.forEach((key) => store.delete(key));
    };
    await Promise.all([committed(store.transaction), work()]);
    this.#needsMerge &&= !isAll;
  }

  async #keysOf(store: IDBObjectStore): Promise<PartKey[]> {
    const keys = await resultOf<PartKey[]>(store.getAllKeys());
    this.#lastTime = keys.at(-1)?.[0] ?? 0;
    return keys;
  }

  /**
   * Runs `work` with the database. It is opened each time, because a cache that is dropped without
   * `close` would leave it open.
   */
  async #use<R>(work: (database: IDBDatabase) => Promise<R>): Promise<R> {
    const database = await openDatabase(this.#name, (made) => {
      made.createObjectStore(BYTES);
    });
    try {
      // Another tab may have updated the format since the last time.
      checkFormat(database.version);
      return await work(database);
    } finally {
      database.close();
    }
  }
}

/** Begins a transaction that writes. Losing it in a system crash is acceptable for a cache. */
function begin(database: IDBDatabase): IDBObjectStore {
  return database.transaction(BYTES, 'readwrite', { durability: 'relaxed' }).objectStore(BYTES);
}

function keyOf([snapshot, removals]: Part, time: number, highest: number): PartKey {
  return [time, Math.random(), snapshot.length + REMOVAL_BYTES * removals.size, highest];
}

function highestOf(key: PartKey): number {
  return key[3] ?? Infinity;
}

/**
 * Returns the index from which on parts are to be merged, or -1: that of the first part which is no
 * larger than all later ones together. So there are O(log n) parts, and a change is written again
 * O(log n) times.
 */
function firstToMerge(keys: readonly PartKey[]): number {
  let first = -1;
  let later = 0;
  for (let at = keys.length - 1; at >= 0; at--) {
    const bytes = keys[at]![2] ?? 0;
    if (bytes <= later && (keys.length > PARTS_MAX || later > BYTES_MAX)) {
      first = at;
    }
    later += bytes;
  }
  return first;
}
