/** Keys as nodes store them: UTF-8. */

import { CacheKeyError, describe, wrongKey } from './errors.js';

/** The longest key that nodes accept. */
const KEY_BYTES_MAX = 1024;

const encoder = new TextEncoder();

/**
 * Encodes a key.
 * @throws {CacheKeyError} `ERR_CACHE_INVALID_KEY`: not a string, or a string with a lone surrogate,
 * which UTF-8 cannot express. `ERR_CACHE_TOO_LARGE`: longer than 1 KiB.
 */
export function encodeKey(key: unknown): Uint8Array {
  if (typeof key !== 'string') {
    throw wrongKey(key);
  }
  const bytes = shortAscii(key) ?? encoder.encode(key);
  // The lengths are equal for ASCII, which most keys are.
  if (bytes.length !== key.length && hasLoneSurrogate(key)) {
    throw new CacheKeyError(
      'ERR_CACHE_INVALID_KEY',
      `the key ${describe(key)} holds half a surrogate pair, which cannot be sent; escape it, ` +
        'for example by JSON.stringify(key)',
      { key },
    );
  }
  if (bytes.length > KEY_BYTES_MAX) {
    throw new CacheKeyError(
      'ERR_CACHE_TOO_LARGE',
      `the key ${describe(key)} is ${bytes.length} bytes long; nodes take ${KEY_BYTES_MAX}: use ` +
        'a hash of it',
      { key },
    );
  }
  return bytes;
}

/** Returns a short text of ASCII as bytes, for which `TextEncoder` costs most. */
function shortAscii(text: string): Uint8Array | undefined {
  // V8 keeps arrays up to this length on its own heap.
  const bytes = text.length <= 64 ? new Uint8Array(text.length) : undefined;
  let all = 0;
  for (let at = 0; bytes !== undefined && at < text.length; at++) {
    all |= bytes[at] = text.charCodeAt(at);
  }
  return all < 0x80 ? bytes : undefined;
}

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Whether a string contains half of a surrogate pair, which UTF-8 cannot express. */
export function hasLoneSurrogate(text: string): boolean {
  return LONE_SURROGATE.test(text);
}
