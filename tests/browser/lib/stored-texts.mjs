/** Searches all that an origin has stored. */

/** Runs in a page: resolves with the names of the caches and databases that have a text. */
export async function placesWith(text) {
  const found = [];
  for (const name of await caches.keys()) {
    const cache = await caches.open(name);
    const texts = (await cache.keys()).map(({ url }) => decodeURIComponent(url));
    for (const one of await cache.matchAll()) {
      texts.push(one.headers.get('x-tidecache-meta') ?? '', await one.text().catch(() => ''));
    }
    if (texts.some((one) => one.includes(text))) found.push(`the cache ${name}`);
  }
  const resultOf = (request) =>
    new Promise((resolve) => (request.onsuccess = request.onerror = () => resolve(request.result)));
  for (const { name } of await indexedDB.databases()) {
    const opening = indexedDB.open(name);
    // A worker has just deleted it, and could not use an empty one.
    opening.onupgradeneeded = () => opening.transaction.abort();
    const database = await resultOf(opening);
    for (const store of database?.objectStoreNames ?? []) {
      const values = await resultOf(database.transaction(store).objectStore(store).getAll());
      if (JSON.stringify(values).includes(text)) found.push(`the database ${name}`);
    }
    database?.close();
  }
  return found;
}
