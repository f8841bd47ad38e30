/** The entry `tidecache/express`. */

export * from '../adapters/express.js';
