/** The header of 20 bytes in front of a value, as `engine-store.ts` has it. */

import type { FoundEntry } from '../client/backend.js';
import { FORMAT, newer } from '../../base/format.js';
import { CacheSerializationError } from '../../base/errors.js';

/** How long the header is. */
export const HEADER_BYTES = 20;

/** Small values are cut from blocks of this size: an array of its own costs more than a `SET`. */
const BLOCK_BYTES = 16_384;
/** How many random bytes are fetched at once, for the same reason. */
const RANDOM_BYTES = 2048;

/** Puts headers before values. Each version is above those before it, by chance nobody else's. */
export class ValueWrapper {
  #lastMs = 0;
  #count = 0;
  #block = new ArrayBuffer(0);
  #used = 0;
  readonly #random = new Uint8Array(RANDOM_BYTES);
  #drawn = RANDOM_BYTES;

  /** Returns a value behind a header with a new version. */
  wrap(bytes: Uint8Array, flags: number): Uint8Array {
    const nowMs = Date.now();
    this.#count = nowMs > this.#lastMs ? 0 : this.#count + 1;
    this.#lastMs = Math.max(nowMs, this.#lastMs);
    if (this.#count > 0xffff) {
      this.#count = 0;
      this.#lastMs++;
    }
    const stored = this.#allocate(HEADER_BYTES + bytes.length);
    [stored[0], stored[1], stored[2]] = [MARK, FORMAT, flags];
    for (let at = 9, rest = this.#lastMs; at >= 4; at--, rest = Math.floor(rest / 256)) {
      stored[at] = rest % 256;
    }
    [stored[10], stored[11]] = [this.#count >> 8, this.#count];
    if (this.#drawn === RANDOM_BYTES) {
      crypto.getRandomValues(this.#random);
      this.#drawn = 0;
    }
    for (let at = 12; at < HEADER_BYTES; at++) {
      stored[at] = this.#random[this.#drawn++]!;
    }
    stored.set(bytes, HEADER_BYTES);
    return stored;
  }

  #allocate(length: number): Uint8Array {
    if (this.#used + length > this.#block.byteLength) {
      if (length > BLOCK_BYTES / 4) {
        return new Uint8Array(length);
      }
      [this.#block, this.#used] = [new ArrayBuffer(BLOCK_BYTES), 0];
    }
    this.#used += length;
    return new Uint8Array(this.#block, this.#used - length, length);
  }
}

/**
 * Reads a stored value that has `remainingMs` to live, for ever if that is negative.
 * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: it is none of ours.
 */
export function unwrapValue(stored: Uint8Array, key: string, remainingMs: number): FoundEntry {
  const [mark, format] = [stored[0], stored[1]];
  if (stored.length < HEADER_BYTES || mark !== MARK || format !== FORMAT) {
    // Above this what begins with 0xFF is a picture, or text of two bytes a character.
    const isNewer = mark === MARK && format! > FORMAT && format! < 0x80;
    throw new CacheSerializationError(
      'ERR_CACHE_SERIALIZATION',
      `what is stored under this key ${
        isNewer ? newer(format!) : 'was written by another program: delete the key'
      }, or give the cache a bucket or prefix of its own`,
      { key },
    );
  }
  let createdAtMs = 0;
  for (let at = 4; at < 10; at++) {
    createdAtMs = createdAtMs * 256 + stored[at]!;
  }
  // Plain views: the library's `Buffer` is cut otherwise.
  const { buffer, byteOffset, length } = stored;
  return {
    value: new Uint8Array(buffer, byteOffset + HEADER_BYTES, length - HEADER_BYTES),
    flags: stored[2]!,
    createdAtMs,
    expiresAtMs: remainingMs < 0 ? Infinity : Date.now() + remainingMs,
    version: new Uint8Array(buffer, byteOffset + 4, HEADER_BYTES - 4),
  };
}

/** Returns the bytes of a version as users hold it; `undefined` if it is none. */
export function versionBytes(version: string): Uint8Array | undefined {
  return /^[\da-f]{32}$/.test(version)
    ? Uint8Array.from(version.match(/../g)!, (digits) => Number.parseInt(digits, 16))
    : undefined;
}

/** Returns a life as servers take it: whole milliseconds, which they add to a clock of 64 bits. */
export function lifeText(ttlMs: number, endless = ''): string {
  return ttlMs === Infinity ? endless : `${Math.min(Math.ceil(ttlMs), Number.MAX_SAFE_INTEGER)}`;
}

const MARK = 0xff;
