import { text } from '../../../../target/wasm/node/inline.js';
import { readModuleText } from '../../wasm/module-text.js';

/** Gives the node's module, for almost everybody: it is inside. */
export const nodeSource = (): Uint8Array<ArrayBuffer> => readModuleText(text);
