/** The module of nodes. */

import { initSync } from '../../../../target/wasm/node/node.js';
import { nodeSource } from './node-source.js';
import { wasmModule, type WasmModule } from '../../wasm/wasm-module.js';

let module: WasmModule | undefined;

/** Returns the module of all nodes; made when asked for, so that bundlers may leave it out. */
export function nodeModule(): WasmModule {
  if (module === undefined) {
    module = wasmModule(initSync);
    module.moduleSource = nodeSource;
  }
  return module;
}
