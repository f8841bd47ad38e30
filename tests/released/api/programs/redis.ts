/**
 * `tidecache/redis`: the parts of the Redis engine that work before it connects. Other tests use
 * real servers.
 */
import assert from 'node:assert/strict';

import { Redis } from 'ioredis';
import { DistributedCache } from 'tidecache/cluster';
import type {
  Engine as ClusterEngine,
  EngineOptions,
  WebSocketConstructor,
} from 'tidecache/cluster';
import { redisEngine } from 'tidecache/redis';
import type { Engine, GatewayOptions, RedisClientOptions, RedisOptions } from 'tidecache/redis';

const client = new Redis({ lazyConnect: true });
const byClient: RedisClientOptions = { client, prefix: 'pages:' };
const engine: Engine & ClusterEngine = redisEngine(byClient);
assert.equal(engine.name, 'redis');
const { compareAndSet, touch, watch, minTtlMs, maxTtlMs, maxValueBytes } = engine.capabilities;
assert.deepEqual([compareAndSet, touch, watch], [true, true, true]);
assert.deepEqual([minTtlMs, maxTtlMs, maxValueBytes], [1, Infinity, 2 ** 20]);

const options: EngineOptions<string> = {
  engine,
  codec: {
    encode: (value) => new TextEncoder().encode(value),
    decode: (bytes) => new TextDecoder().decode(bytes),
  },
  defaultTtl: '10m',
  timeout: '2s',
};
const cache = new DistributedCache<string>(options);
await assert.rejects(cache.replicas('a'), { code: 'ERR_CACHE_UNSUPPORTED' });
await cache.close();
assert.equal(client.status, 'wait');

// Through a gateway, for pages and edge workers
class Socket extends EventTarget {
  constructor(readonly url: string) {
    super();
  }
}
const WebSocket: WebSocketConstructor = Socket;
const byGateway: GatewayOptions = {
  url: ['wss://a.example.com', new URL('wss://b.example.com')],
  token: async () => 'secret',
  prefix: 'pages:',
  WebSocket,
};
const either: RedisOptions[] = [byGateway, { url: 'https://a.example.com', token: 'secret' }];
assert.deepEqual(
  either.map((one) => redisEngine(one).capabilities['watch']),
  [true, false],
);
const near = { get: async () => undefined, set: async () => true, delete: async () => true };
const paged = new DistributedCache<string>({
  engine: redisEngine(byGateway),
  near: { ...near, clear: async () => undefined },
  token: 'another',
});
await paged.close();

const wrong = { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT' };
assert.throws(() => redisEngine({ client: {} }), wrong);
assert.throws(() => redisEngine({ url: 'redis://a.example.com' }), wrong);
