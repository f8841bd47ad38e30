/** The entry `tidecache/redis`. */

export { redisEngine } from '../cluster/engines/redis/engine.js';
export type { GatewayOptions } from '../cluster/engines/gateway/engine.js';
export type { RedisClientOptions, RedisOptions } from '../cluster/engines/redis/engine.js';
export type { Engine } from '../cluster/client/backend.js';
