/** `tidecache/bytes`: stores strings and bytes outside the garbage-collected heap. */
import assert from 'node:assert/strict';

import { TTLCache } from 'tidecache';
import type { PairStore, Storage } from 'tidecache';
import { bytes, CacheError, CacheSerializationError } from 'tidecache/bytes';
import type { PairStore as BytesPairs, Storage as BytesStorage } from 'tidecache/bytes';

const storage: Storage & BytesStorage = bytes();
const pages = new TTLCache<string | Uint8Array | object>({ storage, maxWeight: 64 * 2 ** 10 });
const sent = new Uint8Array([60, 33]);
assert.equal(await pages.set('/', sent), true);
sent[0] = 0;
assert.deepEqual(await pages.get('/'), new Uint8Array([60, 33]));
assert.equal(await pages.set('/about', 'über'), true);
assert.equal(await pages.get('/about'), 'über');
assert.equal(pages.getStats().weight, 8 + 1 + 2 + 8 + 6 + 5);
assert.equal(await pages.set('/huge', 'x'.repeat(2 ** 16)), false);
await assert.rejects(pages.set('/', { a: 1 }), (error) => {
  return error instanceof CacheSerializationError && error.code === 'ERR_CACHE_SERIALIZATION';
});

// Mention the out-of-memory error code, and the types that only the package uses.
const full = new CacheError('ERR_CACHE_MEMORY', 'no memory');
assert.equal(full.code, 'ERR_CACHE_MEMORY');
const pairs: (PairStore & BytesPairs) | undefined = undefined;
assert.equal(pairs, undefined);
await pages.close();
