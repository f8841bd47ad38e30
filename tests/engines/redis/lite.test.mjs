/**
 * `tidecache/cluster/lite` with other entry points, and sharing a Redis with `tidecache/cluster`.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { after, test } from 'node:test';

import Keyv from 'keyv';
import { createClient } from 'redis';

import * as lite from '../../../pkg/cluster-lite.js';
import * as full from '../../../pkg/cluster.js';
import { routeCache } from '../../../pkg/express.js';
import { TTLCache, withCache } from '../../../pkg/index.js';
import { keyvStore } from '../../../pkg/keyv.js';
import { metricsText } from '../../../pkg/metrics.js';
import { redisEngine } from '../../../pkg/redis.js';
import { project } from '../../lib/package.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const required = createRequire(import.meta.url)('../../../pkg/cluster-lite.cjs');
const servers = await RedisServers.start(PROGRAMS.redis);
after(() => servers.stop());

/** Returns a cache from this entry point. All caches of one test share their data. */
function open(t, { DistributedCache }, options) {
  const client = createClient({ url: `redis://127.0.0.1:${servers.ports[0]}` });
  const engine = redisEngine({ client, prefix: `${t.name}:` });
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS, ...options });
  t.after(() => cache.close().then(() => client.isOpen && client.destroy()));
  return cache;
}

test('nodes are refused, with the name of the entry that takes them', async (t) => {
  const [nodes, code] = [['ws://a.invalid'], 'ERR_CACHE_UNSUPPORTED'];
  const { DistributedCache } = createRequire(`${project}/`)('tidecache/cluster/lite');
  assert.throws(() => new DistributedCache({ nodes }), { code, message: /tidecache\/cluster$/ });
  assert.throws(() => open(t, lite, { nodes }), { code });
  await assert.rejects(open(t, lite).reconfigure(nodes, 2), { code });
  await assert.rejects(open(t, lite).replicas('k'), { code });
});

test('cached functions and Keyv share their entries with the full entry', async (t) => {
  const caches = [lite, full, required].map((entry) => open(t, entry));
  const long = 'k'.repeat(2000);
  await new Keyv({ store: keyvStore(caches[0]) }).set('tide', 'high');
  for (const [at, cache] of caches.entries()) {
    const find = withCache(cache, async () => new Date(at), { keyPrefix: 'find' });
    assert.deepEqual(await find(long), new Date(0));
    assert.equal(await new Keyv({ store: keyvStore(cache) }).get('tide'), 'high');
  }
});

test('tidecache/cluster invalidates the routeCache responses of a lite cache', async (t) => {
  const [cache, other] = [open(t, lite), open(t, full)];
  const route = routeCache(cache, { tags: ['front'], ttl: '1h' });
  let runs = 0;
  const server = createServer((request, response) => {
    route(request, response, () => response.end(`run ${++runs}`));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const visit = async () => (await fetch(`http://127.0.0.1:${server.address().port}/`)).text();
  assert.deepEqual([await visit(), await visit()], ['run 1', 'run 1']);
  await other.invalidateTags('front');
  assert.deepEqual([await visit(), await visit()], ['run 2', 'run 2']);
});

test('a near copy of a lite cache lasts until tidecache/cluster writes its key', async (t) => {
  const cache = open(t, lite, { near: new TTLCache(), consistency: 'one' });
  const other = open(t, full);
  await other.set('k', 'old');
  await until('it is near', async () => (await cache.get('k')) && cache.getStats().nearHits > 0);
  await other.set('k', 'new');
  await until('the copy is dropped', async () => (await cache.get('k')) === 'new');
});

test('the lite entry has the metrics of the full entry', async (t) => {
  const caches = [open(t, lite, { name: 'lite' }), open(t, full, { name: 'full' })];
  for (const cache of caches) await cache.get('k');
  assert.equal(metricsText(caches[0]).replaceAll('"lite"', '"full"'), metricsText(caches[1]));
  assert.equal(metricsText(...caches).match(/misses_total\{.*\} 1$/gm).length, 2);
});

test('an outage is an error of both entries, or runs the loader', async (t) => {
  const [port] = await reservePorts(1);
  const engine = redisEngine({ url: `http://127.0.0.1:${port}` });
  const cache = open(t, lite, { engine, logger: { error() {} } });
  for (const entry of [lite, full])
    await assert.rejects(cache.get('k'), entry.CacheConnectionError);
  assert.equal(await cache.getOrSet('k', () => 7, { whenUnavailable: 'load' }), 7);
});
