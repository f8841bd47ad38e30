/**
 * The first steps of a new user who has only the documentation: `npm install` in an empty folder,
 * the README's examples in Node, a page built by Vite, and a service worker that works offline.
 *
 * The code is read from README.md and docs/, so these tests detect instructions that do not work.
 * The folder is outside the repository, so no other package can be resolved.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';

import * as esbuild from 'esbuild';
import { build } from 'vite';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { untilInPage } from '../lib/browsers/page-waits.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { examplesOf, withChecks } from '../lib/manual/examples.mjs';
import { unrunExamples } from '../lib/manual/manual.mjs';
import { reservePorts } from '../lib/ports.mjs';
import { inRoot, makeProject, run, tarball, write } from '../lib/projects/project.mjs';
import { LONG_TIMEOUT_MS } from '../lib/wait.mjs';
import { withLongTimeouts } from './lib/long-timeouts.mjs';

const PAGE = '<body><script type="module" src="/main.js"></script></body>';

const [readme, customWorker] = await Promise.all(
  ['README.md', 'docs/http/custom-service-worker.md'].map((paper) =>
    readFile(inRoot(paper), 'utf8'),
  ),
);
const folder = await mkdtemp(path.join(tmpdir(), 'stranger-'));
/** A project that can also resolve Workbox, for the service workers in the manual. */
const project = await makeProject('manual-workers');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await rm(folder, { recursive: true });
});

/** Returns the code of the first example in `text` that contains `words`. */
function exampleWith(text, words) {
  const found = examplesOf(text).find(({ code }) => code.includes(words));
  assert.ok(found !== undefined, `no example with ${words}`);
  return found.code;
}

/** Builds the app `name` with Vite's defaults, except for the output path of the script. */
async function buildApp(name, input, file, empties) {
  const output = { entryFileNames: file };
  await build({
    build: {
      emptyOutDir: empties,
      rollupOptions: { input: path.join(folder, name, input), output },
    },
    configFile: false,
    logLevel: 'error',
    root: path.join(folder, name),
  });
  return path.join(folder, name, 'dist');
}

/** Opens a page, runs `work`, and fails if the page has an uncaught error. */
async function visit(url, work) {
  const context = await browser.newContext();
  const page = await context.newPage();
  const complaints = [];
  page.on('pageerror', (error) => complaints.push(String(error)));
  try {
    await page.goto(url);
    await work(page, context);
    assert.deepEqual(complaints, []);
  } finally {
    await context.close();
  }
}

const shown = (page, text) =>
  page.waitForFunction((wanted) => document.body.textContent.includes(wanted), text);

// git.test.mjs runs README's own command, which builds the package anew.
test('the tarball installs the package and nothing else, without a registry', async () => {
  await run('npm', ['install', '--offline', tarball], { cwd: folder });
  const installed = await readdir(path.join(folder, 'node_modules'));
  assert.deepEqual(
    installed.filter((name) => !name.startsWith('.')),
    ['tidecache'],
  );
});

test("README's first example has its documented result in Node", async () => {
  const lib = new URL('../lib/manual/expect.mjs', import.meta.url).href;
  const checks = `import { expectValue } from ${JSON.stringify(lib)};\n`;
  const [{ code }] = examplesOf(readme);
  // Run the example unchanged, and then with assertions for the results that it claims.
  for (const text of [code, checks + withChecks(code, 'js')]) {
    await write(folder, { 'first.mjs': text });
    await run(process.execPath, ['first.mjs'], { cwd: folder });
  }
});

test("README's first example runs in a page that Vite builds", async () => {
  const [{ code }] = examplesOf(readme);
  await write(path.join(folder, 'app'), {
    'index.html': PAGE,
    'main.js': `${code}document.body.append((await cache.get('user:7')).name);\n`,
  });
  const site = await serve(await buildApp('app', 'index.html', 'app.js', true));
  await visit(`${site.url}/index.html`, (page) => shown(page, 'Grace'));
  await site.close();
});

