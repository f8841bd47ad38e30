import module from './http.wasm';

/** The source of the module in workerd and other runtimes that cannot compile at run time. */
export const httpSource = { moduleSource: (): WebAssembly.Module => module };
