/**
 * Service worker precaching: versions, other apps on the origin, wrong content, upgrades.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { packageFile } from '../lib/package.mjs';
import { previousFile } from '../lib/releases/releases.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';
import { until } from '../lib/wait.mjs';

const browser = await startChromium();
after(() => browser.close());

/**
 * Bundles a worker that precaches the constant `LIST`. `/call?METHOD` calls a method of its cache.
 */
async function bundle(file) {
  const contents = `import { createCache, NetworkFirst, route } from ${JSON.stringify(file)};
    const cache = createCache({ name: 'app' });
    const files = cache.precache(LIST);
    const fresh = new NetworkFirst({ fetchOptions: { cache: 'no-cache' } });
    const handler = cache.handler({ routes: [route('/*', fresh)] });
    const call = async (request) => Response.json({
      files: await files.catch(String),
      result: await cache[request.url.split('?')[1]](await request.json()),
    });
    addEventListener('install', (event) => event.waitUntil(files));
    addEventListener('activate', (event) => event.waitUntil(cache.prunePrecache()));
    addEventListener('message', () => skipWaiting());
    addEventListener('fetch', (event) => event.respondWith(
      (event.request.url.includes('/call?') ? call : handler)(event.request, event)));`;
  const stdin = { contents, resolveDir: '/' };
  return (await build({ stdin, bundle: true, write: false })).outputFiles[0].text;
}

const TODAY = await bundle(packageFile('http-lite.js'));
const TYPES = { js: 'text/javascript', json: 'application/json' };
const sha256 = (text, encoding) => createHash('sha256').update(text).digest(encoding);
const digestOf = (text) => sha256(text, 'hex').slice(0, 8);

/** Returns the files of a version: a page that names its script, which has a hash in its name. */
const version = (number, base = '/') => ({
  [`${base}index.html`]: `<p>page${number}</p><link href="assets/app-${number}.js">`,
  [`${base}assets/app-${number}.js`]: `script${number}`,
  [`${base}data.json`]: `${number}`,
});

/** Starts a host and opens a page. The entries of `site.wrong` replace the responses for files. */
async function visit(t) {
  const site = { files: {}, wrong: {}, headers: {} };
  const origin = await startOrigin(t, async (request, response, { pathname, search }) => {
    const path = decodeURIComponent(pathname);
    const type = TYPES[path.split('.').at(-1)] ?? 'text/html';
    const body = path.endsWith('/blank') ? '' : site.files[path];
    const [fields, text = body, status] = (await site.wrong[path]?.(search)) ?? [];
    const headers = { 'content-type': type, ...site.headers, ...fields };
    if (headers.etag && headers.etag === request.headers['if-none-match']) {
      return site.dropsConditional ? request.socket.destroy() : reply(response, headers, '', 304);
    }
    reply(response, headers, text ?? 'not found', status ?? (text === undefined ? 404 : 200));
  });
  const context = await browser.newContext();
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(`${origin.url}/blank`);
  const scripts = {};
  /**
   * Replaces the files under `base` and the worker, and resolves with the state that the worker
   * reaches. Each worker has a new URL, so that the browser's own update checks find nothing.
   */
  const deploy = (files, { base = '/', worker = TODAY, entry = withDigest } = {}) => {
    const list = Object.entries(files).map(([url, text]) => entry(url, text));
    const others = Object.entries(site.files).filter(([url]) => !url.startsWith(base));
    const script = `${base}sw-${Object.keys(scripts).length}.js`;
    scripts[script] = `const LIST = ${JSON.stringify(list)};${worker}`;
    site.files = { ...Object.fromEntries(others), ...files, ...scripts };
    return page.evaluate(installInPage, script);
  };
  const accept = async (base = '/') => {
    await page.evaluate(activateInPage, base);
    await page.goto(`${origin.url}${base}blank`).catch(() => undefined);
  };
  const get = (url) => page.evaluate(async (url) => (await fetch(url)).text(), url);
  const call = (name, argument = {}) =>
    page.evaluate(
      async ([name, body]) => (await fetch(`call?${name}`, { method: 'POST', body })).json(),
      [name, JSON.stringify(argument)],
    );
  const open = async (path) => {
    await page.goto(origin.url + path);
    return page.textContent('body');
  };
  const install = async (files, options) => {
    assert.equal(await deploy(files, options), 'installed');
    await accept(options?.base);
  };
  return Object.assign(site, { origin, page, deploy, accept, install, get, call, open });
}

