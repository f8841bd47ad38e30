/** The values that are stored in one turn share the `UNLINK` of their guards. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const all = await Promise.all(
  [[], ['cluster-enabled yes']].map((lines) => RedisServers.start(PROGRAMS.redis, lines)),
);
after(() => Promise.all(all.map((redis) => redis.stop())));
const [plain, cluster] = all.map(({ servers }) => servers[0]);
await cluster.ask('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');

function cacheAt(t, { single }, port) {
  const { client, end } = single(port);
  const cache = newCache({ engine: redisEngine({ client, prefix: 'p:' }) });
  t.after(() => cache.close().finally(end));
  return cache;
}

/** Returns a new cache on an empty server, and the list of the writes that it sends. */
async function open(t, library, server = plain) {
  await server.ask('FLUSHALL');
  const line = await TcpProxy.start(server.port);
  const writes = [];
  line.up.rewrite = (text) => {
    for (const [, words, name] of text.matchAll(/\*(\d+)\r\n\$\d\r\n(set|unlink)\r\n/gi)) {
      writes.push(name.toUpperCase() === 'SET' ? 'SET' : `UNLINK ${words - 1}`);
    }
    return text;
  };
  const cache = cacheAt(t, library, line.port);
  t.after(() => line.close());
  await cache.set('first', 0);
  writes.length = 0;
  return { cache, writes };
}

const setAll = (cache, keys) => Promise.all([...keys].map((key) => cache.set(key, 'new')));

/** Lets another cache's loads end after `cache` has set their keys, and Redis has evicted them. */
async function loadAcrossWrites(t, library, cache, server) {
  const other = cacheAt(t, library, server.port);
  const ends = [];
  const load = () => new Promise((resolve) => ends.push(resolve));
  const loads = [...'abc'].map((key) => other.getOrSet(key, load));
  await until('the loads have begun', () => ends.length === 3);
  await setAll(cache, 'abc');
  for (const key of 'abc') assert.equal(await server.ask('DEL', `p:${key}`), '1');
  for (const end of ends) end('old');
  await Promise.all(loads);
  await other.close();
  return Promise.all([...'abc'].map((key) => cache.get(key)));
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: concurrent sets share an UNLINK, except the first`, async (t) => {
    const { cache, writes } = await open(t, library);
    await setAll(cache, 'abc');
    assert.deepEqual(writes, ['UNLINK 1', 'SET', 'UNLINK 2', 'SET', 'SET']);
  });

  test(`${name}: a set is not overtaken by a later call of its turn`, async (t) => {
    const { cache } = await open(t, library);
    const calls = [setAll(cache, 'abc'), cache.get('a'), cache.delete('b'), cache.set('c', 'last')];
    assert.deepEqual((await Promise.all(calls)).slice(1, 3), ['new', true]);
    assert.deepEqual([await cache.get('b'), await cache.get('c')], [undefined, 'last']);
  });

  test(`${name}: concurrent sets keep each running load from being stored`, async (t) => {
    const { cache } = await open(t, library);
    assert.deepEqual(await loadAcrossWrites(t, library, cache, plain), Array(3).fill(undefined));
  });
}

// These come last, because the cluster takes a while to form.
for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: a cluster behind one address gets one UNLINK for each set`, async (t) => {
    await cluster.says('CLUSTER INFO', (text) => text.includes('cluster_state:ok'));
    const { cache, writes } = await open(t, library, cluster);
    assert.deepEqual(await loadAcrossWrites(t, library, cache, cluster), Array(3).fill(undefined));
    assert.ok(writes.includes('UNLINK 2'));
    writes.length = 0;
    await setAll(cache, 'abc');
    assert.deepEqual(writes, Array(3).fill(['UNLINK 1', 'SET']).flat());
    assert.equal(cache.getStats().failed, 0);
  });
}
