/**
 * `tidecache/http`. It contains its WebAssembly module, which is compiled at the first use. The
 * build replaces parts of it for browsers, for workerd and for `tidecache/http/slim`.
 */

export type { Duration } from '../base/types.js';
export { HttpSemantics } from '../http/flow/strategies.js';
export * from '../http/rules/cache-policy.js';
export { init } from '../http/rules/module.js';
export type { HttpSemanticsOptions } from '../http/storage/options.js';
export * from '../http/storage/undici-store.js';
export * from './http-lite.js';
