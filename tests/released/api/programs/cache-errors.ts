/** The errors of a local cache: each error code, with the mistake that causes it. */
import assert from 'node:assert/strict';

import {
  CacheConflictError,
  CacheError,
  CacheKeyError,
  CacheLoadError,
  init,
  TTLCache,
} from 'tidecache';
import type { CacheErrorCode } from 'tidecache';

const codes: CacheErrorCode[] = [
  'ERR_CACHE_CALLBACK',
  'ERR_CACHE_CLOSED',
  'ERR_CACHE_CONFLICT',
  'ERR_CACHE_INVALID_ARGUMENT',
  'ERR_CACHE_INVALID_KEY',
  'ERR_CACHE_KEY_NOT_FOUND',
  'ERR_CACHE_LOAD_TIMEOUT',
  'ERR_CACHE_MEMORY',
  'ERR_CACHE_SERIALIZATION',
  'ERR_CACHE_TRANSACTION_TIMEOUT',
  'ERR_CACHE_UNSUPPORTED',
  'ERR_CACHE_WASM',
];
assert.equal(new Set(codes).size, 12);

await init();
// The module is already loaded, so `init` compiles nothing.
await init(new Uint8Array());
const cache = new TTLCache<number>();

/** Untyped access, as in plain JavaScript or with unchecked input. */
const wrong = cache as unknown as Record<'get' | 'set', (...args: unknown[]) => Promise<unknown>>;
const Wrong = TTLCache as unknown as new (options: object) => unknown;
const INVALID = { code: 'ERR_CACHE_INVALID_ARGUMENT' };
await assert.rejects(wrong.get(1), (error) => {
  return error instanceof CacheKeyError && error.code === 'ERR_CACHE_INVALID_KEY';
});
await assert.rejects(wrong.set('a', undefined), { name: 'TypeError', ...INVALID });
await assert.rejects(cache.set('a', 1, 0), { name: 'RangeError', ...INVALID });
assert.throws(() => new TTLCache({ maxSize: 0 }), { name: 'RangeError', ...INVALID });
assert.throws(() => new Wrong({ maxsize: 1 }), { name: 'TypeError', ...INVALID });
await assert.rejects(cache.getOrThrow('a'), { code: 'ERR_CACHE_KEY_NOT_FOUND', key: 'a' });

// Constructing errors, and telling them apart with `instanceof`
const cause = new Error('why');
const error = new CacheError('ERR_CACHE_CLOSED', 'closed', { cause, key: 'a' });
assert.deepEqual([error.code, error.message, error.key], ['ERR_CACHE_CLOSED', 'closed', 'a']);
assert.equal(error.cause, cause);
for (const Kind of [CacheKeyError, CacheConflictError, CacheLoadError]) {
  const one = new Kind('ERR_CACHE_CONFLICT', 'no');
  assert.ok(one instanceof CacheError && one instanceof Kind && one instanceof Error);
  assert.equal(error instanceof Kind, false);
}
assert.equal(CacheError[Symbol.hasInstance](error), true);

await cache.close();
await assert.rejects(cache.set('a', 1), { code: 'ERR_CACHE_CLOSED' });
assert.throws(() => cache.getStats(), { code: 'ERR_CACHE_CLOSED' });
