/**
 * `tidecache/http`. It contains its WebAssembly module, which is compiled at the first use. The
 * build replaces parts of it for browsers, for workerd and for `tidecache/http/slim`.
 */

export * from '../http/flow/main.js';
