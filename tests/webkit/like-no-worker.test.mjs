/**
 * Forms and downloads behave the same with each kind of service worker as without one, in all three
 * browsers. `cargo xtask soak seeds` adds the slow cases that outlast a browser's worker timeouts.
 */
import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';

import { unrunExamples } from '../lib/manual/manual.mjs';
import { makeProject } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { letTimePass, until } from '../lib/wait.mjs';
import { FIREFOX_IDLE_MS, openTab } from './lib/driver.mjs';
import { buildShop, follow, HALF, visitShop } from './lib/shop.mjs';

/** Firefox gives up on a worker's response after 60 seconds, and WebKit after 70. */
const BEYOND_WORKER_MS = 80_000;
/** WebKit stops a worker 10 seconds after the last tab has left its site. */
const BEYOND_VISIT_MS = 25_000;
const soakTest = longer(() => undefined, test);

const project = await makeProject('like-no-worker');
const routes = [
  { match: '/notes', strategy: 'CacheFirst' },
  { match: '/notes', strategy: 'NetworkOnly', method: 'POST' },
  { match: '/api/*', strategy: 'NetworkFirst', networkTimeoutSeconds: 3_600 },
];
const worker = `import { CacheFirst, createCache, route } from 'tidecache/http';
const cache = createCache();
cache.precache(self.__WB_MANIFEST);
cache.listen({ routes: [route('/notes', new CacheFirst())], offlinePage: '/offline.html' });`;
const preload = `addEventListener('activate', (event) =>
  event.waitUntil(registration.navigationPreload.enable()));`;
const SITES = {
  bare: await buildShop(project, {}),
  shell: await buildShop(project, { options: {} }),
  routes: await buildShop(project, {
    options: { routes, appShell: false, offlinePage: '/offline.html' },
  }),
  custom: await buildShop(project, { options: {}, worker }),
  preloading: await buildShop(project, { options: {}, worker: worker + preload }),
};
let tab;

const savedBytes = (name) =>
  statSync(path.join(tab.downloads, name), { throwIfNoEntry: false })?.size ?? 0;

/** Runs in a page: whether a route has stored a response. */
async function hasStored() {
  for (const name of await caches.keys()) {
    const requests = await (await caches.open(name)).keys();
    if (requests.some(({ url }) => url.includes('/.tidecache/'))) return true;
  }
  return false;
}

/**
 * Posts one same-origin form and two cross-site forms. Resolves with the titles of the resulting
 * pages and the requests that the server received.
 */
async function sendForms(t, kind) {
  const site = await visitShop(t, tab, SITES[kind]);
  const titles = [await site.open('/notes')];
  if (kind !== 'bare') await until('the page is stored', () => tab.evaluate(hasStored));
  titles.push(await site.post('/notes'));
  for (const [policy, action] of [
    ['origin', '/notes'],
    ['no-referrer', '/order'],
  ]) {
    await site.open(`${site.foreignUrl}/page?referrer-policy=${policy}`);
    titles.push(await site.post(action));
  }
  const forms = site.forms.map(({ headers, body }) => ({
    origin: headers.origin?.replace(/:\d+$/, ''),
    from: headers['sec-fetch-site'],
    body,
  }));
  return { titles, forms };
}

function formTests() {
  test('a form POST keeps its origin, and the next page is not an outdated copy', async (t) => {
    const bare = await sendForms(t, 'bare');
    assert.deepEqual(bare.titles, ['0', '1', '2', '3']);
    assert.deepEqual(
      bare.forms.map(({ from }) => from),
      ['same-origin', 'cross-site', 'cross-site'],
    );
    for (const kind of ['routes', 'custom']) assert.deepEqual(await sendForms(t, kind), bare, kind);
  });

  soakTest('a slow form is posted once', async (t) => {
    const site = await visitShop(t, tab, SITES.routes);
    await Promise.all([site.post('/notes?slow'), letTimePass(BEYOND_WORKER_MS).then(site.release)]);
    assert.equal(site.forms.length, 1);
  });
}

