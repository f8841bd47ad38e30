/** Opens the cache on the cluster: by a client of Valkey, or through a gateway. */
import { createCluster } from 'redis';

import { DistributedCache } from 'tidecache/cluster';
import { TTLCache } from 'tidecache';
import { redisEngine } from 'tidecache/redis';

/** Resolves with the cache and its client, which the program closes by itself. */
export async function openCache(ports) {
  const client = createCluster({
    rootNodes: ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })),
  });
  client.on('error', () => {
    // It connects again by itself; calls say what failed.
  });
  await client.connect();
  const engine = redisEngine({ client, prefix: 'example:' });
  const near = new TTLCache({ maxSize: 1000 });
  return { cache: new DistributedCache({ engine, near, timeout: '1m' }), client };
}

/** Resolves with the cache as a process sees it that cannot reach the servers: no client at all. */
export async function openThrough(url) {
  const engine = redisEngine({ url, prefix: '' });
  const cache = new DistributedCache({ engine, timeout: '1m' });
  await cache.connect();
  return { cache };
}
