/** Replaces `module.ts` in `tidecache/http/lite`, which has no WebAssembly module. */

/** A module that is always ready. */
export const httpModule = { compileSync: (): void => undefined, compiling: undefined };

/** Nothing is compiled, so nothing fails. */
export const retryCompileAsync = (): Promise<boolean> => Promise.resolve(false);
