/** The WebAssembly module of the local caches. Each entry point sets `core.moduleSource`. */

import { initSync } from '../../../target/wasm/core/core.js';
import { wasmModule, type ModuleSource } from './wasm-module.js';

/** Replaced by the build. */
declare const PACKAGE_VERSION: string;

/**
 * Resolves when the module is ready, compiled from the result of `load`, or else from the entry's
 * own source.
 */
export function startCore(load?: () => Promise<ModuleSource>): Promise<void> {
  return core.compileAsync(load);
}

/** The only instance, which all caches share. */
export const core = /* @__PURE__ */ wasmModule(
  initSync,
  PACKAGE_VERSION,
  '; tidecache/js works without WebAssembly; where only an asynchronous compile is allowed, ' +
    'await init() before using sync',
);
