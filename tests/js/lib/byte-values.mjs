/** Helpers for bytes mode: unique string values, and a storage that keeps some of them as bytes. */

const HEADER = 8;
const KINDS = ['-', 'é', '漢', '😀', '\ud800', '\udfff', '\ufeff'];

let serials = 0;

/**
 * Returns the stored size of a string: UTF-8, or if ill-formed, two bytes per code unit plus one.
 */
export function bytesOf(text) {
  return text.isWellFormed() ? Buffer.byteLength(text) : 2 * text.length + 1;
}

/** Returns the weight of an entry with this value and key. */
export function weighPair(value, key) {
  return HEADER + bytesOf(key) + (isKeptAsBytes(value) ? value.length : bytesOf(value));
}

/** Returns a unique string that gives the entry approximately this weight. */
export function makeText(weight, key) {
  const serial = ++serials;
  const start = `${serial}`;
  const kind = serial % 3 === 0 ? KINDS[serial % KINDS.length] : '-';
  const room = Math.floor(weight) - HEADER - key.length - start.length;
  // Occasionally the value is long enough to be stored in several pieces.
  const left = serial % 97 === 0 ? 5_000 + (serial % 11_000) : room;
  return left > 0 ? start + kind.repeat(Math.ceil(left / bytesOf(kind))) : start;
}

/** Whether `mixedStorage` stores a value as bytes, which it does for half of the ASCII values. */
export function isKeptAsBytes(value) {
  return value.endsWith('-') && value.charCodeAt(0) % 2 === 0;
}

/** Wraps a storage that then takes and returns strings, but keeps some of them as bytes. */
export function mixedStorage(storage) {
  const into = (value) => (isKeptAsBytes(value) ? Uint8Array.from(Buffer.from(value)) : value);
  const out = (value) => (typeof value === 'string' ? value : Buffer.from(value).toString());
  return {
    ...storage,
    open() {
      const pairs = storage.open();
      const { stage, valueAt, valueFound } = pairs;
      pairs.stage = (key, value) => stage.call(pairs, key, into(value));
      pairs.valueAt = (slot) => out(valueAt.call(pairs, slot));
      pairs.valueFound = () => out(valueFound.call(pairs));
      return pairs;
    },
  };
}

/** Returns `limits` together with the options that make a test setup use bytes mode. */
export function byteSetup(bytes, limits) {
  const storage = () => mixedStorage(bytes());
  return { ...limits, weighs: false, weigh: weighPair, makeValue: makeText, storage };
}
