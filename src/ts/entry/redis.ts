/** The entry `tidecache/redis`. */

export { redisEngine } from '../engines/redis/redis-engine.js';
export type { GatewayOptions } from '../engines/gateway/gateway-engine.js';
export type { RedisClientOptions, RedisOptions } from '../engines/redis/redis-engine.js';
export type { Engine } from '../cluster/client/engine.js';
