/** Pages in Chromium share a real Redis or NATS cluster with Node, through a gateway. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { build } from 'esbuild';
import { createCluster } from 'redis';

import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { startChromium } from '../../lib/browsers/browsers.mjs';
import { serve } from '../../lib/browsers/static-server.mjs';
import { inRoot, makeProject } from '../../lib/projects/project.mjs';
import { of, startGateway } from '../../lib/servers/gateway.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer } from '../../lib/time/leases.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const PAGE = '<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />';
/** The page's script, which is bundled with the packed package. */
const SCRIPT = `
import { TTLCache } from 'tidecache';
import { DistributedCache } from 'tidecache/cluster';
import { DistributedCache as Lite } from 'tidecache/cluster/lite';
import { redisEngine } from 'tidecache/redis';
globalThis.open = (url, token, isLite) => {
  const near = new TTLCache({ maxSize: 100 });
  const engine = redisEngine({ url, token });
  const Cache = isLite ? Lite : DistributedCache;
  globalThis.cache = new Cache({ engine, near, timeout: ${LONG_TIMEOUT_MS} });
  return globalThis.cache.connect();
};
`;
const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`);
const TOKEN = 'of-the-page-and-nobody-else';

let [site, browser] = [];
before(async () => {
  const project = await makeProject('gateway-chromium', { 'page.html': PAGE, 'page.mjs': SCRIPT });
  await build({
    bundle: true,
    entryPoints: [path.join(project, 'page.mjs')],
    format: 'esm',
    outfile: path.join(project, 'page.js'),
    nodePaths: [inRoot('node_modules')],
  });
  site = await serve(project);
  browser = await startChromium();
});
after(async () => {
  await browser?.close();
  await site?.close();
});

/** Resolves with a gateway to these servers that allows the pages' origin and token. */
async function start(t, cluster, engine, options) {
  t.after(() => cluster.stop());
  const gateway = await startGateway(engine, {
    env: { TIDECACHE_TOKENS: TOKEN },
    flags: ['--origins', new URL(site.url).origin],
    ...options,
  });
  t.after(() => gateway.end());
  await until('the cluster is reached', async () => (await gateway.fetch('/healthz')).ok);
  return gateway;
}

/** Resolves with a page whose cache is connected. */
async function openPage(gateway, isLite) {
  const page = await browser.newPage();
  await page.goto(`${site.url}/page.html`);
  await page.addScriptTag({ url: '/page.js', type: 'module' });
  await page.waitForFunction(() => globalThis.open);
  await page.evaluate((given) => globalThis.open(...given), [gateway.ws, TOKEN, isLite]);
  return page;
}

/** Calls the page's cache. */
const call = (page, method, ...args) =>
  page.evaluate(([method, args]) => globalThis.cache[method](...args), [method, args]);

/** Retries a call until a dead master has been replaced, as applications do. */
const repeated = (page, ...words) =>
  until(`${words.join(' ')} succeeds`, () =>
    call(page, ...words, { timeout: '2s' }).catch(() => false),
  );

test('pages and Node share a cluster of Redis, also after a master has died', async (t) => {
  const cluster = await RedisServers.cluster(PROGRAMS.redis);
  const gateway = await start(t, cluster, of('redis+cluster', cluster.ports));
  const client = createCluster({
    rootNodes: cluster.ports.map((port) => ({ url: `redis://127.0.0.1:${port}` })),
  }).on('error', () => {
    // Ignore error events, since the calls reject with their own errors.
  });
  await client.connect();
  const direct = newCache({ engine: redisEngine({ client }) });
  t.after(async () => {
    await direct.close();
    client.destroy();
  });
  await share(gateway, direct, () => cluster.killMaster(), true);
});

test('pages and Node share a bucket of NATS, also after a server has died', async (t) => {
  const cluster = await NatsServers.start({ count: 3 });
  const ports = cluster.servers.map(({ port }) => port);
  const gateway = await start(t, cluster, `${of('nats', ports)}/pages?replicas=3`, { prefix: '' });
  const engine = natsEngine({ servers: cluster.urls, bucket: 'pages', replicas: 3 });
  const direct = newCache({ engine });
  t.after(() => direct.close());
  await share(gateway, direct, () => cluster.servers[0].stop('SIGKILL'), false);
});

/**
 * Has two pages and Node use one cache, and kills a server meanwhile. One page uses
 * `tidecache/cluster/lite`. With `isLiteFirst`, that is the page that makes most calls.
 */
