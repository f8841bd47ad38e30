/** The entry `tidecache/channel`. */

export * from '../extend/channel/main.js';
