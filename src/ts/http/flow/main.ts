/** The exports of the entries of the response cache that have the rules of the standard. */

import { readSource } from '../../wasm/module-source.js';
import { httpModule } from '../rules/module.js';

export * from './lite.js';
export type { Duration } from '../../base/types.js';
export { CachePolicy } from '../rules/cache-policy.js';
export type {
  Evaluation,
  PolicyHeaders,
  PolicyObject,
  PolicyOptions,
  PolicyRequest,
  PolicyResponse,
  Revalidation,
} from '../rules/cache-policy.js';
export { HttpSemantics } from './strategies.js';
export type { HttpSemanticsOptions } from '../rules/types.js';
export { UndiciStore } from '../storage/undici-store.js';
export type {
  UndiciKey,
  UndiciResult,
  UndiciStoreOptions,
  UndiciValue,
} from '../storage/undici-store.js';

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