test("README's page reads from its nodes while one of the three is down", async (t) => {
  const ports = await reservePorts(3);
  const withPorts = (words, list) =>
    withLongTimeouts(exampleWith(readme, words)).replace('7071, 7072, 7073', list.join());
  await write(path.join(folder, 'quorum'), {
    'index.html': PAGE,
    'main.js': withPorts('readQuorum', ports).replace("'5s'", LONG_TIMEOUT_MS),
  });
  const site = await serve(await buildApp('quorum', 'index.html', 'app.js', true));
  t.after(() => site.close());
  const program = withPorts('new CacheNode', ports.slice(1)).replace(/http:[^']+/, site.url);
  await write(folder, { 'nodes.mjs': `${program}console.log('listening');` });
  const nodes = spawn(process.execPath, ['nodes.mjs'], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.after(() => nodes.kill());
  await Promise.race([once(nodes.stdout, 'data'), once(nodes, 'exit')]);
  await visit(`${site.url}/index.html`, (page) => shown(page, 'high'));
});

// tests/browser/http-vite.test.mjs tests the service worker of the guide.
test('the custom worker that lists its files answers without a network', async () => {
  const tides = '/api/tides.json';
  const page = `import { register } from 'tidecache/register';
await register('/sw.js', { type: 'module' });
await navigator.serviceWorker.ready;
const asked = await Promise.all(['${tides}', '/assets/map.txt'].map((url) => fetch(url)));
document.body.append((await Promise.all(asked.map((it) => it.text()))).join(' and '));
document.title = asked.map((it) => it.headers.get('cache-status')).join();\n`;
  await write(path.join(folder, 'offline'), {
    'index.html': PAGE,
    'main.js': page,
    'public/assets/map.txt': 'a map',
    'sw.js': exampleWith(customWorker, 'new HttpSemantics({'),
  });
  await buildApp('offline', 'index.html', 'app.js', true);
  const dist = await buildApp('offline', 'sw.js', 'sw.js', false);
  const index = await readFile(path.join(dist, 'index.html'));
  const html = { body: index, headers: { 'content-type': 'text/html' } };
  const api = { body: 'high water', headers: { 'cache-control': 'public, max-age=60' } };
  const map = { headers: { 'cache-control': 'public, max-age=3600' } };
  const answers = { '/': html, [tides]: api, '/assets/map.txt': map };
  const site = await serve(dist, (name) => answers[name]);
  await visit(`${site.url}/`, async (shownPage) => {
    await shown(shownPage, 'high water and a map');
    // The first visit uses the network. The worker only controls pages that are opened later.
    await shownPage.reload();
    await shown(shownPage, 'high water and a map');
    await site.close();
    await shownPage.reload();
    await shown(shownPage, 'high water and a map');
    assert.match(await shownPage.title(), /^tidecache; ?hit.*,tidecache; ?hit/);
  });
});

/** Bundles the parts as one worker; each has its own scope. */
async function bundle(parts) {
  const plugin = (bundler) => {
    bundler.onResolve({ filter: /^part:/ }, ({ path: name }) => ({
      namespace: 'part',
      path: name.slice('part:'.length),
    }));
    bundler.onLoad({ filter: /./, namespace: 'part' }, ({ path: at }) => ({
      contents: parts[at],
      resolveDir: project,
    }));
  };
  const { outputFiles } = await esbuild.build({
    bundle: true,
    define: { 'process.env.NODE_ENV': '"production"' },
    logLevel: 'silent',
    plugins: [{ name: 'parts', setup: plugin }],
    stdin: { contents: parts.map((_, at) => `import 'part:${at}';`).join('\n') },
    write: false,
  });
  return outputFiles[0].text;
}

/** Serves `files`, which a test may change later, and opens a page of that site. */
async function openSite(t, files) {
  files['/'] = { body: '<p>tides', headers: { 'content-type': 'text/html' } };
  const site = await serve(project, (name) => files[name]);
  const context = await browser.newContext();
  t.after(async () => {
    await context.close();
    await site.close();
  });
  const page = await context.newPage();
  await page.goto(site.url);
  return page;
}

/** Registers the service worker, and reloads the page once the worker is active. */
async function install(page) {
  await page.evaluate(async () => void (await navigator.serviceWorker.register('/sw.js')));
  await untilInPage(
    page,
    async () => (await navigator.serviceWorker.ready).active.state === 'activated',
  );
  await page.reload();
}

test('a worker with tidecache/http/slim caches its wasm file, and responses', async (t) => {
  const code = exampleWith(customWorker, 'tidecache/http/slim');
  const page = await openSite(t, {
    '/sw.js': { body: await bundle([code]) },
    '/http.wasm': { body: await readFile(path.join(project, 'node_modules/tidecache/http.wasm')) },
    '/tides': { body: 'ebb', headers: { 'cache-control': 'public, max-age=86400' } },
  });
  await install(page);
  assert.ok(await page.evaluate(async () => (await caches.match('/http.wasm')).ok));
  await untilInPage(page, async () => {
    const response = await fetch('/tides');
    return (await response.text()) === 'ebb' && /;hit/.test(response.headers.get('cache-status'));
  });
});

test("the worker of From Workbox routes requests and deletes only Workbox's caches", async (t) => {
  const parts = (await unrunExamples('from-workbox.md')).map(({ code }) => code);
  parts.push(exampleWith(customWorker, 'BackgroundSyncPlugin'));
  const page = await openSite(t, {
    '/sw.js': { body: await bundle(parts) },
    '/api/notes': { body: '' },
  });
  const foreign = ['module', 'workbox-precache-v2-/other/'];
  const old = ['img', `workbox-precache-v2-${page.url()}`];
  await page.evaluate(
    async (names) => void (await Promise.all(names.map((name) => caches.open(name)))),
    [...foreign, ...old],
  );
  await install(page);
  const left = await page.evaluate(() => caches.keys());
  assert.deepEqual(left.filter((name) => !name.startsWith('tidecache/')).sort(), foreign);
  const status = await page.evaluate(async () =>
    (await fetch('/api/notes', { method: 'POST' })).headers.get('cache-status'),
  );
  assert.match(status, /^tidecache;fwd=/);
});

test("the manual's SKIP_WAITING listener lets a waiting worker take over", async (t) => {
  const code = exampleWith(customWorker, 'SKIP_WAITING');
  const page = await openSite(t, { '/sw.js': { body: '// old' }, '/next.js': { body: code } });
  await install(page);
  await page.evaluate(async () => void (await navigator.serviceWorker.register('/next.js')));
  await untilInPage(page, async () => (await navigator.serviceWorker.ready).waiting !== null);
  await page.evaluate(async () => {
    (await navigator.serviceWorker.ready).waiting.postMessage({ type: 'SKIP_WAITING' });
  });
  await untilInPage(page, () => navigator.serviceWorker.controller.scriptURL.endsWith('/next.js'));
});
