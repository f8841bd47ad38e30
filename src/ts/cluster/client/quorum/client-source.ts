import { text } from '../../../../../target/wasm/client/inline.js';
import { readModuleText } from '../../../wasm/module-text.js';
import type { openPool as OpenPool } from './coordinator-pool.js';

/** In most runtimes one coordinator serves all calls. */
export const openPool: typeof OpenPool | undefined = undefined;

/** Returns the client's WebAssembly module from the copy that is inlined in the bundle. */
export const clientSource = (): Uint8Array<ArrayBuffer> => readModuleText(text);
