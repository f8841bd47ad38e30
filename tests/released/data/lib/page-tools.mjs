/**
 * Page helpers that dump IndexedDB and Cache Storage to plain data and restore them, using only the
 * browser's APIs. So no browser profile has to be kept.
 */

const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (text) => Uint8Array.from(atob(text), (char) => char.charCodeAt(0));

/** Encodes a value in a JSON-serializable form. */
export function pack(value) {
  if (value instanceof Uint8Array) return { $u8: toBase64(value) };
  if (value instanceof Map) return { $map: [...value].map(([a, b]) => [pack(a), pack(b)]) };
  if (value instanceof Set) return { $set: [...value].map(pack) };
  if (value === undefined) return { $undefined: 1 };
  if (value === Infinity) return { $inf: 1 };
  if (Array.isArray(value)) return value.map(pack);
  if (value === null || typeof value !== 'object') return value;
  return { $o: Object.entries(value).map(([name, one]) => [name, pack(one)]) };
}

/** The inverse of {@link pack}. */
export function unpack(value) {
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(unpack);
  if ('$u8' in value) return fromBase64(value.$u8);
  if ('$map' in value) return new Map(value.$map.map(([a, b]) => [unpack(a), unpack(b)]));
  if ('$set' in value) return new Set(value.$set.map(unpack));
  if ('$undefined' in value) return undefined;
  if ('$inf' in value) return Infinity;
  return Object.fromEntries(value.$o.map(([name, one]) => [name, unpack(one)]));
}

const done = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** Resolves with a packed dump of IndexedDB and Cache Storage. */
export async function readAll() {
  const databases = [];
  for (const { name, version } of await indexedDB.databases()) {
    const database = await done(indexedDB.open(name));
    const stores = [];
    for (const store of database.objectStoreNames) {
      const found = database.transaction(store).objectStore(store);
      const [keys, all] = await Promise.all([done(found.getAllKeys()), done(found.getAll())]);
      const entries = keys.map((key, at) => [pack(key), pack(all[at])]);
      stores.push({ store, autoIncrement: found.autoIncrement, entries });
    }
    database.close();
    databases.push({ name, version, stores });
  }
  const buckets = [];
  for (const name of await caches.keys()) {
    const cache = await caches.open(name);
    const read = async (request) => {
      const response = await cache.match(request);
      const body = toBase64(new Uint8Array(await response.arrayBuffer()));
      const url = request.url.replace(location.origin, '');
      const held = { url, headers: [...response.headers], body };
      const requestHeaders = [...request.headers];
      return requestHeaders.length === 0 ? held : { ...held, requestHeaders };
    };
    buckets.push({ name, held: await Promise.all((await cache.keys()).map(read)) });
  }
  return { databases, buckets };
}

/** Restores a dump from {@link readAll}. */
export async function writeAll({ databases, buckets }) {
  for (const { name, version, stores } of databases) {
    const opening = indexedDB.open(name, version);
    opening.onupgradeneeded = () => {
      for (const { store, autoIncrement } of stores) {
        opening.result.createObjectStore(store, { autoIncrement });
      }
    };
    const database = await done(opening);
    for (const { store, entries } of stores) {
      const transaction = database.transaction(store, 'readwrite');
      const ended = new Promise((resolve, reject) => {
        transaction.oncomplete = resolve;
        transaction.onabort = () => reject(transaction.error);
      });
      for (const [key, value] of entries) {
        transaction.objectStore(store).put(unpack(value), unpack(key));
      }
      await ended;
    }
    database.close();
  }
  for (const { name, held } of buckets) {
    const cache = await caches.open(name);
    for (const { url, requestHeaders, headers, body } of held) {
      const request = new Request(url, { headers: requestHeaders });
      await cache.put(request, new Response(fromBase64(body), { headers }));
    }
  }
}
