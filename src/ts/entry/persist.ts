/** The entry `tidecache/persist`. */

export * from '../extend/persist/main.js';
