/** The entry `tidecache/express`. */

export * from '../adapters/route-cache/express.js';
