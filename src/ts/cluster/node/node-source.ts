import { text } from '../../../../target/wasm/node/inline.js';
import { unpack } from '../links/unpack.js';

/** Gives the node's module, for almost everybody: it is inside. */
export const nodeSource = (): Uint8Array<ArrayBuffer> => unpack(text);
