/** `tidecache/bytes` for workerd and other runtimes that cannot compile WebAssembly at run time. */

import module from './bytes.wasm';
import { byteModule } from '../local/bytes/byte-pairs.js';

byteModule.moduleSource = () => module;

export * from '../local/bytes/main.js';
