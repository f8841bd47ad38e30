/** The entry `tidecache/persist`. */

export * from '../local/extend/persist/main.js';
