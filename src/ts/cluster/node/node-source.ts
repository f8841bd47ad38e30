import { text } from '../../../../target/wasm/node/inline.js';
import { readModuleText } from '../../wasm/module-text.js';

/** Returns the node's WebAssembly module from the copy that is inlined in the bundle. */
export const nodeSource = (): Uint8Array<ArrayBuffer> => readModuleText(text);
