/** The names of a cache on a server, and their slots in a cluster. */

import { joinBytes } from '../../links/bytes.js';

/** What no key of a user has behind the prefix, since it is in no UTF-8. */
export const RESERVED = 0xff;
/** The part of a name that alone decides its slot. */
export const HASH_TAG = /^[^{]*\{([^}]+)\}/;

const encoder = new TextEncoder();

/** Returns the name of something of the cache's own. */
export function reservedName(prefix: string, rest: string): Uint8Array {
  return joinBytes([encoder.encode(prefix), Uint8Array.of(RESERVED), encoder.encode(rest)]);
}

/**
 * Returns what gives the name of an entry's guard, which is in the entry's slot so that one script
 * can have both. Bytes that end with their own CRC have the CRC 0, and change none behind them.
 */
export function guardNames(prefix: string, word = 'load:'): (name: string) => Uint8Array {
  const stem = reservedName(prefix, word);
  const crc = Uint8Array.of(crcOf(stem) >> 8, crcOf(stem));
  return /[{}]/.test(String.fromCharCode(...crc))
    ? guardNames(prefix, `${word}:`)
    : (name) => joinBytes([stem, crc, encoder.encode(name)]);
}

/** Returns the slot of a name. */
export function slotOf(name: string): number {
  return crcOf(encoder.encode(HASH_TAG.exec(name)?.[1] ?? name)) & 0x3fff;
}

/** Returns the CRC-16 (XMODEM). */
function crcOf(bytes: Uint8Array): number {
  let crc = 0;
  for (const byte of bytes) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) {
      crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
    }
  }
  return crc & 0xffff;
}
