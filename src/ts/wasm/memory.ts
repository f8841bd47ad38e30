/**
 * The views of WebAssembly memory. Only this module creates them. They are variables of the module
 * rather than fields, which saves a hit one memory access.
 */

import { core } from './core.js';

/**
 * WebAssembly memory as 64-bit floats.
 *
 * When the memory grows, all its views are detached. A detached view reads `undefined`, and
 * comparisons with `undefined` are false. So `doubles[at] > now` may take a valid entry for an
 * expired one, but never the reverse; the caller then reads again after {@link refreshViews}. Call
 * it before each write.
 */
export let doubles = new Float64Array(0);
/** WebAssembly memory as 32-bit words. */
export let words = new Uint32Array(0);

/** Detaches the views, as growth does, for memory that is a JavaScript array. */
export function detachViews(): void {
  doubles = new Float64Array(0);
  words = new Uint32Array(0);
}

/** Creates new views if the memory has grown. */
export function refreshViews(): void {
  if (words.length === 0) {
    const { buffer } = core.linearMemory!;
    doubles = new Float64Array(buffer);
    words = new Uint32Array(buffer);
  }
}
