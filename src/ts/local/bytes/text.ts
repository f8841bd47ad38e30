/**
 * Strings as bytes: UTF-8, or UTF-16 for strings with a lone surrogate, which UTF-8 cannot express.
 * The latter begin with a byte that UTF-8 never contains, so different strings have different
 * bytes. `TextEncoder` and `TextDecoder` would replace a lone surrogate.
 */

import { hasLoneSurrogate } from '../../base/bytes-io.js';

const encoder = new TextEncoder();
/** Keeps U+FEFF at the beginning of a string. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** First byte of strings in UTF-16. */
const TWO_BYTES = 0xff;
/** Strings up to this length are copied faster in a loop than by a call. */
const SHORT = 40;
/** The maximum number of arguments in one call. */
const BLOCK = 4096;

/** Writes `text` to `target` at `at`. Returns its length, or -1 if `room` may not be enough. */
export function writeText(text: string, target: Uint8Array, at: number, room: number): number {
  const { length } = text;
  if (length <= SHORT && length <= room) {
    let all = 0;
    for (let n = 0; n < length; n++) {
      const code = text.charCodeAt(n);
      all |= code;
      target[at + n] = code;
    }
    if (all < 0x80) {
      return length;
    }
  }
  if (3 * length + 1 > room) {
    return -1;
  }
  const { written } = encoder.encodeInto(text, target.subarray(at, at + room));
  if (written === length || !hasLoneSurrogate(text)) {
    return written;
  }
  const bytes = twoBytes(text);
  target.set(bytes, at);
  return bytes.length;
}

/** Returns `text` as a new array of bytes. */
export function bytesOfText(text: string): Uint8Array {
  const bytes = encoder.encode(text);
  return bytes.length === text.length || !hasLoneSurrogate(text) ? bytes : twoBytes(text);
}

/** Returns the string of `bytes`. */
export function readText(bytes: Uint8Array): string {
  const { length } = bytes;
  if (bytes[0] === TWO_BYTES) {
    const codes = new Uint16Array(bytes.slice(1).buffer);
    let text = '';
    for (let at = 0; at < codes.length; at += BLOCK) {
      text += String.fromCharCode(...codes.subarray(at, at + BLOCK));
    }
    return text;
  }
  return length === 0 ? '' : decoder.decode(bytes);
}

function twoBytes(text: string): Uint8Array {
  const codes = Uint16Array.from({ length: text.length }, (_, at) => text.charCodeAt(at));
  const bytes = new Uint8Array(2 * text.length + 1);
  bytes[0] = TWO_BYTES;
  bytes.set(new Uint8Array(codes.buffer), 1);
  return bytes;
}
