/**
 * The WebAssembly module of the response cache. It is compiled synchronously at the first use,
 * because a service worker has to answer at once.
 */

import { initSync } from '../../../../target/wasm/http/http.js';
import { wasmModule } from '../../wasm/wasm-module.js';
import { httpSource } from './http-source.js';

/** Replaced by the build. */
declare const PACKAGE_VERSION: string;

/** The only instance, which all caches of an entry share. Bundlers drop it where it is not used. */
export const httpModule = /* @__PURE__ */ Object.assign(
  /* @__PURE__ */ wasmModule(initSync, `${PACKAGE_VERSION} http`),
  httpSource,
);
