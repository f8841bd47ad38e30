/** Writes modules as text. */

const DIGITS = 91;
const SINGLES = 89;
/** The most digits: the room of src/wasm/digits.rs. */
const ROOM = 2 ** 18;

/** Returns the character of a digit: printable ASCII without quotes and the backslash. */
const characterOf = (digit) => String.fromCharCode(digit + (digit >= 57 ? 0x24 : 0x23));

/** Returns `bytes` in 91 digits; src/wasm/digits.rs reads them; src/ts/wasm/module-text.ts says why. */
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
