/** The module of clients. */

import { initSync } from '../../../../target/wasm/client/client.js';
import { clientSource } from './client-source.js';
import { wasmModule, type WasmModule } from '../../wasm/wasm-module.js';

let module: WasmModule | undefined;

/** Returns the module of all clients; made when asked for, so that bundlers may leave it out. */
export function clientModule(): WasmModule {
  if (module === undefined) {
    module = wasmModule(initSync);
    module.moduleSource = clientSource;
  }
  return module;
}
