/** CRC-32 as in ISO 3309. It detects all errors within 32 consecutive bits. */

let table: Uint32Array | undefined;

/** Returns the checksum. O(n). */
export function crc32(bytes: Uint8Array): number {
  table ??= makeTable();
  let crc = -1;
  // By index, because an iterator takes several times as long.
  for (let at = 0; at < bytes.length; at++) {
    crc = table[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8);
  }
  return ~crc >>> 0;
}

function makeTable(): Uint32Array {
  return Uint32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) {
      crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
    }
    return crc;
  });
}
