/** Opens the cache on the cluster, either with a Valkey client or through a gateway. */
import { createCluster } from 'redis';

import { DistributedCache } from 'tidecache/cluster';
import { TTLCache } from 'tidecache';
import { redisEngine } from 'tidecache/redis';

/** Resolves with the cache and its Valkey client. The caller has to close the client. */
export async function openCache(ports) {
  const client = createCluster({
    rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })),
  });
  client.on('error', () => {
    // The client reconnects automatically, and failed calls report their own errors.
  });
  await client.connect();
  const engine = redisEngine({ client, prefix: 'example:' });
  const near = new TTLCache({ maxSize: 1000 });
  return { cache: new DistributedCache({ engine, near, timeout: '1m' }), client };
}

/** Opens the cache through a gateway, for a process with no Valkey client or access to Valkey. */
export async function openThrough(url) {
  const engine = redisEngine({ url, prefix: '' });
  const cache = new DistributedCache({ engine, timeout: '1m' });
  await cache.connect();
  return { cache };
}
