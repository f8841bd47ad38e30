/** The index of a closed cache. Its methods throw, so that open caches need no check. */

import { CacheError } from '../../base/errors.js';
import type { KeyIndex } from '../../base/storage.js';

export const CLOSED_INDEX: KeyIndex = { find: fail, put: fail, delete: fail, clear: fail };

function fail(): never {
  throw closedError();
}

/** The index of a cache whose call into WebAssembly has trapped. */
export const BROKEN_INDEX: KeyIndex = {
  find: failAsBroken,
  put: failAsBroken,
  delete: failAsBroken,
  clear: failAsBroken,
};

function failAsBroken(): never {
  const message =
    'this cache has run out of WebAssembly memory; make a new one with a lower maxSize';
  throw new CacheError('ERR_CACHE_MEMORY', message);
}

/** Returns the error for the use of a closed cache. */
export function closedError(): CacheError {
  return new CacheError('ERR_CACHE_CLOSED', 'this cache is closed; make a new one');
}
