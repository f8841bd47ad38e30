/**
 * Type checks that work for values of every realm: of another frame, of a `vm`, or of Node under
 * Jest. There `instanceof` fails, as it does for a `Date` where the time is a fake.
 */

/** The types that can be checked. */
interface Kinds {
  ArrayBuffer: ArrayBuffer;
  Date: Date;
  Map: Map<unknown, unknown>;
  RegExp: RegExp;
  Request: Request;
  Response: Response;
  Set: Set<unknown>;
  URL: URL;
  Uint8Array: Uint8Array;
  'WebAssembly.Module': WebAssembly.Module;
}

/** Whether `value` has this type. */
export function isA<K extends keyof Kinds>(value: unknown, kind: K): value is Kinds[K] {
  return Object.prototype.toString.call(value) === `[object ${kind}]`;
}

/** Whether a value is an error, or has a message like one. */
export function isError(cause: unknown): cause is Error {
  return typeof (Object(cause) as { message?: unknown }).message === 'string';
}
