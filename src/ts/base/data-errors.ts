/**
 * Values that cannot be encoded because of their data, which may come from a user: JSON with
 * a `__proto__` key, nesting deeper than the stack, or an array that is too long. Like a value that
 * is too large, such a loaded value is returned and not stored, or one row could fail a whole
 * endpoint. What the program decides, such as a class or a function, rejects.
 *
 * Such a value also rejects with `'load'`, or every call would succeed and none would hit.
 */

import { isError } from './platform.js';

/**
 * The messages of devalue, of `checkLength` and of `jsonCodec` (JSON's `1e999` is `Infinity`), and
 * those of the runtimes for a full stack and for a text that is too long. Decoding may need more
 * stack than encoding, so its message is here too.
 */
const OF_DATA = [
  /^Cannot stringify objects with __proto__ keys|^an array has \d+ items/,
  /^JSON cannot hold (?:NaN|-?Infinity)/,
  /^(?:Maximum call stack|too much recursion|Invalid string length|it is nested too deeply)/,
];
/** A type or a codec may wrap the error, and causes may form a cycle. */
const CAUSES_MAX = 4;

/** Whether encoding has failed because of the value's data. */
export function isCausedByData(error: unknown): boolean {
  for (let at = 0, cause = error; at < CAUSES_MAX && isError(cause); at++, cause = cause.cause) {
    const { message } = cause;
    if (OF_DATA.some((pattern) => pattern.test(message))) {
      return true;
    }
  }
  return false;
}
