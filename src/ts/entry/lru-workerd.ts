/** `tidecache/lru` for workerd and other runtimes that cannot compile WebAssembly at run time. */

import module from './core.wasm';
import { core } from '../wasm/core.js';

core.moduleSource = () => module;

export * from '../local/lru/main.js';