/** Starts a download. Resolves with its request, once the browser has begun to save it. */
async function download(site, url) {
  await tab.evaluate(follow, url);
  const name = new URL(url, site.url).searchParams.get('file');
  const isOfDownload = (file) => file.startsWith(name);
  await until(`${name} is being saved`, () => readdirSync(tab.downloads).some(isOfDownload));
  return site.requests.find((request) => request.url === url);
}

function downloadTests() {
  test('a download continues after the worker stops and the tab leaves the site', async (t) => {
    const started = [];
    for (const [kind, link] of [
      ['bare', '/a.zip'],
      ['shell', '/a.zip'],
      ['shell', '/backend/export'],
      ['custom', '/a.zip'],
    ]) {
      const site = await visitShop(t, tab, SITES[kind]);
      const name = `${started.length}-${kind}.zip`;
      started.push({ site, name, request: await download(site, `${link}?file=${name}`) });
    }
    await started[0].site.open(started[0].site.foreignUrl);
    await letTimePass(longer(2 * FIREFOX_IDLE_MS, BEYOND_VISIT_MS));
    for (const { site, name, request } of started) {
      assert.equal(request.socket.destroyed, false, `${name} was cut`);
      site.release();
      await until(`${name} is whole`, () => savedBytes(name) === 2 * HALF.length);
    }
  });
}

/** Runs in a page: resolves with the length of a body and its `Cache-Status`, or with `failed`. */
async function read(url) {
  const response = await fetch(url);
  const describe = ({ size }) => `${size} ${response.headers.get('cache-status')}`;
  return response.blob().then(describe, () => 'failed');
}

function routedDownloadTests() {
  test('a routed download with no-store fails when its worker is stopped', async (t) => {
    await visitShop(t, tab, SITES.routes);
    const url = '/api/export?file=a.zip&cache-control=no-store';
    assert.equal(await tab.evaluate(read, url), 'failed');
  });

  soakTest("the guide's messages keep the worker running for a routed download", async (t) => {
    const [{ code }] = await unrunExamples('http/downloads.md#Downloads and slow requests');
    const site = await visitShop(t, tab, SITES.routes);
    await tab.evaluate(code);
    const reading = tab.evaluate(read, '/api/export?file=a.zip');
    await letTimePass(FIREFOX_IDLE_MS + 40_000);
    site.release();
    assert.match(await reading, /^100000 /);
  });

  test('a routed download is stored', async (t) => {
    const site = await visitShop(t, tab, SITES.routes);
    site.release();
    assert.match(await tab.evaluate(read, '/api/export?file=a.zip'), /^100000 .*;stored/);
    await until('it is stored', () => tab.evaluate(hasStored));
    await site.stop();
    assert.match(await tab.evaluate(read, '/api/export?file=a.zip'), /^100000 .*;hit/);
  });
}

function fallbackTests() {
  test('with navigation preload, a link that looks like a file is requested once', async (t) => {
    const site = await visitShop(t, tab, SITES.preloading);
    await site.open('/verify/a.b.c');
    assert.equal(site.requests.filter(({ url }) => url === '/verify/a.b.c').length, 1);
  });

  test('a page whose host is down gets the shell or the offline page', async (t) => {
    for (const [kind, title] of [
      ['shell', 'home'],
      ['custom', 'offline'],
    ]) {
      const site = await visitShop(t, tab, SITES[kind]);
      await site.stop();
      await tab.goto(`${site.url}/deep/link.html`);
      assert.equal(await tab.evaluate(() => document.title), title);
    }
  });
}

for (const browser of ['Chromium', 'Firefox', 'WebKit']) {
  describe(browser, () => {
    before(async () => (tab = await openTab(browser)));
    after(() => tab.close());
    if (longer(browser !== 'Firefox', true)) {
      formTests();
      downloadTests();
    }
    // For Chromium, these cases are in tests/browser.
    if (browser !== 'Chromium') fallbackTests();
    if (browser === 'Firefox') routedDownloadTests();
  });
}
