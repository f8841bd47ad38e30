/**
 * `tidecache/http/lite`: the response cache with the named strategies, for service workers. The
 * build replaces the files that need the WebAssembly module by those that end in `-lite`.
 * It lacks `shared`, `targets`, files on disk, and `fetch` functions with their own classes.
 */

export { CacheError } from '../base/errors.js';
export { createCache, HttpCache, type HandlerOptions } from '../http/http-cache.js';
export { registerRoute, route, type Route } from '../http/worker/routes.js';
export {
  CacheFirst,
  CacheOnly,
  NetworkFirst,
  NetworkOnly,
  StaleWhileRevalidate,
  Strategy,
} from '../http/flow/strategies.js';
export type * from '../http/rules/types.js';
