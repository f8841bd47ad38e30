/**
 * The WebAssembly module of the response cache. It is compiled synchronously at the first use,
 * because a service worker has to answer at once.
 */

import initAsync, { initSync } from '../../../../target/wasm/http/http.js';
import type { CacheError } from '../../base/errors.js';
import { wasmModule } from '../../wasm/wasm-module.js';
import { httpSource } from './http-source.js';

/** Replaced by the build. */
declare const PACKAGE_VERSION: string;

/** The only instance, which all caches of an entry share. Bundlers drop it where it is not used. */
export const httpModule = /* @__PURE__ */ Object.assign(
  /* @__PURE__ */ wasmModule(initSync, `${PACKAGE_VERSION} http`),
  httpSource,
);

let beside: Promise<boolean> | undefined;

/**
 * Compiles the module asynchronously after a `failure` of `compileSync` that was about its size:
 * pages of Chrome before 114 compile and instantiate only 4 kB synchronously. Resolves with whether
 * that has helped.
 */
export async function compileBeside(failure: unknown): Promise<boolean> {
  const { code, cause } = failure as Partial<CacheError>;
  const isTooLarge =
    code === 'ERR_CACHE_WASM' && (cause as Error | undefined)?.name === 'RangeError';
  if (!isTooLarge || httpModule.linearMemory !== undefined) {
    return false;
  }
  beside ??= initAsync({ module_or_path: httpModule.moduleSource() }).then(
    ({ memory }) => Boolean((httpModule.linearMemory = memory)),
    () => false,
  );
  return beside;
}
