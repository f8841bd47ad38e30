/**
 * Writes the test data for the next release, using the package and the `tidecache-node` of the last
 * build:
 *
 *     node tests/released/data/write.mjs tests/released/VERSION/data
 *
 * `TIDECACHE_PROJECT` names a project with another package, and `TIDECACHE_NODE` another server.
 */
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';

import { createClient } from 'redis';
import { WebSocket } from 'ws';

import { loadToday, scratch } from '../../lib/releases/releases.mjs';
import { startGateway } from '../../lib/servers/gateway.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { poolAt, Postgres } from '../../lib/servers/postgres.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { said } from '../../lib/servers/said.mjs';
import { fillAdapters, fillAdaptersWithoutMarkers, fillBuilds } from './lib/adapters.mjs';
import { fillApiKeys } from './lib/api-keys.mjs';
import { fillAppPages } from './lib/app-pages.mjs';
import { fill, fillEngine, fillMore, fillTexts } from './lib/caches.mjs';
import { writeChanges, writeFirst } from './lib/changes.mjs';
import { fillCompact } from './lib/compact.mjs';
import { fillEnvelopes } from './lib/envelopes.mjs';
import { FILES_WITH_CHECKS } from './lib/files.mjs';
import { changeInPage, expireInPage, liveInPage } from './lib/in-page.mjs';
import { precacheInPage, storeInPage } from './lib/in-page.mjs';
import { fillOwners } from './lib/owners.mjs';
import { startPages } from './lib/page.mjs';
import { fillReplaced } from './lib/replaced.mjs';
import { ASKED, BASE, moreCaches, moreOrigin, origin, PAGES } from './lib/responses.mjs';
import { fillChains, fillHosts, fillRoutes, withRoutesFile } from './lib/routes.mjs';
import { startWithState, withClient } from './lib/state.mjs';
import { fillTables, opener } from './lib/tables.mjs';
import { fillTypedAndHashed, TYPES } from './lib/typed-and-hashed.mjs';
import { jsonValues, LONG, values } from './lib/values.mjs';
import { FILES, installWorker, USER, withOrders, WORKERS } from './lib/workers.mjs';

/** Writes a persistence file, snapshots, and the dump of an `LRUCache`. */
async function writeLocal(folder) {
  const { TTLCache } = await loadToday('index');
  const { dump, file } = await loadToday('persist');
  const { bytes } = await loadToday('bytes');
  const { LRUCache } = await loadToday('lru');
  const persist = file(path.join(folder, 'persist.bin'));
  const kept = new TTLCache({ defaultTtl: Infinity, persist });
  await fill(kept);
  await kept.close();
  const cache = new TTLCache({ defaultTtl: Infinity });
  await fill(cache);
  writeFileSync(path.join(folder, 'dump.bin'), await dump(cache));
  const texts = new TTLCache({ defaultTtl: Infinity, storage: bytes() });
  await fillTexts(texts);
  writeFileSync(path.join(folder, 'dump-bytes.bin'), await dump(texts));
  const lru = new LRUCache({ max: 10 });
  lru.set('a', { x: 1 });
  lru.set('b', 'two', { ttl: Number.parseInt(LONG) * 86_400_000 });
  lru.set('c', 3);
  lru.get('a');
  writeFileSync(path.join(folder, 'lru.json'), JSON.stringify(lru.dump()));
}

/** Writes `Buffer`s and results of cached functions to a persistence file and a snapshot. */
async function writeMoreLocal(folder) {
  const { TTLCache, withCache } = await loadToday('index');
  const { dump, file } = await loadToday('persist');
  const persist = file(path.join(folder, 'persist-more.bin'));
  const cache = new TTLCache({ defaultTtl: Infinity, persist });
  await fillMore(cache, withCache);
  writeFileSync(path.join(folder, 'dump-more.bin'), await dump(cache));
  await cache.close();
}

/** Files with a journal and with a list of replaced entries, as a kill leaves them. */
async function writeJournal(folder) {
  const { TTLCache } = await loadToday('index');
  const { file } = await loadToday('persist');
  const inUse = scratch();
  const persist = file(path.join(inUse, 'cache.bin'));
  const cache = new TTLCache({ defaultTtl: Infinity, persist });
  await writeFirst(cache);
  await writeChanges(cache);
  cpSync(inUse, path.join(folder, 'journal'), { recursive: true });
  await cache.close();
  await fillReplaced(path.join(folder, 'replaced'));
}

