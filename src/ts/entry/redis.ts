/** The entry `tidecache/redis`. */

export { redisEngine } from '../cluster/engines/redis/redis-engine.js';
export type { GatewayOptions } from '../cluster/engines/gateway/gateway-engine.js';
export type { RedisClientOptions, RedisOptions } from '../cluster/engines/redis/redis-engine.js';
export type { Engine } from '../cluster/client/engine.js';
