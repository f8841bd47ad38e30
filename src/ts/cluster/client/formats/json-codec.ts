/** Values as JSON in UTF-8, for entries that programs in other languages share. */

import { reason } from '../../../base/codec.js';
import { CacheSerializationError, describe } from '../../../base/errors.js';

/**
 * A `codec` that stores values as JSON in UTF-8, and reads the JSON that other applications stored.
 *
 * ```ts
 * const cache = new DistributedCache<User>({ nodes, codec: jsonCodec });
 * await cache.set('user:1', { name: 'Ada' }); // GET user:1 returns {"name":"Ada"}
 * ```
 *
 * It accepts plain objects, arrays, strings, finite numbers, booleans and `null`. Properties that
 * are `undefined` are left out, and -0 is 0. It throws for values that JSON would change, such as a
 * `Date`, a `Map`, bytes or `NaN`. Numbers are read as doubles: integers above 2⁵³ lose digits.
 * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: a value that JSON cannot hold, or
 * bytes that are not JSON in UTF-8.
 */
export const jsonCodec: {
  /** Returns the JSON of a value. */
  encode(value: unknown): Uint8Array;
  /** Returns the value of JSON; nothing checks that it is a `V`. */
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- fits any cache
  decode<V>(bytes: Uint8Array): V;
} = { encode: encodeJson, decode: decodeJson as (bytes: Uint8Array) => never };

const decoder = /* @__PURE__ */ new TextDecoder('utf-8', { fatal: true });

function encodeJson(value: unknown): Uint8Array {
  try {
    // The root is checked here: a replacer cannot distinguish it from a property named ''.
    return new TextEncoder().encode(JSON.stringify(checked(value, ''), checkItem));
  } catch (cause) {
    // Also cycles, and getters that throw.
    throw new CacheSerializationError('ERR_CACHE_SERIALIZATION', reason(cause), { cause });
  }
}

function decodeJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(decoder.decode(bytes));
  } catch {
    // No cause: the parser's message quotes the text, which may be a secret.
    throw new CacheSerializationError(
      'ERR_CACHE_SERIALIZATION',
      `its ${bytes.length} bytes are not JSON in UTF-8`,
    );
  }
}

/** A replacer that throws for items that JSON would change. It checks them before `toJSON`. */
function checkItem(this: Record<string, unknown>, name: string): unknown {
  const item = this[name];
  return item === undefined && !Array.isArray(this) ? item : checked(item, name);
}

function checked(item: unknown, name: string): unknown {
  const misfit = misfitOf(item);
  if (misfit !== undefined) {
    throw new TypeError(`JSON cannot hold ${misfit}${name === '' ? '' : ` at ${describe(name)}`}`);
  }
  return item;
}

/** Returns a description of an item that JSON cannot represent, else `undefined`. */
function misfitOf(item: unknown): string | undefined {
  if (item === null || typeof item === 'string' || typeof item === 'boolean') {
    return undefined;
  }
  if (typeof item === 'number' || item === undefined) {
    return Number.isFinite(item) ? undefined : String(item);
  }
  if (typeof item !== 'object') {
    return `a ${typeof item}`;
  }
  // In every realm, `Object.prototype` is the prototype that has none itself.
  const prototype = Object.getPrototypeOf(item) as object | null;
  const isPlain = Array.isArray(item) || !prototype || Object.getPrototypeOf(prototype) === null;
  return isPlain ? undefined : `an instance of ${prototype.constructor?.name}`;
}
