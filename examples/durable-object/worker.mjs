/** A worker whose isolates share one cache. GET returns a product's price, and POST changes it. */
import { env, waitUntil } from 'cloudflare:workers';
import { DistributedCache } from 'tidecache/cluster/lite';
import { customEngine } from 'tidecache/engine';

import { durableObjectDriver } from './storage.mjs';

export { CacheRows } from './storage.mjs';

const cache = new DistributedCache({
  engine: customEngine(durableObjectDriver(env.CACHE, 'shop')),
  whenUnavailable: 'load',
  timeout: '5s',
  waitUntil,
});
const prices = cache.namespace('prices', { ttl: '5m' });

/** Simulates a slow query. Each run has its own id, so that you can see which are shared. */
async function findPrice(product) {
  await scheduler.wait(100);
  return { product, cents: 499, query: crypto.randomUUID() };
}

export default {
  async fetch(request) {
    const product = new URL(request.url).pathname.slice(1);
    const tag = `product:${product}`;
    if (request.method === 'POST') {
      // An application would update its database first.
      await cache.invalidateTags(tag);
      return new Response(null, { status: 204 });
    }
    return Response.json(await prices.getOrSet(product, () => findPrice(product), { tags: [tag] }));
  },
};