/** The values of adapters, in files. */
async function writeAdapters(folder) {
  const { TTLCache } = await loadToday('index');
  const { file } = await loadToday('persist');
  const fillers = {
    'adapters.bin': fillAdapters,
    'next-log.bin': fillAdaptersWithoutMarkers,
    'next-builds.bin': fillBuilds,
  };
  for (const [name, fillWith] of Object.entries(fillers)) {
    const cache = new TTLCache({ defaultTtl: Infinity, persist: file(path.join(folder, name)) });
    await fillWith(cache, loadToday);
    await cache.close();
  }
}

/** The responses of `routeCache` and `responseCache`, in files. */
async function writeRoutes(folder) {
  await withRoutesFile(path.join(folder, 'routes.bin'), 0, fillRoutes);
  await withRoutesFile(path.join(folder, 'route-chains.bin'), 0, fillChains);
  await withRoutesFile(path.join(folder, 'route-hosts.bin'), 0, fillHosts);
  await fillAppPages(path.join(folder, 'http-app'));
}

/** Writes HTTP responses to file storage. */
async function writeHttp(folder) {
  const { CacheFirst, createCache } = await loadToday('http');
  const storage = { directory: path.join(folder, 'http') };
  const cache = createCache({ storage, fetch: origin });
  const get = cache.fetch(origin);
  for (const [name, headers = {}] of ASKED) {
    await (await get(BASE + name, { headers })).arrayBuffer();
  }
  const assets = new CacheFirst({ cacheName: 'assets/ä%', tags: ['asset'] });
  await (await cache.fetch(origin, assets)(`${BASE}/text`)).text();
  await cache.precache([{ url: `${BASE}/app.js`, revision: '7' }]);
  await cache.close();
}

/** Redirected responses, POSTs, a precached page, a shared cache and partitions, in files. */
async function writeMoreHttp(folder) {
  const library = await loadToday('http');
  const storage = { directory: path.join(folder, 'http-more') };
  // With a listener, records have a digest of their body.
  const common = { storage, fetch: moreOrigin, on: () => undefined };
  for (const [name, [options, requests]] of Object.entries(moreCaches(library))) {
    const cache = library.createCache({ name, ...common, ...options });
    for (const [where, init, strategy] of requests) {
      await (await cache.fetch(moreOrigin, strategy)(BASE + where, init)).arrayBuffer();
    }
    if (name === 'own') await cache.precache(PAGES);
    await cache.close();
  }
}

/** Responses to requests with API keys, in files. */
async function writeApiKeys(folder) {
  await fillApiKeys(await loadToday('http'), path.join(folder, 'http-api-keys'));
}

/** Writes a node's state file, with entries from each kind of client. */
async function writeState(folder) {
  const { jsonCodec } = await loadToday('cluster');
  const file = path.join(scratch(), 'state');
  const node = await startWithState(file);
  await withClient(node, {}, async (cache) => {
    await cache.setMany([...values(), ['deleted', 1]]);
    await cache.delete('deleted');
    await cache.set('expired', 1, 1);
    await fillEnvelopes(cache, '100d');
  });
  await withClient(node, { codec: jsonCodec }, (cache) => cache.setMany(jsonValues()));
  await said(node, [['SET', 'by-redis', 'by a Redis client']]);
  await said(node, [['INCRBY', 'counter', '41']]);
  await node.fetch('/v1/kv/by-http', { method: 'PUT', body: 'by HTTP' });
  await node.end('SIGTERM');
  cpSync(file, path.join(folder, 'state'));
}

