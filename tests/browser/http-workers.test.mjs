/**
 * Generated and custom service workers in Chromium, with media from a CDN, Next.js data, redirects,
 * and files that the host rewrites. Also tests the advice of the manual.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { firstVisit } from '../lib/browsers/static-host.mjs';
import { unrunExamples } from '../lib/manual/manual.mjs';
import { inRoot, makeProject, write } from '../lib/projects/project.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';
import { until } from '../lib/wait.mjs';

const migration = await readFile(inRoot('docs/from-workbox.md'), 'utf8');
const project = await makeProject('workers');
const { writeServiceWorker } = createRequire(`${project}/`)('tidecache/vite');
const browser = await startChromium();
after(() => browser.close());

const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.txt': 'text/plain' };
const pageOf = (title) => `<!doctype html><link rel="icon" href="data:,"><title>${title}</title>`;

/** Lets a page move the clock of the worker two hours ahead. */
const CLOCK = `addEventListener('message', ({ ports: [port] }) => {
  const { now } = Date;
  Date.now = () => now() + 7_200_000;
  port.postMessage('');
});`;

/**
 * Deploys `files` with a worker: a generated one by `options`, or a custom one by `options.code`.
 * A function in `site.special` answers for its path in place of the folder.
 */
async function deploy(t, files, { code, ...options }, special = {}) {
  const folder = await mkdtemp(path.join(project, 'site-'));
  await write(folder, { 'index.html': pageOf('home'), ...files });
  if (code !== undefined) {
    options.source = path.join(folder, 'sw.js');
    const stdin = { contents: code, resolveDir: project };
    await build({ stdin, bundle: true, outfile: options.source });
  }
  await writeServiceWorker(folder, options);
  const origin = await startOrigin(t, async (request, response, { pathname }) => {
    const name = pathname === '/' ? '/index.html' : pathname;
    response.setHeader('content-type', TYPES[path.extname(name)] ?? 'text/html');
    response.setHeader('cache-control', 's-maxage=600, no-cache');
    if (special[name] !== undefined) return special[name](response, request);
    const body = await readFile(path.join(folder, name)).catch(() => undefined);
    reply(response, {}, body ?? pageOf('not found'), body ? 200 : 404);
  });
  return { ...origin, special };
}

/** Resolves with the text of a response; with its type if it is opaque, or with `'failed'`. */
const get = (tab, url, init) =>
  tab.evaluate(
    async ([url, init]) => {
      const response = await fetch(url, init).catch(() => undefined);
      if (response === undefined) return 'failed';
      return response.status === 0 ? response.type : response.text();
    },
    [url, init],
  );

/** Resolves with the duration of a sound after a seek to its last second, or with the error. */
const play = (tab, src, crossOrigin = 'anonymous') =>
  tab.evaluate(
    ([src, crossOrigin]) =>
      new Promise((resolve) => {
        const audio = Object.assign(new Audio(), { crossOrigin, src });
        audio.onloadedmetadata = () => (audio.currentTime = audio.duration - 1);
        audio.onseeked = () => resolve(audio.duration);
        audio.onerror = () => resolve(audio.error.message);
      }),
    [src, crossOrigin],
  );

/** Returns ten seconds of silence as a WAV file: one channel, 8,000 samples of a byte a second. */
function silence() {
  const file = Buffer.alloc(44 + 80_000, 128);
  file.write('RIFF....WAVEfmt ', 0);
  file.write('data', 36);
  const numbers = { 4: 80_036, 16: 16, 20: 0x10001, 24: 8_000, 28: 8_000, 32: 0x80001, 40: 80_000 };
  for (const [at, number] of Object.entries(numbers)) file.writeUInt32LE(number, Number(at));
  return file;
}

