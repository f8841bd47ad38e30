/** Pages behave the same with a service worker as without one, and get their files offline. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { packageFile, project } from '../lib/package.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';

const browser = await startChromium();
after(() => browser.close());

const TYPES = { css: 'text/css', js: 'text/javascript' };

async function bundle(contents, file = 'http-browser.js') {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: project },
    alias: { 'tidecache/http': packageFile(file) },
    bundle: true,
    write: false,
  });
  return outputFiles[0].text;
}

/**
 * Starts an origin with `files`, where `{ to }` is a redirect. Browsers cannot cache its files.
 */
const serve = (t, files) =>
  startOrigin(t, (_, response, { pathname }) => {
    const file = files[pathname];
    const type = TYPES[pathname.split('.').at(-1)] ?? 'text/html';
    const control = { 'cache-control': 's-maxage=600' };
    const headers = { ...control, 'content-type': type, 'access-control-allow-origin': '*' };
    if (file?.to) reply(response, { ...headers, location: file.to }, '', 302);
    else reply(response, headers, file ?? 'not found', file === undefined ? 404 : 200);
  });

/** Opens a site with a service worker that precaches `listed` and passes `options` to `handler`. */
async function visit(t, files, options, listed = [], { imports = '', file } = {}) {
  const source = `${imports}
    import { CacheFirst, createCache, NetworkFirst, NetworkOnly, route } from 'tidecache/http';
    const cache = createCache();
    const files = cache.precache(${JSON.stringify(listed)}.map((url) => ({ url, revision: '1' })));
    const handler = cache.handler(${options});
    const settled = () => cache.settled().then(() => new Response());
    addEventListener('install', (event) => event.waitUntil(files));
    addEventListener('fetch', (event) => event.respondWith(
      event.request.url.endsWith('/settled') ? settled() : handler(event.request, event)));
    Object.assign(self, { cache });`;
  const worker = await bundle(source, file);
  const origin = await serve(t, { '/': 'home', '/sw.js': worker, ...files });
  const context = await browser.newContext();
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(origin.url);
  await page.evaluate(async () => {
    await navigator.serviceWorker.register('/sw.js');
    await navigator.serviceWorker.ready;
  });
  const open = async (path) => {
    await page.goto(origin.url + path);
    const text = await page.evaluate(() => document.body.innerText);
    await page.evaluate(() => fetch('/settled'));
    return `${page.url().slice(origin.url.length)}: ${text}`;
  };
  return { origin, page, open, worker: context.serviceWorkers()[0] };
}

for (const [strategy, file] of [
  ['undefined'],
  ['new CacheFirst()'],
  ['new NetworkFirst()', 'http-lite.js'],
])
  test(`redirected files resolve relative URLs, also offline: ${strategy}`, async (t) => {
    const other = await serve(t, { '/moved': { to: '/data' }, '/data': 'data' });
    const files = {
      '/app': '<link rel="stylesheet" href="/a.css"><script type="module" src="/a.js"></script>',
      '/a.css': { to: '/v2/a.css' },
      '/a.js': { to: '/v2/a.js' },
      '/v2/a.css': '@import "b.css";',
      '/v2/b.css': 'body { color: rgb(1, 2, 3) }',
      '/v2/a.js': 'import { word } from "./b.js"; document.title = word;',
      '/v2/b.js': 'export const word = "works";',
      '/api': { to: '/login' },
      '/login': 'sign in',
    };
    const options = `{ fallback: ${strategy}, networkTimeoutSeconds: 60 }`;
    const { origin, page, open } = await visit(t, files, options, [], { file });
    for (const round of ['miss', 'stored', 'offline']) {
      await (round === 'offline' && Promise.all([origin.stop(), other.stop()]));
      await open('/app');
      const seen = await page.evaluate(async (data) => {
        const look = async (r) => [r.url, r.redirected, r.type, await r.text()].join(' ');
        const fetched = [await look(await fetch('/api')), await look(await fetch(data))];
        await fetch('/settled');
        return [getComputedStyle(document.body).color, document.title, ...fetched];
      }, `${other.url}/moved`);
      const fetched = [
        `${origin.url}/login true basic sign in`,
        `${other.url}/data true cors data`,
      ];
      assert.deepEqual(seen, ['rgb(1, 2, 3)', 'works', ...fetched], round);
    }
  });

test('offline, pages are found by their usual addresses, others are the offline page', async (t) => {
  const pages = { '/about.html': 'about', '/docs/index.html': 'docs', '/offline.html': 'offline' };
  const files = { ...pages, '/start': { to: '/en/' }, '/en/': 'hello' };
  const listed = ['/', '/start', ...Object.keys(pages)];
  const options = `{ offlinePage: '/offline.html', fallback: new NetworkOnly() }`;
  const { origin, open, page, worker } = await visit(t, files, options, listed);
  assert.equal(await open('/about'), '/about: not found');
  await origin.stop();
  for (const [path, shown] of [
    ['/?source=pwa', '/?source=pwa: home'],
    ['/about', '/about: about'],
    ['/about.html?v=2', '/about.html?v=2: about'],
    ['/docs?a', '/docs/?a: docs'],
    ['/start', '/en/: hello'],
    ['/never/seen', '/never/seen: offline'],
  ])
    assert.equal(await open(path), shown);
  await assert.rejects(page.evaluate(() => fetch('/api')));
  const copy = () => page.evaluate(async () => (await caches.match('/offline.html'))?.text());
  assert.equal(await copy(), 'offline');
  await worker.evaluate(() => globalThis.cache.purge({ url: '/offline.html' }));
  assert.equal(await copy(), undefined);
});

