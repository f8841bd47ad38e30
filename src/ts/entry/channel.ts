/** The entry `tidecache/channel`. */

export * from '../local/extend/channel/main.js';
