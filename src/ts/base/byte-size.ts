/** Sizes in options. */

import { describe, outOfRange, wrongType } from './errors.js';

/** A number of bytes, or text such as `'50MB'` (a kB is 1,000 bytes). */
export type ByteSize = number | `${number}${'B' | 'kB' | 'KB' | 'MB' | 'GB'}`;

const UNITS: Readonly<Record<string, number>> = { B: 1, kB: 1e3, KB: 1e3, MB: 1e6, GB: 1e9 };

/** Returns a size in whole bytes, at least 1. */
export function readBytes(size: ByteSize, name: string): number {
  const match = /^(\d+(?:\.\d+)?)(B|kB|KB|MB|GB)$/.exec(String(size));
  if (typeof size !== 'number' && match === null) {
    throw wrongType(`${name} is ${describe(size)}; pass a number of bytes, '500kB', '50MB', '1GB'`);
  }
  const bytes = match === null ? Number(size) : Number(match[1]) * UNITS[match[2]!]!;
  // The module uses 64-bit floats for weights.
  if (!(bytes >= 1 && bytes <= Number.MAX_SAFE_INTEGER)) {
    throw outOfRange(`${name} is ${describe(size)}; pass a finite number of at least 1 byte`);
  }
  return Math.floor(bytes);
}
