/** `tidecache/bytes`. It contains its WebAssembly module, which is compiled at the first use. */

import { text } from '../../../target/wasm/bytes/inline.js';
import { byteModule } from '../local/bytes/byte-pairs.js';
import { readModuleText } from '../wasm/module-text.js';

byteModule.moduleSource = () => readModuleText(text);

export * from '../local/bytes/main.js';
