import { text } from '../../../../target/wasm/http/inline.js';
import { readModuleText } from '../../wasm/module-text.js';

/** The source of the module, which is inside; the build replaces it for entries without it. */
export const httpSource = { moduleSource: (): Uint8Array<ArrayBuffer> => readModuleText(text) };
