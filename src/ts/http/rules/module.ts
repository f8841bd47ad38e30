/**
 * The WebAssembly module of the response cache. It is compiled synchronously at the first use,
 * because a service worker has to answer at once.
 */

import initAsync, { initSync } from '../../../../target/wasm/http/http.js';
import type { CacheError } from '../../base/errors.js';
import { readSource } from '../../wasm/module-source.js';
import { wasmModule } from '../../wasm/wasm-module.js';
import { httpSource } from './http-source.js';

/** Replaced by the build. */
declare const PACKAGE_VERSION: string;

/** The only instance, which all caches of an entry share. Bundlers drop it where it is not used. */
export const httpModule = /* @__PURE__ */ Object.assign(
  /* @__PURE__ */ wasmModule(initSync, `${PACKAGE_VERSION} http`),
  httpSource,
);

/**
 * Resolves when the WebAssembly module is compiled, which does not block other work. Without
 * `source` it is the module that the entry contains. `tidecache/http/slim` contains none and needs
 * a `source`: the bytes of `tidecache/http.wasm`, a `WebAssembly.Module`, a `Response`, a URL to
 * fetch, or a Promise of one of these. Until then requests go to the network, and wait for the
 * module only if that fails.
 *
 * In pages of Chrome before 114, `init` and `CachePolicy` do not work, but `createCache` does.
 * @throws {CacheError} `ERR_CACHE_WASM`: the module was not found, is not WebAssembly, or is
 * forbidden; see `cause`. The next call tries again.
 */
export async function init(source?: object | string | Promise<object | string>): Promise<void> {
  const load = source === undefined ? undefined : async () => readSource(await source);
  // Rejects if `source` rejects, even if the module is already compiled.
  await Promise.all([httpModule.compileAsync(load), source]);
}

let compiling: Promise<boolean> | undefined;

/**
 * Compiles the module asynchronously after a `failure` of `compileSync` that was about its size:
 * pages of Chrome before 114 compile and instantiate only 4 kB synchronously. Resolves with whether
 * it succeeded.
 */
export async function retryCompileAsync(failure: unknown): Promise<boolean> {
  const { code, cause } = failure as Partial<CacheError>;
  const isTooLarge =
    code === 'ERR_CACHE_WASM' && (cause as Error | undefined)?.name === 'RangeError';
  if (!isTooLarge || httpModule.linearMemory !== undefined) {
    return false;
  }
  compiling ??= initAsync({ module_or_path: httpModule.moduleSource() }).then(
    ({ memory }) => Boolean((httpModule.linearMemory = memory)),
    () => false,
  );
  return compiling;
}