/** Starts a CDN that allows CORS and exposes no header. It sends a range in parts. */
function startCdn(t, { partBytes = 50_000, control = 'max-age=600' } = {}) {
  const file = silence();
  return startOrigin(t, (request, response) => {
    const headers = {
      'access-control-allow-origin': '*',
      'cache-control': control,
      'content-type': 'audio/wav',
    };
    if (request.headers.range === undefined) return reply(response, headers, file);
    const start = Number(/\d+/.exec(request.headers.range)[0]);
    const part = file.subarray(start, start + partBytes);
    headers['content-range'] = `bytes ${start}-${start + part.length - 1}/${file.length}`;
    reply(response, { ...headers, 'content-length': part.length }, part, 206);
  });
}

/** The `Cache-Control` and validator of the files that the host rewrites. */
const REWRITTEN = {
  '/kept.js': { 'cache-control': 'max-age=86400', etag: '"1"' },
  '/broken.js': { 'cache-control': 'max-age=86400, immutable', etag: '"1"' },
  '/tagged.js': { etag: '"1"' },
  '/plain.js': {},
};

/** Returns the special paths of a host that redirects two URLs, and rewrites scripts. */
function specialPaths(downloads) {
  const redirect = (location) => (response) => reply(response, { location }, '', 302);
  const special = {
    '/routed/account': redirect('/sign-in'),
    '/sign-in': (response) => reply(response, {}, 'sign in'),
    '/moved.html': redirect('/about.html'),
  };
  for (const [name, headers] of Object.entries(REWRITTEN)) {
    special[name] = (response, request) => {
      if (request.headers['if-none-match'] === '"1"') return reply(response, headers, '', 304);
      downloads.push(name);
      reply(response, headers, 'rewritten');
    };
  }
  return special;
}

const FILES = {
  'about.html': pageOf('about'),
  'moved.html': pageOf('about'),
  'about.txt': 'built',
  'kept.js': 'built',
  'broken.js': 'built',
  'tagged.js': 'built',
  'plain.js': 'built',
  'clock.js': CLOCK,
};

/** Returns the options of {@link deploy} for a worker of an entry with these routes. */
function workerWith(entry, routes) {
  if (entry === 'generated') return { routes, importScripts: ['clock.js'] };
  const made = routes.map(
    ({ match, strategy, ...options }) =>
      `http.route('${match}', new http.${strategy}(${JSON.stringify(options)}))`,
  );
  const code = `import * as http from '${entry}';
    ${CLOCK}
    const cache = http.createCache();
    cache.precache(self.__WB_MANIFEST);
    cache.listen({ routes: [${made.join()}] });`;
  return { code };
}

async function checkRedirects(t, tab, site) {
  const checkModes = async (url, manual) => {
    assert.equal(await get(tab, url, { redirect: 'error' }), 'failed', url);
    assert.equal(await get(tab, url, { redirect: 'manual' }), manual, url);
  };
  assert.equal(await get(tab, '/routed/account'), 'sign in');
  site.special['/sign-in'] = (response) => reply(response, {}, 'not from the cache', 500);
  await until('it is stored', async () => (await get(tab, '/routed/account')) === 'sign in');
  for (const url of ['/routed/account', '/moved.html']) await checkModes(url, 'opaqueredirect');

  const other = await startOrigin(t, (_, response) => reply(response));
  site.special['/routed/away'] = (response) => reply(response, { location: other.url }, '', 302);
  const getAway = (redirect) => get(tab, '/routed/away', { mode: 'no-cors', redirect });
  await getAway('follow');
  await other.stop();
  await until('it is stored, though opaque', async () => (await getAway('follow')) === 'opaque');
  assert.equal(await getAway('error'), 'failed');

  await site.stop();
  for (const url of ['/routed/account', '/moved.html']) await checkModes(url, 'failed');
  const asPage = { headers: { accept: 'text/html' } };
  assert.equal(await get(tab, '/moved', { ...asPage, redirect: 'error' }), 'failed');
  assert.match(await get(tab, '/moved', asPage), /<title>about/);
  assert.match(await get(tab, '/about.html', { redirect: 'error' }), /<title>about/);
  await tab.goto(`${site.url}/moved.html`);
  assert.equal(await tab.title(), 'about');
  await tab.goto(`${site.url}/routed/account`);
  assert.equal(await tab.textContent('body'), 'sign in');
}

