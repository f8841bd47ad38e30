/**
 * Node's class `Buffer`, a `Uint8Array` with its own text form. Copies of a `Buffer` have to be
 * one.
 */

interface BufferClass {
  /** Returns a `Buffer` over the same memory. */
  from(buffer: ArrayBufferLike, offset?: number, length?: number): Uint8Array;
  isBuffer(value: unknown): boolean;
}

/** Returns the class `Buffer`, `undefined` in runtimes without it. */
export function buffers(): BufferClass | undefined {
  return (globalThis as { Buffer?: BufferClass }).Buffer;
}

/** Whether a value is a `Buffer`. */
export function isBuffer(value: unknown): boolean {
  return buffers()?.isBuffer(value) === true;
}
