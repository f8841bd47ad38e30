/** Stores parts in IndexedDB: a database for each name, a value for each part. */

import { committed, openDatabase, resultOf } from '../../base/database.js';
import { checkFormat } from '../../base/format.js';
import type { Part, Parts } from './parts.js';

const BYTES = 'bytes';

/** Stores parts in the database `tidecache/persist/NAME`. */
export class IndexedDbStore implements Parts {
  readonly #name: string;
  /** The keys of the parts that the next write replaces. */
  #known: readonly IDBValidKey[] = [];

  constructor(name: string) {
    this.#name = `tidecache/persist/${name}`;
  }

  async read(): Promise<readonly Part[]> {
    // A server that renders pages has no IndexedDB.
    if (!('indexedDB' in globalThis)) {
      return [];
    }
    return this.#use(async (database) => {
      const store = database.transaction(BYTES).objectStore(BYTES);
      const keys = resultOf<IDBValidKey[]>(store.getAllKeys());
      const parts = await resultOf<Part[]>(store.getAll());
      this.#known = await keys;
      return parts;
    });
  }

  async write(...part: Part): Promise<void> {
    if (!('indexedDB' in globalThis)) {
      return;
    }
    await this.#use(async (database) => {
      // Losing the last write in a system crash is acceptable for a cache.
      const transaction = database.transaction(BYTES, 'readwrite', { durability: 'relaxed' });
      const finished = committed(transaction);
      const store = transaction.objectStore(BYTES);
      const known = this.#known;
      known.forEach((old) => store.delete(old));
      // Sorts by time and differs from the keys of other tabs.
      const key = [Date.now(), Math.random()];
      store.put(part, key);
      const after = (this.#known = [...known, key]);
      // Without this call the browser commits later, which may be too late if the page is being
      // closed.
      transaction.commit?.();
      await finished;
      // Unless `leave` was called meanwhile.
      this.#known = this.#known === after ? [key] : this.#known;
    });
  }

  leave(): void {
    this.#known = [];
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
