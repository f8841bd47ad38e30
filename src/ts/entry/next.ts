/** The entry `tidecache/next`. */

export * from '../adapters/next.js';
export * from '../adapters/next-use-cache.js';
