/**
 * `tidecache/slim` and `tidecache/http/slim`: the entries to which the application passes the
 * WebAssembly module. The programs for the full entries also run with these, and cover the rest.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

import { createCache, init as initHttp } from 'tidecache/http/slim';
import { CacheError, init, TTLCache } from 'tidecache/slim';

const { resolve } = createRequire(import.meta.url);
const cache = new TTLCache<number>({ maxSize: 1 });
const isWasmError = (error: unknown) => {
  return error instanceof CacheError && error.code === 'ERR_CACHE_WASM';
};

await assert.rejects(cache.get('a'), isWasmError);
await assert.rejects(init(new Uint8Array([1, 2, 3])), isWasmError);
await init(await readFile(resolve('tidecache/core.wasm')));
assert.equal(await cache.set('a', 1), true);
assert.equal(cache.sync.get('a'), 1);

await assert.rejects(initHttp(new Uint8Array([1, 2, 3])), isWasmError);
await initHttp(readFile(resolve('tidecache/http.wasm')));
const headers = { 'cache-control': 'max-age=60' };
const cachedFetch = createCache({ storage: 'memory' }).fetch(async () => {
  return new Response('body', { headers });
});
for (const status of [/fwd=uri-miss/, /hit/]) {
  const response = await cachedFetch('http://app.example/');
  assert.match(response.headers.get('cache-status') ?? '', status);
  assert.equal(await response.text(), 'body');
}
