/** In place of `module.ts` in `tidecache/http/lite`, which has no module. */

/** A module that is always ready. */
export const httpModule = { compileSync: (): void => undefined, underWay: undefined };

/** Nothing is compiled, so nothing fails. */
export const compileAsync = (): Promise<boolean> => Promise.resolve(false);