/** Writes a Redis dump with entries from a direct client and from a gateway. */
async function writeRedis(folder) {
  const { DistributedCache, jsonCodec } = await loadToday('cluster');
  const { redisEngine } = await loadToday('redis');
  const servers = await RedisServers.start(PROGRAMS.redis, ['dbfilename dump.rdb']);
  const url = `redis://127.0.0.1:${servers.port}`;
  const client = await createClient({ url }).connect();
  const engine = redisEngine({ client, prefix: 'compat:' });
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS });
  await fillEngine(cache);
  await fillEnvelopes(cache, LONG);
  const json = new DistributedCache({
    engine: redisEngine({ client, prefix: 'compat:' }),
    codec: jsonCodec,
    timeout: LONG_TIMEOUT_MS,
  });
  await json.setMany(jsonValues(), Infinity);
  const typed = new DistributedCache({
    engine: redisEngine({ client, prefix: 'typed:' }),
    types: TYPES,
    timeout: LONG_TIMEOUT_MS,
  });
  await fillTypedAndHashed(typed);
  const compact = new DistributedCache({
    engine: redisEngine({ client, prefix: 'compact:' }),
    types: TYPES,
    compact: true,
    timeout: LONG_TIMEOUT_MS,
  });
  await fillCompact(compact);
  const owners = [];
  await fillOwners((prefix) => {
    const engine = redisEngine({ client, prefix });
    owners.push(new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS }));
    return owners.at(-1);
  });
  const gateway = await startGateway(url, { prefix: 'compat:' });
  const body = 'by the gateway';
  const { ok } = await gateway.fetch('/v1/kv/by-gateway', { method: 'PUT', body });
  if (!ok) throw new Error('the gateway has stored nothing');
  await said(gateway, [['INCRBY', 'counter', '41']]);
  await client.sendCommand(['SAVE']);
  cpSync(path.join(servers.folder, 'dump.rdb'), path.join(folder, 'redis/dump.rdb'));
  for (const one of [cache, json, typed, compact, ...owners]) await one.close();
  client.destroy();
  await gateway.end();
  await servers.stop();
}

/** Writes the data folder of a NATS server. */
async function writeNats(folder) {
  const { DistributedCache } = await loadToday('cluster');
  const { natsEngine } = await loadToday('nats');
  const servers = await NatsServers.start();
  const engine = natsEngine({ servers: servers.urls, bucket: 'compat', WebSocket });
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS });
  await fillEngine(cache);
  await fillEnvelopes(cache, LONG);
  await cache.close();
  const [server] = servers.servers;
  // SIGINT makes the server write all its data to disk.
  await server.stop('SIGINT');
  cpSync(path.join(servers.folder, server.name), path.join(folder, 'nats'), { recursive: true });
  await servers.stop();
}

/** Writes a SQLite file and a dump of PostgreSQL. */
async function writeTables(folder) {
  await fillTables(await opener(loadToday, { path: path.join(folder, 'cache.db') }));

  const postgres = await Postgres.start();
  const pool = poolAt(postgres.port);
  await fillTables(await opener(loadToday, { pool }));
  await pool.end();
  writeFileSync(path.join(folder, 'postgres.sql'), await postgres.dump());
  await postgres.stop();
}

/** Writes dumps of a browser's storage. */
async function writeBrowser(folder) {
  const pages = await startPages();
  const stored = await (await pages.open()).evaluate(storeInPage, 'today');
  writeFileSync(path.join(folder, 'browser.json'), JSON.stringify(stored));
  const precached = await (await pages.open()).evaluate(precacheInPage, 'today');
  writeFileSync(path.join(folder, 'browser-precache.json'), JSON.stringify(precached));
  const expired = await (await pages.open()).evaluate(expireInPage, 'today');
  writeFileSync(path.join(folder, 'browser-expired.json'), JSON.stringify(expired));
  const [tabs, app, used] = [await pages.open(), await pages.open(), await pages.open()];
  await used.evaluate(liveInPage, ['today', [['CacheFirst', 'aaaaaabcd']]]);
  await tabs.evaluate(changeInPage);
  for (const entry of WORKERS) await installWorker(app, entry, FILES);
  const users = await pages.open();
  for (const entry of WORKERS) {
    const { setUser, orders } = await withOrders(users, entry);
    await setUser(USER);
    await orders(`orders by ${entry}`);
    await until('the response is stored', async () => (await orders()) !== 'a miss');
  }
  for (const [name, page] of Object.entries({ parts: tabs, workers: app, hints: used, users })) {
    const all = await page.evaluate(async () => (await import('/tools.js')).readAll());
    writeFileSync(path.join(folder, `browser-${name}.json`), JSON.stringify(all));
  }
  await pages.close();
}

const folder = process.argv[2];
if (folder === undefined) throw new Error('say where: tests/released/VERSION/data');
// This throws if the folder exists, so that the data of a release is never overwritten.
mkdirSync(folder);
const local = [writeLocal, writeMoreLocal, writeJournal, writeAdapters];
const responses = [writeHttp, writeMoreHttp, writeApiKeys, writeRoutes];
const servers = [writeState, writeRedis, writeNats, writeTables];
for (const write of [...local, ...responses, ...servers, writeBrowser]) {
  await write(folder);
}
for (const [name, { fill: fillFile }] of Object.entries(FILES_WITH_CHECKS)) {
  await fillFile(path.join(folder, name));
}
