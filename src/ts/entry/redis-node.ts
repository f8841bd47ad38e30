/** The entry `tidecache/redis-node`. */

export { redisNode } from '../cluster/engines/redis/node.js';
export type { RedisNodeOptions } from '../cluster/engines/redis/node.js';
export type { NodeOptions, Transport } from '../cluster/links/types.js';
