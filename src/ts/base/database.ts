/** IndexedDB with Promises. These three functions are all that a library for it would do here. */

/**
 * Resolves with a database, whose `version` is that of its format. If the database is new,
 * `upgrade` creates its object stores, and the version is 1.
 */
export async function openDatabase(
  name: string,
  upgrade: (database: IDBDatabase) => void,
): Promise<IDBDatabase> {
  const request = indexedDB.open(name);
  request.onupgradeneeded = () => {
    upgrade(request.result);
  };
  const database = await resultOf<IDBDatabase>(request);
  // Another tab deletes the database: close it, so that the deletion can proceed.
  database.onversionchange = () => {
    database.close();
  };
  return database;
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
export function committed(transaction: IDBTransaction): Promise<void> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => {
      resolve();
    };
    transaction.onabort = () => {
      reject(transaction.error ?? new Error('the transaction was aborted'));
    };
  });
}
