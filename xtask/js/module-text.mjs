/** Encodes WebAssembly modules as text, so that bundles can embed them. */

const DIGITS = 91;
const SINGLES = 89;
/** The maximum number of digits, which is the buffer size in src/wasm/digits.rs. */
const ROOM = 2 ** 18;

/** Returns the character of a digit: printable ASCII without quotes and the backslash. */
const characterOf = (digit) => String.fromCharCode(digit + (digit >= 57 ? 0x24 : 0x23));

/**
 * Encodes `bytes` with an alphabet of 91 digits. src/wasm/digits.rs decodes them, and
 * src/ts/wasm/module-text.ts explains the choice.
 */
export function writeModuleText(bytes) {
  const digits = [];
  for (const byte of bytes) {
    if (byte < SINGLES) {
      digits.push(byte);
    } else {
      const rest = byte - SINGLES;
      digits.push(SINGLES + Math.floor(rest / DIGITS), rest % DIGITS);
    }
  }
  if (digits.length > ROOM) throw new Error('a module is larger than digits.wasm has room for');
  return digits.map(characterOf).join('');
}
