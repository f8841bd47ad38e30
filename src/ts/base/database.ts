/**
 * IndexedDB with Promises. Every connection and transaction of the package is opened here.
 *
 * A page holds neither beyond `pagehide`. WebKit freezes a page in its back-forward cache with its
 * open transactions, which then block all other pages of the origin. So at `pagehide` connections
 * are closed and uncommitted transactions are aborted. These run again if the page returns.
 */

import { checkFormat } from './format.js';

/** Makes the requests of a transaction. It may run again, and must await only these requests. */
type Work<T> = (transaction: IDBTransaction) => T | Promise<T>;

/** Functions to call at `pagehide`, while the connections are still open. */
export const beforePageHide = new Set<() => void>();
const connected = new Set<Database>();
/** The running transactions that `pagehide` has not aborted. */
const transactions = new Set<IDBTransaction>();
/** Set while the page is in the back-forward cache. Resolves when it returns. */
let frozen: Promise<void> | undefined;

/** A database, whose version is its format's version. It connects whenever it has to. */
export class Database {
  readonly #name: string;
  readonly #stores: string[];
  readonly #create: (connection: IDBDatabase) => void;
  #connection: IDBDatabase | undefined;

  /** If the database is new, `create` is called to make the object stores named in `stores`. */
  constructor(name: string, stores: string[], create: (connection: IDBDatabase) => void) {
    this.#name = name;
    this.#stores = stores;
    this.#create = create;
  }

  /** Opens a connection, which replaces the present one. Rejects if there is no IndexedDB. */
  async connect(): Promise<void> {
    const request = indexedDB.open(this.#name);
    if ('onpagehide' in globalThis) {
      globalThis.addEventListener('pagehide', onPageHide);
    }
    request.onupgradeneeded = () => {
      this.#create(request.result);
    };
    const connection = await resultOf<IDBDatabase>(request);
    // Another tab deletes or upgrades the database, and waits for this.
    connection.onversionchange = () => {
      this.close();
    };
    this.close();
    this.#connection = connection;
    connected.add(this);
  }

  /** Closes the connection. Running transactions finish, and the next one connects again. */
  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
    connected.delete(this);
  }

  /**
   * Runs `work` in a transaction, synchronously if there is a connection. Resolves with its result
   * when the writes have taken effect. With `isOneStep`, `work` makes all its requests before it
   * returns, and the transaction commits immediately. Only such a transaction runs after
   * `pagehide`, since the browser finishes it without the page.
   * @throws {CacheError} `ERR_CACHE_FORMAT`: the database has a newer version.
   */
  async transact<T>(mode: IDBTransactionMode, work: Work<T>, isOneStep = false): Promise<T> {
    for (let isNew = false; ;) {
      if (frozen && !isOneStep) {
        this.close();
        await frozen;
        isNew = false;
      }
      const transaction = this.#begin(mode, isNew);
      isNew = transaction === undefined;
      if (transaction === undefined) {
        await this.connect();
        continue;
      }
      try {
        transactions.add(transaction);
        const done = Promise.all([work(transaction), mode === 'readonly' || ended(transaction)]);
        if (isOneStep) {
          transaction.commit?.();
        }
        if (frozen) {
          this.close();
        }
        return (await done)[0];
      } catch (error) {
        if (transactions.has(transaction)) {
          abort(transaction);
          // A connection that the browser has lost may fail in each transaction.
          this.close();
          throw error;
        }
      } finally {
        transactions.delete(transaction);
      }
    }
  }

  /** Begins a transaction. Returns `undefined` if that takes a new connection. */
  #begin(mode: IDBTransactionMode, isNew: boolean): IDBTransaction | undefined {
    try {
      checkFormat(this.#connection?.version);
      // A cache may lose its last writes in a crash of the system.
      return this.#connection?.transaction(this.#stores, mode, { durability: 'relaxed' });
    } catch (error) {
      this.close();
      if (isNew) {
        throw error;
      }
      return undefined;
    }
  }
}

/** Resolves with the result of a request. */
export function resultOf<T>(request: IDBRequest): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => {
      resolve(request.result as T);
    };
    request.onerror = () => {
      reject(request.error ?? new Error('a request to IndexedDB failed'));
    };
  });
}

/** Resolves when a transaction has taken effect. */
function ended(transaction: IDBTransaction): Promise<void> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => {
      resolve();
    };
    transaction.onabort = () => {
      reject(transaction.error ?? new Error('the transaction was aborted'));
    };
  });
}

function abort(transaction: IDBTransaction): void {
  try {
    transaction.abort();
    transactions.delete(transaction);
  } catch {
    // It is committing, or has ended.
  }
}

function onPageHide(event: Event): void {
  transactions.forEach(abort);
  beforePageHide.forEach((call) => {
    call();
  });
  if ((event as { persisted?: boolean }).persisted) {
    frozen ??= new Promise((resolve) => {
      const thaw = (): void => {
        resolve((frozen = undefined));
      };
      globalThis.addEventListener('pageshow', thaw, { once: true });
    });
  }
  for (const database of connected) {
    database.close();
    // The write at the next `pagehide` has no time to connect.
    frozen?.then(() => database.connect()).catch(() => undefined);
  }
}
