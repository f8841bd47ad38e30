/** The exports of the entries for `tidecache/lru`. */

export { LRUCache } from './lru-cache.js';
export { CacheError } from '../../base/errors.js';
export { EvictionPolicy } from '../../base/types.js';
export type * from './types.js';
