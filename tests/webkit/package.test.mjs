/** Tests each part of the packed package in WebKit. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import * as ws from 'ws';

import { makeClusterSite } from '../lib/browsers/cluster-site.mjs';
import { checkAnswers } from '../lib/browsers/generated-worker.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';
import { makeSite, OUTLIVE, PACKAGE, PLAIN } from '../lib/browsers/site.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { EXPECTED } from '../lib/projects/contract.mjs';
import { matrix, WEBKIT } from '../lib/projects/matrix.mjs';
import { OUTLIVED } from '../lib/projects/outlive-contract.mjs';
import { write } from '../lib/projects/project.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';
import { bundle, GLOBALS, startApp } from './lib/app.mjs';
import { openTab } from './lib/driver.mjs';

const project = await makeSite('webkit');
const clusterProject = await makeClusterSite('cluster-webkit');
const { CacheNode } = await import(pathToFileURL(path.join(project, PACKAGE, 'cluster.js')).href);
const tab = await openTab('WebKit');
after(() => tab.close());

const [localRow, clusterRow, httpRow] = ['webkit', 'cluster-webkit', 'http-webkit'].map((suite) => {
  const row = matrix(suite);
  return (by, check) => row({ runtime: WEBKIT, version: tab.version, by }, check);
});

/** Serves `folder` on a new origin, and opens `file` in the tab. */
async function visit(t, folder, file, answerTo) {
  const server = await serve(folder, answerTo);
  t.after(() => server.close());
  await tab.goto(server.url + file);
  return server;
}

for (const page of [...PLAIN, ...OUTLIVE]) {
  localRow(page.by, async (t) => {
    await visit(t, project, page.path);
    const outcome = await until('the page is done', () => tab.evaluate(() => globalThis.outcome));
    assert.deepEqual(outcome, { result: PLAIN.includes(page) ? EXPECTED : OUTLIVED });
  });
}

for (const [by, scheme] of [
  ['a page, by WebSocket to three nodes in Node', 'ws'],
  ['a page, by HTTP to three nodes in Node', 'http'],
  ['a page with a node in each of three workers'],
]) {
  clusterRow(by, async (t) => {
    const { url } = await visit(t, clusterProject, '/blank.html');
    const urls = {};
    for (const id of scheme ? 'abc' : '') {
      const node = new CacheNode({
        id,
        origins: [url],
        tokens: ['secret'],
        maxTimeout: LONG_TIMEOUT_MS,
      });
      t.after(() => node[Symbol.asyncDispose]());
      urls[id] = (await node.listen({ ws })).url.replace(/^\w+/, scheme);
    }
    const use = async (from, urls, options) => {
      const { DistributedCache } = await import(`${from}/cluster.js`);
      const addressOf = (name) => urls[name] ?? new Worker('/node.js', { type: 'module', name });
      const nodes = [...'abc'].map((id) => ({ id, address: addressOf(id) }));
      const cache = new DistributedCache({ nodes, ...options });
      await cache.set('bytes', new Uint8Array(500_000));
      const found = [(await cache.get('bytes')).length, await cache.getOrSet('k', () => 'loaded')];
      await cache.delete('bytes');
      found.push(await cache.has('bytes'));
      await cache.close();
      return found;
    };
    const options = { timeout: LONG_TIMEOUT_MS, token: scheme && 'secret' };
    assert.deepEqual(await tab.evaluate(use, url + PACKAGE, urls, options), [
      500_000,
      'loaded',
      false,
    ]);
  });
}

httpRow('a service worker, offline', async (t) => {
  const site = await startHttpSite('http-webkit');
  t.after(() => site.close());
  const get = async (headers) => {
    await globalThis.started;
    const response = await fetch('/first/a', { headers });
    const found = [await response.text(), response.headers.get('cache-status').split(';')[1]];
    await globalThis.ask('stats');
    return found;
  };
  await tab.goto(site.url);
  const [body] = await tab.evaluate(get);
  site.isDown = true;
  await tab.goto(site.url);
  assert.deepEqual(await tab.evaluate(get), [body, 'hit']);
  assert.deepEqual(await tab.evaluate(get, { range: 'bytes=1-5' }), ['first', 'hit']);
});