test('the app shell answers navigations, but not those of routes, files and exceptions', async (t) => {
  const files = { '/index.html': { to: '/' }, '/auth/in': 'sign in', '/a.txt': 'a file' };
  const options = `{ appShell: { url: '/index.html', except: ['/auth/*'] },
    routes: [route('/hello/:who', ({ params }) => new Response(params.who))] }`;
  const { origin, open } = await visit(t, files, options, ['/index.html']);
  const shown = { '/a/b': 'home', '/auth/in': 'sign in', '/a.txt': 'a file', '/hello/Ada': 'Ada' };
  for (const [path, text] of Object.entries(shown))
    assert.equal(await open(path), `${path}: ${text}`);
  assert.ok(!origin.asked.includes('GET /a/b'));
  await origin.stop();
  assert.equal(await open('/users/john.doe'), '/users/john.doe: home');
});

test('a page that the worker asks for itself answers any navigation, redirected or not', async (t) => {
  const files = { '/pages/shell.html': { to: '/shell' }, '/shell': 'shell' };
  const imports = `addEventListener('fetch', (event) => {
    const shell = () => handler(new Request('/pages/shell.html'));
    if (event.request.url.endsWith('/by/hand')) event.respondWith(shell());
  });`;
  const options = `{ fallback: new NetworkOnly({
    plugins: [{ handlerDidError: () => cache.matchPrecache('/pages/shell.html') }] }) }`;
  const { origin, open } = await visit(t, files, options, ['/pages/shell.html'], { imports });
  await origin.stop();
  for (const path of ['/by/hand', '/by/hook']) assert.equal(await open(path), `${path}: shell`);
});

test("Workbox's BackgroundSyncPlugin keeps a write that has failed, and sends it", async (t) => {
  const imports = `import { BackgroundSyncPlugin } from 'workbox-background-sync';
    self.later = new BackgroundSyncPlugin('writes', { onSync() {} });`;
  const options = `{ routes: [route(/.*/, new NetworkOnly({ plugins: [self.later] }), 'POST')] }`;
  const { open, page, worker } = await visit(t, {}, options, [], { imports });
  const bodies = [];
  const api = await startOrigin(t, (request, response) => {
    if (bodies.length === 0) return request.destroy();
    request.on('data', (body) => bodies.push(String(body)));
    return request.on('end', () => reply(response, { 'access-control-allow-origin': '*' }));
  });
  await open('/');
  await assert.rejects(
    page.evaluate((url) => fetch(url, { method: 'POST', body: 'Ada' }), api.url),
  );
  bodies.push('online');
  await worker.evaluate(() => globalThis.later._queue.replayRequests());
  assert.deepEqual(bodies, ['online', 'Ada']);
});

const REFUSE = `() => Promise.reject(new DOMException('forbidden', 'SecurityError'))`;
const limited = (name, bytes) => `WebAssembly.${name} = new Proxy(WebAssembly.${name}, {
  construct(Own, all) { if (${bytes}) throw new RangeError('above 4KB'); return new Own(...all); } });`;

for (const [what, sandbox, before] of [
  ['a sandboxed frame', 'sandbox="allow-scripts"', ''],
  [
    'blocked storage',
    '',
    `caches.open = caches.keys = caches.has = navigator.locks.request = ${REFUSE}`,
  ],
  ['a browser without estimate', '', 'delete StorageManager.prototype.estimate'],
  [
    'a page that compiles 4 kB at most',
    '',
    limited('Module', 'all[0].byteLength > 4096') + limited('Instance', 'all[1]'),
  ],
])
  test(`the cache stores and invalidates responses in ${what}`, async (t) => {
    const script = await bundle(`import { CacheFirst, createCache } from 'tidecache/http';
      self.run = async (url) => {
        const cache = createCache();
        const get = cache.fetch(fetch, new CacheFirst());
        for (const method of ['GET', 'GET', 'POST', 'GET']) {
          await (await get(url, { method })).text();
          await cache.settled();
        }
        // The cache divides the storage quota after its first whole second without requests.
        for (const ms of [1_000, 1_100]) await new Promise((resolve) => setTimeout(resolve, ms));
        await cache.settled();
        const purged = await cache.purge({ url });
        await cache.close();
        return { ...cache.stats(), purged };
      };`);
    const frame = `<script>${before}</script><script src="/app.js"></script>`;
    const files = { '/': `<iframe ${sandbox} src="/frame"></iframe>`, '/frame': frame };
    const origin = await serve(t, { ...files, '/app.js': script, '/item': 'item' });
    const page = await browser.newPage();
    t.after(() => page.close());
    await page.goto(origin.url);
    const stats = await page
      .frames()[1]
      .evaluate((url) => globalThis.run(url), `${origin.url}/item`);
    const { hits, misses, purged, coalesced, errors } = stats;
    const expected = [1, 3, 1, 0, what === 'blocked storage' ? 1 : 0];
    assert.deepEqual([hits, misses, purged, coalesced, errors], expected);
  });
