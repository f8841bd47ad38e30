/**
 * Reads a module from what `init` accepts: bytes, a `WebAssembly.Module`, a `Response` or a URL.
 */

import { CacheError, describe, wrongType } from '../base/errors.js';
import { isA } from '../base/platform.js';
import type { ModuleSource } from './wasm-module.js';

/**
 * Resolves with the module or its bytes.
 * @throws {CacheError} `ERR_CACHE_WASM`: it was not found; see `cause`.
 */
export async function readSource(source: unknown): Promise<ModuleSource> {
  if (ArrayBuffer.isView(source)) {
    // Some engines cannot compile from a DataView.
    return new Uint8Array(source.buffer as ArrayBuffer, source.byteOffset, source.byteLength);
  }
  const url = typeof source === 'string' || isA(source, 'URL') ? String(source) : undefined;
  const given = isA(source, 'Response') ? source : undefined;
  if (isA(source, 'ArrayBuffer') || isA(source, 'WebAssembly.Module')) {
    return source;
  }
  const name = url ?? given?.url;
  if (name === undefined) {
    throw wrongType(
      `init got ${describe(source)}; pass bytes, a URL, a Response or a WebAssembly.Module`,
    );
  }
  let why: string;
  let cause: unknown;
  try {
    const response = given ?? (await fetch(name));
    if (response.ok) {
      return await response.arrayBuffer();
    }
    why = `status ${response.status}`;
    cause = response;
  } catch (error) {
    why = String(error);
    cause = error;
  }
  throw new CacheError('ERR_CACHE_WASM', `${name || 'the Response'} cannot be loaded: ${why}`, {
    cause,
  });
}
