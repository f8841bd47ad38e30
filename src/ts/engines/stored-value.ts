/** The header of 20 bytes in front of a value, as `engine-store.ts` has it. */

import { toHex } from '../cluster/links/bytes.js';
import { FORMAT, newer } from '../base/format.js';
import { CacheSerializationError } from '../base/serialization-error.js';

/** How long the header is. */
export const HEADER_BYTES = 20;

/** What a header says, and the value behind it. */
export interface StoredValue {
  readonly bytes: Uint8Array;
  readonly flags: number;
  readonly createdAtMs: number;
  /** The version as 32 hexadecimal digits. */
  readonly version: string;
}

/** Draws versions: each is above those before it, and by chance nobody else's. */
export class VersionSource {
  #lastMs = 0;
  #count = 0;

  /** Writes a new version into a header and returns it as text. */
  draw(header: Uint8Array): string {
    const nowMs = Date.now();
    this.#count = nowMs > this.#lastMs ? 0 : this.#count + 1;
    this.#lastMs = Math.max(nowMs, this.#lastMs);
    if (this.#count > 0xffff) {
      this.#count = 0;
      this.#lastMs++;
    }
    const view = new DataView(header.buffer, header.byteOffset);
    view.setUint16(4, Math.floor(this.#lastMs / 2 ** 32));
    view.setUint32(6, this.#lastMs % 2 ** 32);
    view.setUint16(10, this.#count);
    crypto.getRandomValues(header.subarray(12, HEADER_BYTES));
    return versionIn(header);
  }
}

/** Returns a value behind a header with a new version, and the version. */
export function wrapValue(
  bytes: Uint8Array,
  flags: number,
  versions: VersionSource,
): { readonly stored: Uint8Array; readonly version: string } {
  const stored = new Uint8Array(HEADER_BYTES + bytes.length);
  stored.set([MARK, FORMAT, flags]);
  stored.set(bytes, HEADER_BYTES);
  return { stored, version: versions.draw(stored) };
}

/** Reads a stored value; throws `ERR_CACHE_SERIALIZATION` if it is none of ours. */
export function unwrapValue(stored: Uint8Array, key: string): StoredValue {
  const [mark, format] = stored;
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
  const view = new DataView(stored.buffer, stored.byteOffset);
  return {
    bytes: stored.subarray(HEADER_BYTES),
    flags: stored[2]!,
    createdAtMs: view.getUint16(4) * 2 ** 32 + view.getUint32(6),
    version: versionIn(stored),
  };
}

/** Returns the bytes of a version as users hold it; `undefined` if it is none. */
export function versionBytes(version: string): Uint8Array | undefined {
  return /^[\da-f]{32}$/.test(version)
    ? Uint8Array.from(version.match(/../g)!, (digits) => Number.parseInt(digits, 16))
    : undefined;
}

const MARK = 0xff;

function versionIn(header: Uint8Array): string {
  return toHex(header.subarray(4, HEADER_BYTES));
}
