import module from './client.wasm';

export { openPool } from './coordinator-pool.js';

/** Returns the client's module, in workerd and other isolates that compile nothing at run time. */
export const clientSource = (): WebAssembly.Module => module;
