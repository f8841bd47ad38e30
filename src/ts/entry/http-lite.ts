/**
 * `tidecache/http/lite`: the response cache with the named strategies, for service workers. The
 * build replaces the files that need the WebAssembly module by those that end in `-lite`.
 */

export * from '../http/flow/lite.js';
