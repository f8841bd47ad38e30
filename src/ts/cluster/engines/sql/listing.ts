/**
 * Lists the keys of a table in pages. A page is a range of the primary key, so it costs the same
 * wherever it begins, and no character of a prefix has a special meaning.
 */

import type { DriverKeys } from '../custom/driver.js';

/** The most rows in a page. Expired rows count too, so that a statement never reads more. */
export const PAGE_KEYS = 1000;

/** Returns the lowest key of a page, and a bound above all keys: no UTF-8 has the byte 0xFF. */
export function rangeOf(prefix: string, cursor: string | undefined): Uint8Array[] {
  const encoder = new TextEncoder();
  return [encoder.encode(cursor ?? prefix), Uint8Array.of(...encoder.encode(prefix), 0xff)];
}

/** Returns the page for keys in hexadecimal. The next page begins just above the highest. */
export function pageOf(hexKeys: string[]): DriverKeys {
  // Hexadecimal digits sort as the bytes do; JavaScript's strings do not.
  const keys = hexKeys.sort().map((hex) => decodeURIComponent(hex.replace(/../g, '%$&')));
  return { keys, cursor: keys.length < PAGE_KEYS ? undefined : `${keys.at(-1)!}\0` };
}
