/** The entry `tidecache/keyv`. */

export * from '../adapters/stores/keyv.js';
