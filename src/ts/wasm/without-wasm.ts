/**
 * Replaces `core.ts` in the entry for runtimes that lack or forbid WebAssembly. The build has
 * translated the module to JavaScript, so nothing is compiled.
 */

import { initSync, onGrowth } from '../../../target/wasm/js/js.js';
import { detachViews } from './memory.js';

/** The only instance, which all caches share. */
export const core = {
  linearMemory: undefined as { readonly buffer: ArrayBuffer } | undefined,

  /** Creates the instance. */
  compileSync(): void {
    // The translated module needs no bytes.
    core.linearMemory ??= initSync({ module: new Uint8Array() }).memory;
    onGrowth(detachViews);
  },
};

/** Creates the instance. Ignores its arguments. */
export async function startCore(): Promise<void> {
  core.compileSync();
}
