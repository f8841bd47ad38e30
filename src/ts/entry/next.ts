/** The entry `tidecache/next`. */

export * from '../adapters/stores/next.js';
