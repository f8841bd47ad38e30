/**
 * `tidecache/redis-node`: Redis servers as cluster nodes. This covers the parts that need no
 * server. Other tests use real servers.
 */
import assert from 'node:assert/strict';

import { Redis } from 'ioredis';
import { DistributedCache } from 'tidecache/cluster';
import { redisNode } from 'tidecache/redis-node';
import type { NodeOptions, RedisNodeOptions, Transport } from 'tidecache/redis-node';

const client = new Redis({ lazyConnect: true, host: '127.0.0.1' });
const options: RedisNodeOptions = {
  client,
  id: 'a',
  weight: 2,
  zone: 'west',
  prefix: 'pages:',
  maxEntries: 1_000,
  maxTtl: '1h',
  maxTimeout: '2s',
  maxDrift: '100ms',
};
const node: NodeOptions = redisNode(options);
assert.deepEqual([node.id, node.weight, node.zone], ['a', 2, 'west']);
const transport = node.address as Transport;
assert.deepEqual([typeof transport.request, transport.onPush], ['function', undefined]);
assert.equal(redisNode({ client }).id, '127.0.0.1:6379');

const cache = new DistributedCache({ nodes: [node] });
assert.deepEqual(await cache.replicas('key'), ['a']);
await cache.close();
await transport[Symbol.asyncDispose]();
assert.equal(client.status, 'wait');
const wrong = { code: 'ERR_CACHE_INVALID_ARGUMENT' };
assert.throws(() => redisNode({ client, maxEntries: 0 }), { name: 'RangeError', ...wrong });
assert.throws(() => redisNode({ client: {} }), { name: 'TypeError', ...wrong });
