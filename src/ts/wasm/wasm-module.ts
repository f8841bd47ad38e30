/**
 * The loader of the package's WebAssembly modules. Each module is compiled once, at its first use.
 */

import { CacheError } from '../base/errors.js';
import { isA } from '../base/platform.js';

/** A module, or its bytes. */
export type ModuleSource = WebAssembly.Module | BufferSource;

/** The function of a module's glue code that creates an instance. */
type Instantiate = (options: { module: WebAssembly.Module }) => { memory: WebAssembly.Memory };

/** One module and its only instance. */
export interface WasmModule {
  /** The memory of the instance, after it was created. */
  linearMemory: WebAssembly.Memory | undefined;
  /** Returns the module inlined in the entry point. Throws if the caller has to provide it. */
  moduleSource(this: void): ModuleSource;
  /** The compilation in progress of {@link compileAsync}. */
  compiling: Promise<void> | undefined;
  /**
   * Compiles and instantiates the module synchronously, unless that was done.
   * @throws {CacheError} `ERR_CACHE_WASM`, with the engine's error as cause.
   */
  compileSync(this: void): void;
  /**
   * Resolves when the module is ready, compiled asynchronously from the result of `load`, or else
   * from the entry's source. Concurrent calls share one compilation.
   * @throws {CacheError} `ERR_CACHE_WASM`, with the engine's error as cause.
   */
  compileAsync(this: void, load?: () => Promise<ModuleSource>): Promise<void>;
}

/**
 * Returns a module that is not loaded yet. After a failure the next call tries again. `stamp` is
 * the version and name that a provided module must have in its custom section. `advice` is appended
 * to the message of a compile error.
 */
export function wasmModule(instantiate: Instantiate, stamp = '', advice = ''): WasmModule {
  const [version, name = 'core'] = stamp.split(' ');
  const make = (given: ModuleSource): void => {
    const module = isA(given, 'WebAssembly.Module') ? given : new WebAssembly.Module(given);
    // Checked first, because the glue code keeps the first module that it instantiates.
    const [found] = WebAssembly.Module.customSections(module, 'tidecache');
    if (stamp && String.fromCharCode(...new Uint8Array(found!)) !== stamp) {
      throw new Error(`it is not ${name}.wasm of version ${version}`);
    }
    self.linearMemory = instantiate({ module }).memory;
  };
  const compile = async (load?: () => Promise<ModuleSource>): Promise<void> => {
    let given = await load?.();
    try {
      given ??= self.moduleSource();
      // Without `globalThis`, Next.js refuses to build middleware, even if this is never called.
      const module = isA(given, 'WebAssembly.Module')
        ? given
        : await globalThis.WebAssembly.compile(given);
      // `compileSync` may have created an instance meanwhile.
      if (!self.linearMemory) {
        make(module);
      }
    } catch (cause) {
      throw compileError(cause, advice);
    }
  };
  const self: WasmModule = {
    linearMemory: undefined,
    moduleSource() {
      const message = `tidecache/${name}.wasm is needed; await init(source) first`;
      throw new CacheError('ERR_CACHE_WASM', message);
    },
    compiling: undefined,
    compileSync() {
      if (!self.linearMemory) {
        try {
          make(self.moduleSource());
        } catch (cause) {
          throw compileError(cause, advice);
        }
      }
    },
    async compileAsync(load) {
      // A call with `load` does not wait for a pending compilation, which may fail or never end.
      while (!load && self.compiling && !self.linearMemory) {
        try {
          await self.compiling;
        } catch {
          // Its own caller gets the error, and this call tries again.
        }
      }
      if (!self.linearMemory) {
        const own = compile(load).finally(() => {
          if (self.compiling === own) {
            self.compiling = undefined;
          }
        });
        self.compiling = own;
        await own;
      }
    },
  };
  return self;
}

function compileError(cause: unknown, advice: string): CacheError {
  if (cause instanceof CacheError) {
    return cause;
  }
  return new CacheError(
    'ERR_CACHE_WASM',
    `the WebAssembly module does not compile (${String(cause)}); under a ` +
      `Content-Security-Policy it needs 'wasm-unsafe-eval' in script-src${advice}`,
    { cause },
  );
}