async function checkDownloads(tab, site, downloads) {
  downloads.length = 0;
  for (let use = 0; use < 2; use++) {
    for (const name of Object.keys(REWRITTEN)) assert.equal(await get(tab, name), 'rewritten');
  }
  assert.equal(await get(tab, '/plain.js', { headers: { range: 'bytes=2-' } }), 'written');
  await until('a check has arrived', () => downloads.length > 0);
  assert.deepEqual(new Set(downloads), new Set(['/plain.js']));
  // Two requests may share one revalidation if that is slow.
  assert.ok(downloads.length <= 2, `${downloads.length} downloads for two uses and a range`);

  // The browser's HTTP cache has a fresh copy of the other content.
  site.special['/broken.js'] = undefined;
  await until('the file has healed', async () => (await get(tab, '/broken.js')) === 'built');

  await tab.evaluate(() => {
    const { port1, port2 } = new MessageChannel();
    navigator.serviceWorker.controller.postMessage('', [port2]);
    return new Promise((resolve) => (port1.onmessage = resolve));
  });
  // A CDN still has the other content under the file's own URL.
  site.special['/kept.js'] = (response, { url }) =>
    reply(response, {}, url.includes('?') ? 'built' : 'rewritten');
  await until('the built file is used', async () => (await get(tab, '/kept.js')) === 'built');
  const isAccepted = async () => (await fetch('/plain.js')).headers.get('tidecache-doubt') === '0';
  await until('the rewritten file is accepted', () => tab.evaluate(isAccepted));
  downloads.length = 0;
  assert.equal(await get(tab, '/plain.js'), 'rewritten');
  assert.deepEqual(downloads, []);
}

for (const entry of ['generated', 'tidecache/http', 'tidecache/http/lite']) {
  test(`the worker ${entry} answers as the network would`, async (t) => {
    const cdn = await startCdn(t);
    const strategies = ['CacheFirst', 'NetworkFirst', 'NetworkOnly', 'StaleWhileRevalidate'];
    if (entry === 'tidecache/http') strategies.push('HttpSemantics');
    const media = [
      ...strategies.map((strategy) => ({ match: `${cdn.url}/${strategy}/*`, strategy })),
      { match: `${cdn.url}/timed/*`, strategy: 'NetworkFirst', networkTimeoutSeconds: 3_600 },
    ];
    const opaque = { maxEntries: 1, bytes: '1MB' };
    const routes = [...media, { match: '/routed/*', strategy: 'CacheFirst', opaque }];
    const downloads = [];
    const site = await deploy(t, FILES, workerWith(entry, routes), specialPaths(downloads));
    const tab = await firstVisit(t, browser, site.url);

    await t.test('audio of a CDN with CORS plays through each strategy', async () => {
      for (const { match } of media) assert.equal(await play(tab, match.replace('*', 'a')), 10);
      const whole = `${cdn.url}/CacheFirst/whole`;
      await get(tab, whole);
      const isHit = async (url) => /;hit/.test((await fetch(url)).headers.get('cache-status'));
      await until('the whole file is stored', () => tab.evaluate(isHit, whole));
      await cdn.stop();
      assert.equal(await play(tab, whole), 10, 'a stored file plays offline');
    });
    await t.test('the data of a Next.js link is that of the precached version', async () => {
      site.special['/about.txt'] = (response) => reply(response, {}, 'deployed later');
      assert.equal(await get(tab, '/about.txt?tab=2&_rsc=1r34m'), 'built');
      assert.ok(!site.asked.some((line) => line.includes('_rsc')));
      assert.equal(await get(tab, '/about.txt?v=2'), 'deployed later');
    });
    await t.test(
      'a file that differs from the build is revalidated once for each use, and heals',
      () => checkDownloads(tab, site, downloads),
    );
    await t.test("redirect: 'error' and 'manual' get no redirected response", () =>
      checkRedirects(t, tab, site),
    );
  });
}