const plain = (url, text) => ({ url, revision: url.includes('/assets/') ? null : digestOf(text) });
const withDigest = (url, text) => ({ ...plain(url, text), digest: digestOf(text) });

async function installInPage(script) {
  const { installing: worker } = await navigator.serviceWorker.register(script);
  while (worker?.state === 'installing') {
    await new Promise((resolve) => (worker.onstatechange = resolve));
  }
  return worker?.state === 'redundant' ? 'failed' : 'installed';
}

async function activateInPage(base) {
  const { waiting, active } = await navigator.serviceWorker.getRegistration(base);
  const worker = waiting ?? active;
  worker.postMessage('');
  while (worker.state !== 'activated') {
    await new Promise((resolve) => (worker.onstatechange = resolve));
  }
}

/** Resolves with the sorted paths of the files in all caches whose name contains `precache`. */
const storedIn = (page) =>
  page.evaluate(async () => {
    const names = (await caches.keys()).filter((name) => name.includes('precache'));
    const keys = await Promise.all(names.map(async (name) => (await caches.open(name)).keys()));
    const paths = keys.flat().map(({ url }) => new URL(url).pathname);
    return paths.filter((path) => path !== '/.tidecache/removals').sort();
  });

test('precached files match any Vary, URL escaping and Range, and can be purged', async (t) => {
  const site = await visit(t);
  site.headers = { vary: '*', 'cache-tag': 'a, b' };
  await site.install({ ...version(1), '/logo@2x+.js': 'logo' });
  const asked = site.origin.asked.length;
  const part = await site.page.evaluate(async () => {
    const response = await fetch('/logo%402x%2B.js', { headers: { range: 'bytes=1-2' } });
    const { status, headers } = response;
    return [status, await response.text(), headers.get('cache-status')];
  });
  assert.deepEqual(part, [206, 'og', 'tidecache;hit;detail=CacheFirst']);
  assert.ok(!site.origin.asked.slice(asked).join().includes('logo'));
  const { hits, stored } = (await site.call('stats')).result;
  assert.deepEqual([hits, stored], [1, 4]);
  assert.equal((await site.call('purge', { url: '/data.json' })).result, 1);
  assert.equal(await site.get('/data.json'), '1');
  const hasCopy = () => site.page.evaluate(async () => Boolean(await caches.match('/index.html')));
  assert.equal(await hasCopy(), true);
  assert.equal((await site.call('purge', { tag: 'b' })).result, 4);
  assert.deepEqual([await hasCopy(), await storedIn(site.page)], [false, []]);
});

test('only built code and fonts with a hash in their names answer any query', async (t) => {
  const site = await visit(t);
  const served = ['js', 'mjs', 'css', 'wasm', 'woff2', 'ttf'].map((type) => `/assets/a.${type}`);
  const asked = ['/assets/a.png', '/assets/a.json', '/assets/by-hand.js', '/plain.js'];
  const files = Object.fromEntries([...served, ...asked].map((url) => [url, 'built']));
  const moved = '/assets/moved.js';
  files[moved] = 'postMessage(location.search)';
  site.wrong[moved] = (search) => [{ location: `/target.js${search}` }, '', 302];
  site.wrong['/target.js'] = () => [{}, files[moved]];
  const entry = (url, text) => (url.includes('by-hand') ? plain : withDigest)(url, text);
  await site.install(files, { entry });
  for (const url of [...Object.keys(files), '/target.js']) site.wrong[url] = () => [{}, 'host'];
  for (const url of served) assert.equal(await site.get(`${url}?v=1#a`), 'built', url);
  for (const url of asked) assert.equal(await site.get(`${url}?v=1`), 'host', url);
  const start = (url) =>
    new Promise((resolve, reject) => {
      Object.assign(new Worker(url), { onmessage: ({ data }) => resolve(data), onerror: reject });
    });
  assert.equal(await site.page.evaluate(start, `${moved}?vfs=opfs`), '?vfs=opfs');
});

