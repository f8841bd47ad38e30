/** `tidecache/lru`. It contains its WebAssembly module, which is compiled for the first cache. */

import { text } from '../../../target/wasm/core/inline.js';
import { readModuleText } from '../wasm/module-text.js';
import { core } from '../wasm/core.js';

core.moduleSource = () => readModuleText(text);

export * from '../local/lru/main.js';
