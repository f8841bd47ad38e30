/** `redisEngine`: an engine over Redis or Valkey, through the program's own client or a gateway. */

import { describe, kindOf, wrongType } from '../../../base/errors.js';
import { checkNames } from '../../../base/options.js';
import type { Engine } from '../../client/engine.js';
import type { EngineCapabilities } from '../engine-store.js';
import { makeEngine } from '../make-engine.js';
import { gatewayEngine, type GatewayOptions } from '../gateway/gateway-engine.js';
import { ioredisLink, type IoredisClient } from './ioredis.js';
import {
  clientLink,
  clusterLink,
  sentinelLink,
  type NodeRedisClient,
  type NodeRedisCluster,
  type NodeRedisSentinel,
} from './node-redis.js';
import type { RedisLink } from './redis-link.js';
import { RedisStore } from './redis-store.js';

/** Options of `redisEngine`: a client, or the address of a gateway. */
export type RedisOptions = RedisClientOptions | GatewayOptions;

/** Options of `redisEngine` in programs that have a Redis client. */
export interface RedisClientOptions {
  /**
   * The program's client: of node-redis from 5 on (`createClient`, `createCluster`,
   * `createSentinel`), ioredis or iovalkey (`new Redis`, `new Cluster`). The engine connects it if
   * it is not connected, and never closes it.
   */
  readonly client: object;
  /** Prefix of the names of all keys. @defaultValue `'tidecache:'` */
  readonly prefix?: string;
}

const CAPABILITIES: EngineCapabilities = {
  compareAndSet: true,
  touch: true,
  watch: true,
  minTtlMs: 1,
  maxTtlMs: Infinity,
  maxValueBytes: 1024 * 1024,
};

/**
 * Returns an engine over Redis (6.0 or newer) or Valkey: a single server, Sentinel or a Cluster. It
 * connects later: `connect()` rejects if a server is too old.
 *
 * ```ts
 * const engine = redisEngine({ client: createClient({ url: 'redis://cache.example.com' }) });
 * const cache = new DistributedCache({ engine });
 * ```
 *
 * Where no Redis client runs, as in a browser, use a gateway, which is `tidecache-node --engine`:
 * `redisEngine({ url: 'wss://gateway.example.com' })`. The gateway may also lead to NATS.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an option is invalid.
 */
export function redisEngine(options: RedisOptions): Engine {
  if ((Object(options) as Partial<GatewayOptions>).url !== undefined) {
    return gatewayEngine(options as GatewayOptions, CAPABILITIES);
  }
  const { client, prefix = 'tidecache:' } = Object(options) as RedisClientOptions;
  checkNames(options, ['client', 'prefix']);
  if (typeof prefix !== 'string' || prefix === '') {
    throw wrongType(`prefix is ${describe(prefix)}; give a text of one letter at least`);
  }
  const link = linkOf(client);
  const capabilities = { ...CAPABILITIES, watch: link.canListen };
  return makeEngine('redis', capabilities, new RedisStore(link, prefix));
}

function linkOf(client: object): RedisLink {
  const has = (name: string): boolean =>
    typeof (client as Record<string, unknown> | null | undefined)?.[name] === 'function';
  const { options } = Object(client) as { options?: { keyPrefix?: string } };
  if (options?.keyPrefix !== undefined && options.keyPrefix !== '') {
    throw wrongType('the client has a keyPrefix, which not all commands heed; give prefix instead');
  }
  if (has('callBuffer') && has('duplicate') && has('subscribe')) {
    return ioredisLink(client as IoredisClient);
  }
  if (has('withTypeMapping') && has('sendCommand')) {
    if (has('nodeClient')) {
      return clusterLink(client as NodeRedisCluster);
    }
    if (has('getSentinelNode')) {
      return sentinelLink(client as NodeRedisSentinel);
    }
    // A pool is refused, because its connections change.
    if (has('duplicate') && !('totalClients' in client)) {
      return clientLink(client as NodeRedisClient);
    }
  }
  throw wrongType(
    `client is ${kindOf(client)}; give what createClient, createCluster or createSentinel of ` +
      'node-redis 5 or newer returns, or a Redis or Cluster of ioredis or iovalkey; or the url ' +
      'of a gateway',
  );
}