async function share(gateway, direct, kill, isLiteFirst) {
  const [one, two] = [await openPage(gateway, isLiteFirst), await openPage(gateway, !isLiteFirst)];

  await call(one, 'set', 'ключ', { from: 'a page' }, '10m');
  assert.deepEqual(await call(two, 'get', 'ключ'), { from: 'a page' });
  assert.deepEqual(await direct.get('ключ'), { from: 'a page' });
  await direct.setMany(KEYS.map((key) => [key, key]));
  const all = await one.evaluate(async (keys) => [...(await globalThis.cache.getMany(keys))], KEYS);
  assert.deepEqual(
    all,
    KEYS.map((key) => [key, key]),
  );

  await loadOnce([one, two]);
  await shareStaleValue(one, direct);

  // The page keeps a near copy, which is dropped when Node writes.
  const near = () =>
    one.evaluate(async () => {
      const { nearHits } = globalThis.cache.getStats();
      const value = await globalThis.cache.get('k0', undefined, { consistency: 'one' });
      return [value, globalThis.cache.getStats().nearHits - nearHits];
    });
  await until('it is near', async () => (await near())[1] === 1);
  await direct.set('k0', 'written by Node');
  await until('it is told', async () => (await near())[0] === 'written by Node');

  await kill();
  for (const key of KEYS) await repeated(one, 'set', key, `${key} after`);
  for (const key of KEYS) assert.equal(await call(two, 'get', key), `${key} after`);
  assert.equal(await call(one, 'delete', 'k1'), true);
  assert.equal(await call(two, 'has', 'k1'), false);
  // Node's client fails over independently of the gateway, so it may take longer.
  const seen = () => direct.get('k2', undefined, { timeout: '2s' }).catch(() => undefined);
  await until('it is seen by Node', async () => (await seen()) === 'k2 after');
  await until('it is near again', async () => (await near())[1] === 1);
}

/** Has a page serve, refresh and invalidate an entry of a namespace that Node has written. */
async function shareStaleValue(page, direct) {
  const news = direct.namespace('news');
  const how = { tags: ['front'], staleWhileRevalidate: '1h' };
  await news.set('k', 'old', how);
  await news.expire('k');
  const load = (how) => globalThis.cache.namespace('news').getOrSetEntry('k', () => 'new', how);
  assert.deepEqual(await page.evaluate(load, how), { value: 'old', status: 'stale' });
  await until('the page has refreshed it', async () => (await news.get('k')) === 'new');
  assert.equal(await call(page, 'invalidateTags', 'front'), 1);
  assert.equal(await news.has('k'), false);
}

/** Checks that only one loader runs if both pages load a key concurrently. */
async function loadOnce(pages) {
  let asking = 0;
  for (const page of pages) {
    await page.exposeFunction('asks', () => asking++);
    await page.exposeFunction('whenBothAsk', () => until('both pages ask', () => asking === 2));
  }
  const lease = new LeaseTimer();
  const loads = await Promise.all(
    pages.map((page) =>
      page.evaluate(async () => {
        let loads = 0;
        const load = async () => {
          loads++;
          // Keep loading until the other page has requested the key too.
          await globalThis.whenBothAsk();
          for (let trip = 0; trip < 4; trip++) await globalThis.cache.has('once');
          return 'loaded';
        };
        const loading = globalThis.cache.getOrSet('once', load);
        await globalThis.asks();
        return [await loading, loads];
      }),
    ),
  );
  assert.deepEqual([loads[0][0], loads[1][0]], ['loaded', 'loaded']);
  const runs = loads[0][1] + loads[1][1];
  assert.ok(runs === 1 || (runs === 2 && lease.mayHaveEnded), `${runs} loads`);
}

test('a page cannot connect from another origin or without the right token', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  const gateway = await start(t, servers, of('redis', servers.ports));
  const page = await browser.newPage();
  await page.goto(`${site.url}/page.html`);
  await page.addScriptTag({ url: '/page.js', type: 'module' });
  await page.waitForFunction(() => globalThis.open);
  const code = (url, token) =>
    page.evaluate(
      ([url, token]) =>
        globalThis.open(url, token).then(
          () => 'connected',
          (error) => error.code,
        ),
      [url, token],
    );
  assert.equal(await code(gateway.ws, 'wrong'), 'ERR_CACHE_AUTH');
  await page.goto(`${site.url.replace('127.0.0.1', 'localhost')}/page.html`);
  await page.addScriptTag({ url: '/page.js', type: 'module' });
  await page.waitForFunction(() => globalThis.open);
  // A browser does not say why a handshake was refused.
  assert.equal(await code(gateway.ws, TOKEN), 'ERR_CACHE_CONNECTION');
});
