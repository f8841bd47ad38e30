/**
 * `init`: loads the module explicitly. `tidecache/slim` needs it; with other entries it is
 * optional.
 */

import { readSource } from './module-source.js';
import { startCore } from './core.js';

/**
 * Resolves when the WebAssembly module is compiled. Without `source` it is the module that the
 * entry contains. `tidecache/slim` contains none and needs a `source`: bytes, a
 * `WebAssembly.Module`, a `Response` or a URL to fetch. After a success, further calls do nothing.
 * @throws {CacheError} `ERR_CACHE_WASM`: the module was not found, is not WebAssembly, or is
 * forbidden; see `cause`. The next call tries again.
 */
export async function init(source?: object | string): Promise<void> {
  await startCore(source === undefined ? undefined : () => readSource(source));
}