test('activation keeps the files of other apps, and of a version that is installing', async (t) => {
  const site = await visit(t);
  await site.install(version(1, '/shop/'), { base: '/shop/' });
  await site.install(version(1));
  assert.equal(await site.deploy(version(2)), 'installed');
  let release;
  site.wrong['/index.html'] = () => new Promise((resolve) => (release = resolve));
  const third = site.deploy(version(3));
  await until('the page of version 3 is requested', () => release);
  await site.page.evaluate(activateInPage, '/');
  release();
  assert.equal(await third, 'installed');
  await site.accept();
  const files = Object.keys({ ...version(1, '/shop/'), ...version(3) });
  assert.deepEqual(await storedIn(site.page), files.sort());
});

test('wrong content fails the installation, but rewrites by the host do not', async (t) => {
  const site = await visit(t);
  const [first, second] = [version(1), version(2)];
  await site.install(first);
  const script = '/assets/app-2.js';
  const integrity = (url, text) => ({ url, integrity: `sha256-${sha256(text, 'base64')}` });
  for (const [path, answer, entry] of [
    [script, [{ 'content-type': 'text/html' }, first['/index.html']], plain],
    [script, [{}, 'script1'], (url, text) => ({ ...plain(url, text), ...integrity(url, text) })],
    [script, [{ 'content-type': 'text/plain' }, 'not found']],
    [script, [{}, '']],
    ['/index.html', [{}, first['/index.html']], plain],
    ['/index.html', [{}, '<p>Sign in to the network']],
  ]) {
    site.wrong = { [path]: () => answer };
    assert.equal(await site.deploy(second, { entry }), 'failed', `${path}: ${answer[1]}`);
  }
  site.wrong = { '/data.json': () => [{}, first['/data.json']] };
  assert.equal(await site.deploy(version(3)), 'failed');
  const page = second['/index.html'];
  site.wrong = {
    '/index.html': () => [
      {},
      `<meta name=tidecache content=${digestOf(page)}>${page}<script></script>`,
    ],
    [script]: () => [{}, '/* by the host */\nscript2\n'],
  };
  await site.install(second);
  assert.equal(await site.open('/'), 'page2');
});

test('precache bypasses an outdated CDN, and replaces a changed file later', async (t) => {
  const site = await visit(t);
  site.wrong = {
    '/index.html': (search) => (search === '' ? [{}, 'old'] : []),
    '/assets/app-1.js': () => [{ location: '/moved.js' }, '', 302],
    '/moved.js': () => [{}, 'changed'],
  };
  await site.install(version(1));
  assert.deepEqual(
    [await site.open('/'), await site.get('/assets/app-1.js')],
    ['page1', 'changed'],
  );
  site.wrong = {};
  await until('it is replaced', async () => (await site.get('/assets/app-1.js')) === 'script1');
});

for (const [habit, rewrite, dropsConditional] of [
  ['keeps its ETag', (text) => text],
  ['keeps its ETag and rewrites files', (text) => `${text};`],
  ['fails conditional requests', (text) => text, true],
]) {
  test(`a new version serves no old file of a host that ${habit}`, async (t) => {
    const site = await visit(t);
    site.dropsConditional = dropsConditional;
    const entry = (url, text) => ({
      ...plain(url, text),
      digest: digestOf(url.endsWith('.js') ? text.replaceAll(' ', '') : text),
    });
    // The two scripts have the same digest.
    for (const [number, script] of [
      [1, '"a b"'],
      [2, '"ab"'],
    ]) {
      const page = `<!doctype html><p>page${number}</p>`;
      const files = { '/index.html': page, '/data.json': `${number}`, '/words.js': script };
      const sent = {
        '/index.html': `${rewrite(page)}<meta name=tidecache content=${digestOf(page)}>`,
        '/data.json': rewrite(`${number}`),
        '/words.js': rewrite(script),
      };
      for (const [path, text] of Object.entries(sent)) {
        site.wrong[path] = () => [{ etag: '"same"', 'cache-control': 'max-age=600' }, text];
      }
      await site.install(files, { entry });
      for (const [path, text] of Object.entries(sent)) assert.equal(await site.get(path), text);
    }
  });
}

