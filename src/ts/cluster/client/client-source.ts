import { text } from '../../../../target/wasm/client/inline.js';
import { readModuleText } from '../../wasm/module-text.js';
import type { openPool as OpenPool } from './coordinator-pool.js';

/** In most runtimes one coordinator serves all calls. */
export const openPool: typeof OpenPool | undefined = undefined;

/** Gives the client's module, for almost everybody: it is inside. */
export const clientSource = (): Uint8Array<ArrayBuffer> => readModuleText(text);
