import { text } from '../../../../target/wasm/http/inline.js';
import { readModuleText } from '../../wasm/module-text.js';

/** The inlined module. The build replaces this file for entry points that do not inline it. */
export const httpSource = { moduleSource: (): Uint8Array<ArrayBuffer> => readModuleText(text) };
