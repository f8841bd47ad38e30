import module from './node.wasm';

/** Returns the node's module, in workerd and other isolates that compile nothing at run time. */
export const nodeSource = (): WebAssembly.Module => module;
