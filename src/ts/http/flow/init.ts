/**
 * `init`: loads the module explicitly. `tidecache/http/slim` needs it; with other entries it is
 * optional.
 */

import { readSource } from '../../wasm/module-source.js';
import { httpModule } from '../rules/module.js';

/**
 * Resolves when the WebAssembly module is compiled, which does not block other work. Without
 * `source` it is the module that the entry contains. `tidecache/http/slim` contains none and needs
 * a `source`: the bytes of `tidecache/http.wasm`, a `WebAssembly.Module`, a `Response`, a URL to
 * fetch, or a Promise of one of these. Until then requests go to the network, and wait for the
 * module only if that fails.
 * @throws {CacheError} `ERR_CACHE_WASM`: the module was not found, is not WebAssembly, or is
 * forbidden; see `cause`. The next call tries again.
 */
export async function init(source?: object | string | Promise<object | string>): Promise<void> {
  const load = source === undefined ? undefined : async () => readSource(await source);
  // A source that fails is the caller's concern, also if the module is there already.
  await Promise.all([httpModule.compileLater(load), source]);
}