httpRow('the service worker that tidecache/vite generates, offline', async (t) => {
  const root = path.join(project, 'app');
  await write(root, {
    'index.html': '<!doctype html><script type="module" src="/main.js"></script>',
    'main.js': "self.word = async () => (await import('./lazy.js')).word;",
    'lazy.js': "export const word = 'offline';",
  });
  const { serviceWorker } = await import(
    pathToFileURL(path.join(project, PACKAGE, 'vite.js')).href
  );
  const { build } = await import('vite');
  await build({ root, configFile: false, logLevel: 'error', plugins: [serviceWorker()] });
  const server = await visit(t, path.join(root, 'dist'), '/index.html');
  await tab.evaluate(() => navigator.serviceWorker.ready);
  await server.close();
  await tab.goto(`${server.url}/deep/link`);
  assert.equal(await tab.evaluate(() => globalThis.word()), 'offline');
});

test('a generated worker answers its files and routes while the host is down', async (t) => {
  await checkAnswers(t, tab, project, '/');
});

/** Resolves with the result of `run`, which a bundled script defines. */
async function runBundle(t, script) {
  const origin = await startApp(t, { '/page.js': await bundle(project, GLOBALS + script) });
  await tab.goto(origin.url);
  return tab.evaluate(() => globalThis.run());
}

test('`await using` disposes each object, and so does calling Symbol.asyncDispose', async (t) => {
  const script = `import { CacheNode, DistributedCache } from 'tidecache/cluster';
    self.run = async () => {
      const nodes = [{ id: 'a', address: new MessageChannel().port1 }];
      const [cache, cluster] = [new TTLCache(), new DistributedCache({ nodes })];
      const [other, tx] = [new TTLCache(), new TTLCache().transaction()];
      for (const one of [cache, cluster, tx, new CacheNode(), createCache()]) {
        await using _ = one;
      }
      await other[Symbol.asyncDispose]();
      return [cache.closed, cluster.closed, other.closed, await tx.commit().catch(() => 'ended')];
    };`;
  assert.deepEqual(await runBundle(t, script), [true, true, true, 'ended']);
});

test('without WebAssembly tidecache/js works, and requests are answered', async (t) => {
  const script = `import * as js from 'tidecache/js';
    import * as lite from 'tidecache/http/lite';
    import { DistributedCache } from 'tidecache/cluster';
    import { LRUCache } from 'tidecache/lru';
    delete self.WebAssembly;
    const twice = async (from) => {
      const cache = from.createCache();
      const get = () => cache.fetch(fetch, new from.CacheFirst())('/a').then((one) => one.text());
      await get().then(() => cache.settled()).then(get);
      return cache.stats().hits;
    };
    const open = () => new js.TTLCache({ persist: indexedDb('js'), channel: broadcast('js') });
    const codeOf = (work) => Promise.resolve().then(work).catch(({ code }) => code);
    self.run = async () => {
      const cache = open();
      await cache.set('k', 1).then(() => cache.close());
      const nodes = [{ id: 'a', address: new MessageChannel().port1 }];
      return {
        js: await open().get('k'),
        local: await codeOf(() => new TTLCache().get('k')),
        lru: await codeOf(() => new LRUCache({ max: 1 }).set('k', 1).get('k')),
        cluster: await codeOf(() => new DistributedCache({ nodes }).get('k')),
        hits: [await twice(self), await twice(lite)],
      };
    };`;
  const code = 'ERR_CACHE_WASM';
  assert.deepEqual(await runBundle(t, script), {
    js: 1,
    local: code,
    lru: code,
    cluster: code,
    hits: [0, 1],
  });
});
