/** The entry `tidecache/unstorage`. */

export * from '../adapters/stores/unstorage.js';
