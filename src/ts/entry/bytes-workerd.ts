/** `tidecache/bytes` for workerd and other runtimes that cannot compile WebAssembly at run time. */

import module from './bytes.wasm';
import { byteModule } from '../bytes/module.js';

byteModule.moduleSource = () => module;

export * from '../bytes/main.js';
