/** `keys` on Redis servers that fail or change. shared-answers.test.mjs has its usual rules. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { keysOf } from '../../lib/cluster/listed-rows.mjs';
import { longer } from '../../lib/random.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { connected, newCache } from '../lib/caches.mjs';

const pairs = (count) => Array.from({ length: count }, (_, at) => [`k${at}`, at]);

function open(t, { client, end }, options) {
  const cache = newCache({ engine: redisEngine({ client, prefix: '[ä]*:' }), ...options });
  t.after(() => cache.close().finally(end));
  return cache;
}

test('keys misses none if the client reconnects to another server between two pages', async (t) => {
  const servers = await Promise.all([0, 1].map(() => RedisServers.start(PROGRAMS.redis)));
  t.after(() => Promise.all(servers.map((one) => one.stop())));
  const links = servers.map(({ port }) => LIBRARIES.ioredis.single(port));
  const caches = links.map((link) => open(t, link));
  await Promise.all(caches.map((cache) => cache.setMany(pairs(1500))));
  const { client } = links[0];
  await links[1].client.hset('[ä]*:foreign', 'field', 1);
  const listed = [];
  for await (const key of caches[0].keys()) {
    if (listed.push(key) === 1) {
      client.options.port = servers[1].port;
      client.stream.destroy();
      await once(client, 'ready');
    }
  }
  assert.deepEqual([listed.length, new Set(listed).size], [1500, 1500]);
  assert.doesNotMatch(await client.info('commandstats'), /cmdstat_keys/);
});

for (const name of longer(['node-redis'], Object.keys(LIBRARIES))) {
  test(`keys lists all masters of a Cluster, and rejects if one is dead: ${name}`, async (t) => {
    const cluster = await RedisServers.masters(PROGRAMS.valkey, 3);
    t.after(() => cluster.stop());
    const link = LIBRARIES[name].cluster(cluster.ports);
    const cache = open(t, link);
    const hasty = open(t, link, { timeout: 200, whenUnavailable: 'load' });
    await cache.setMany(pairs(100));
    assert.equal((await keysOf(cache)).length, 100);
    await connected(hasty);
    for (const server of cluster.servers) {
      await server.stop('SIGKILL');
      await assert.rejects(keysOf(hasty), { code: 'ERR_CACHE_CONNECTION' });
    }
  });
}