test('audio without CORS plays through a route with the option opaque', async (t) => {
  // Without the browser's HTTP cache, only the worker can answer offline.
  const inParts = await startCdn(t, { control: 'no-store' });
  const atOnce = await startCdn(t, { control: 'no-store', partBytes: Infinity });
  const opaque = { maxEntries: 2, bytes: '1MB' };
  const routeOf = ({ url }) => ({ match: `${url}/*`, strategy: 'CacheFirst', opaque });
  const site = await deploy(t, {}, { routes: [inParts, atOnce].map(routeOf) });
  const tab = await firstVisit(t, browser, site.url);
  const isStored = async (count) => {
    const names = (await caches.keys()).filter((name) => !name.includes('precache'));
    const keys = await Promise.all(names.map(async (name) => (await caches.open(name)).keys()));
    return keys.flat().length >= count;
  };
  for (const [at, cdn] of [inParts, atOnce].entries()) {
    assert.equal(await play(tab, `${cdn.url}/a`, null), 10);
    await until('its first range is stored', () => tab.evaluate(isStored, at + 1));
  }
  await tab.reload();
  assert.equal(await play(tab, `${inParts.url}/a`, null), 10, 'the first part is not the second');
  await atOnce.stop();
  const playsOffline = async () => (await play(tab, `${atOnce.url}/a`, null)) === 10;
  await until('a file that came at once plays offline', playsOffline);
  const init = { mode: 'no-cors' };
  assert.equal(await get(tab, `${atOnce.url}/a`, init), 'failed', 'a range is not the whole file');
});

/** Returns the longest code span in the migration guide's table row for a Workbox option. */
function codeFor(option) {
  const row = migration.split('\n').find((line) => line.startsWith(`| \`${option}`));
  const spans = Array.from(row.matchAll(/`([^`]+)`/g), ([, code]) => code);
  return spans.sort((a, b) => b.length - a.length)[0];
}

test('the replacement for navigateFallbackAllowlist works', async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const options = new Function(`return { ${codeFor('navigateFallbackAllowlist')} }`)();
  const site = await deploy(t, {}, options);
  assert.equal(mock.callCount(), 0);
  const tab = await firstVisit(t, browser, site.url);
  const titles = { '/other/app/': 'not found', '/other?/app/': 'not found', '/app/a': 'home' };
  for (const [address, title] of Object.entries(titles)) {
    await tab.goto(site.url + address);
    assert.equal(await tab.title(), title, address);
  }
});

test('a custom worker precaches extra URLs, ignores a query, and is a share target', async (t) => {
  const examples = await unrunExamples('http/custom-service-worker.md#Add your own fetch listener');
  const code = `import { createCache, registerRoute as route } from 'tidecache/http/lite';
    const cache = createCache();
    const receiveShare = async (request) => new Response((await request.formData()).get('text'));
    ${codeFor('additionalManifestEntries')};
    ${codeFor('ignoreURLParametersMatching')};
    ${examples.find((one) => one.code.includes('receiveShare')).code}`;
  const form = '<form method="post" action="/share"><button name="text" value="tides">go</button>';
  const files = { 'index.html': pageOf('home') + form, 'offline.html': pageOf('offline') };
  const special = { '/terms': (response) => reply(response, {}, 'terms') };
  const site = await deploy(t, { ...files, 'data/a.txt': 'data' }, { code }, special);
  const tab = await firstVisit(t, browser, site.url);
  site.special['/data/a.txt'] = (response) => reply(response, {}, 'deployed later');
  assert.equal(await get(tab, '/data/a.txt?v=2'), 'data');
  await site.stop();
  assert.equal(await get(tab, '/terms'), 'terms');
  await Promise.all([tab.waitForURL('**/share'), tab.click('button')]);
  assert.equal(await tab.textContent('body'), 'tides');
});
