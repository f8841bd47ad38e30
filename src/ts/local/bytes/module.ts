/** The WebAssembly module of bytes mode, and the views of its memory. */

import { initSync } from '../../../../target/wasm/bytes/bytes.js';
import { wasmModule } from '../../wasm/wasm-module.js';

/** The only instance, which all caches share. */
export const byteModule = /* @__PURE__ */ wasmModule(initSync);

/** WebAssembly memory as bytes. Empty after the memory has grown, until {@link refreshViews}. */
export let bytes = new Uint8Array(0);
/** WebAssembly memory as 32-bit words, likewise. */
export let words = new Uint32Array(0);

/** Creates new views if the memory has grown. */
export function refreshViews(): void {
  if (words.length === 0) {
    const { buffer } = byteModule.linearMemory!;
    bytes = new Uint8Array(buffer);
    words = new Uint32Array(buffer);
  }
}