test('an installation replaces the unverified files of a failed installation', async (t) => {
  const site = await visit(t);
  site.wrong = { '/data.json': () => [{}, '0'], '/index.html': () => [{}, 'old'] };
  assert.equal(await site.deploy(version(1)), 'failed');
  site.wrong = {};
  await site.install(version(1));
  await site.origin.stop();
  assert.equal(await site.get('/data.json'), '1');
});

test('a deleted precache is restored, except for pages whose scripts are gone', async (t) => {
  const site = await visit(t);
  await site.install(version(1));
  const reload = async () => {
    await site.call('settled');
    await site.page.evaluate(async () =>
      Promise.all((await caches.keys()).map((name) => caches.delete(name))),
    );
    await site.open('/index.html');
    await site.call('settled');
    return storedIn(site.page);
  };
  assert.deepEqual(await reload(), Object.keys(version(1)).sort());
  delete site.files['/assets/app-1.js'];
  assert.ok(!(await reload()).includes('/index.html'));
});

test('an update removes the copies of its old pages that routes have stored', async (t) => {
  const site = await visit(t);
  await site.install(version(1));
  site.files['/'] = site.files['/index.html'];
  site.headers = { 'cache-control': 's-maxage=600' };
  await site.open('/?source=pwa');
  await site.call('settled');
  await site.install(version(2));
  await site.origin.stop();
  assert.equal(await site.open('/?source=pwa'), 'page2');
});

test('the precache of the previous release is reused offline, and a rollback works', async (t) => {
  const site = await visit(t);
  const old = { worker: await bundle(previousFile('http.js')), entry: plain };
  const files = version(1);
  site.wrong['/data.json'] = () => [{ location: '/moved.json' }, '', 302];
  site.wrong['/moved.json'] = () => [{}, '1'];
  await site.install(files, old);
  const moved = site.wrong;
  site.wrong = Object.fromEntries(Object.keys(files).map((path) => [path, () => [{}, '', 500]]));
  await site.install(files);
  assert.deepEqual((await site.call('settled')).files, { updated: 0, kept: 3 });
  assert.deepEqual([await site.open('/'), await site.get('/data.json')], ['page1', '1']);
  assert.deepEqual(await storedIn(site.page), Object.keys(files).sort());
  site.wrong = moved;
  await site.install(files, old);
  await site.origin.stop();
  assert.equal(await site.get('/assets/app-1.js'), 'script1');
});

test('installing one app keeps the precache of another app on the previous release', async (t) => {
  const site = await visit(t);
  const worker = await bundle(previousFile('http.js'));
  await site.install(version(1, '/shop/'), { base: '/shop/', worker, entry: plain });
  await site.install(version(1));
  await site.open('/shop/blank');
  await site.origin.stop();
  assert.equal(await site.get('/shop/assets/app-1.js'), 'script1');
});

test('requests keep their Referer and Sec-Fetch-Site, also with fetchOptions', async (t) => {
  const site = await visit(t);
  await site.install({});
  site.files['/list'] = '<img src="/image">';
  const link = `<a href="${site.origin.url}/list">list</a>`;
  const other = await startOrigin(t, (_, response) =>
    reply(response, { 'content-type': 'text/html' }, link),
  );
  await site.page.goto(other.url);
  await Promise.all([site.page.waitForURL('**/list'), site.page.click('a')]);
  const seen = (path) =>
    site.origin.requests
      .filter(({ url }) => url === path)
      .map(({ headers }) => [headers.referer, headers['sec-fetch-site']]);
  assert.deepEqual(seen('/list'), [[`${other.url}/`, 'same-site']]);
  assert.deepEqual(seen('/image'), [[`${site.origin.url}/list`, 'same-origin']]);
  site.headers = { 'cache-control': 'max-age=600' };
  for (const text of ['first', 'second']) {
    site.files['/news'] = text;
    await site.open('/blank');
    assert.equal(await site.open('/news'), text, "the browser's own cache does not answer");
  }
});
