/** The entry `tidecache/apollo`. */

export * from '../adapters/stores/apollo.js';
