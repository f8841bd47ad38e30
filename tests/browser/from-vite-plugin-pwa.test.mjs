/** An app moves from the real vite-plugin-pwa to `tidecache/vite`, with its returning visitors. */
import assert from 'node:assert/strict';
import { readFile, symlink } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { build } from 'vite';

import { startFullChromium } from '../lib/browsers/browsers.mjs';
import { untilControlled, untilInPage } from '../lib/browsers/page-waits.mjs';
import { findUpdate, startStaticHost } from '../lib/browsers/static-host.mjs';
import { inRoot, makeProject, write } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { until } from '../lib/wait.mjs';

const inNeighbours = (name) => inRoot('target/adapters/node_modules', name);
const PWA = inNeighbours('vite-plugin-pwa/dist');
const { VitePWA } = await import(pathToFileURL(path.join(PWA, 'index.js')));

const BASE = '/app/';
const ICON =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1 1"><path d="M0 0h1v1z"/></svg>';
const root = await makeProject('from-vite-plugin-pwa', {
  'package.json': JSON.stringify({ name: 'harbours', description: 'Tides and moorings' }),
  'index.html': `<!doctype html><html><head><link rel="icon" href="/favicon.svg"></head>
    <body><script type="module" src="/src/main.js"></script></body></html>`,
  'public/favicon.svg': ICON,
  'public/icon.svg': ICON,
  'src/main.js': `import { registerSW } from 'virtual:pwa-register';
    globalThis.apply = registerSW({ onNeedRefresh: () => (globalThis.isAsked = true) });
    document.title = 'Workbox';`,
});
await symlink(
  inNeighbours('workbox-window'),
  path.join(root, 'node_modules/workbox-window'),
  'junction',
);
// vite-plugin-pwa reads the package.json of the working directory.
process.chdir(root);
const { serviceWorker } = createRequire(`${root}/`)('tidecache/vite');

const manifest = () => ({
  short_name: 'Harbours',
  icons: [{ src: 'icon.svg', sizes: 'any', type: 'image/svg+xml', purpose: ['any', 'maskable'] }],
  shortcuts: [{ name: 'Tides', url: 'tides', icons: [{ src: 'icon.svg', purpose: ['any'] }] }],
  scope_extensions: [{ origin: 'https://harbours.example' }],
});
const IMAGES = {
  urlPattern: ({ request }) => request.destination === 'image',
  handler: 'CacheFirst',
  options: { cacheName: 'images', expiration: { maxEntries: 10 } },
};
/** The options of vite-plugin-pwa's templates, with a route. */
const usual = () => ({
  registerType: 'prompt',
  injectRegister: false,
  includeAssets: ['favicon.svg'],
  manifest: manifest(),
  workbox: {
    globPatterns: ['**/*.{js,css,html}'],
    cleanupOutdatedCaches: true,
    clientsClaim: true,
    runtimeCaching: [IMAGES],
  },
  devOptions: { enabled: false, navigateFallback: 'index.html', type: 'module' },
});

/** Workbox spends seconds on compiling and minifying its worker, so CI leaves that out. */
const QUICKLY = longer({ mode: 'development', babelPresetEnvTargets: ['chrome >= 120'] }, {});

const buildInto = (site, plugin) => {
  const config = { base: BASE, configFile: false, logLevel: 'silent', plugins: [plugin], root };
  return build({ ...config, build: { outDir: path.join(site, BASE) } });
};

function errorOf(options) {
  try {
    serviceWorker(options);
  } catch (error) {
    assert.equal(error.code, 'ERR_CACHE_INVALID_ARGUMENT');
    return error.message;
  }
  return assert.fail('the options were accepted');
}

/** Builds the app with Tidecache into `site`, and changes only what the errors say. */
async function moveOver(site) {
  const said = errorOf(usual());
  for (const advice of [
    ...['registerType', 'injectRegister', 'includeAssets', 'devOptions', 'workbox'],
    ...['workbox.cleanupOutdatedCaches', 'workbox.clientsClaim'],
  ].map((name) => `- ${name}: remove it`)) {
    assert.ok(said.includes(advice), `${advice} in ${said}`);
  }
  assert.match(said, /globPatterns: .* write include: \['\*\*\/\*\.\{js,css,html\}'\]/);
  assert.match(said, /runtimeCaching: write routes: .* call setUser/);
  assert.match(said, /urlPattern: .* write destination: 'image'/);
  assert.match(said, /handler: write strategy: 'CacheFirst'/);
  assert.match(said, /options: move its members.*\n.*expiration: move maxEntries/);
  assert.match(said, /Keep manifest as it is/);
  const options = {
    manifest: manifest(),
    include: ['**/*.{js,css,html}'],
    routes: [{ destination: 'image', strategy: 'CacheFirst', cacheName: 'images', maxEntries: 10 }],
  };
  await assert.rejects(buildInto(site, serviceWorker(options)), {
    message: /main\.js imports virtual:pwa-register .*watchUpdates\(.*\{ onOfflineReady \}\)/,
  });
  await write(root, {
    'src/main.js': `import { setUser, watchUpdates } from 'tidecache/register';
      const onOfflineReady = () => (sessionStorage.ready = (sessionStorage.ready ?? '') + '!');
      watchUpdates((apply) => (globalThis.apply = apply), { onOfflineReady });
      setUser('everybody').then(() => (document.title = 'Tidecache'));`,
  });
  await buildInto(site, serviceWorker(options));
}

/** Waits for a title. The page may reload meanwhile, which fails a question to it. */
const shows = (tab, title) =>
  until(`the tab shows ${title}`, async () => (await tab.title().catch(() => '')) === title);
const loadsImage = (tab, url) =>
  tab.evaluate(
    (src) =>
      new Promise((resolve) => {
        const [onload, onerror] = [() => resolve(true), () => resolve(false)];
        Object.assign(new Image(), { onload, onerror, src });
      }),
    url,
  );
const cacheNames = (tab) => tab.evaluate(() => caches.keys());

test('an app moves over by the errors, stays installable, and keeps its visitors', async (t) => {
  const [before, after] = ['before', 'after'].map((name) => path.join(root, name));
  await buildInto(before, VitePWA({ ...usual(), workbox: { ...usual().workbox, ...QUICKLY } }));
  await moveOver(after);
  const manifestOf = (site) => readFile(path.join(site, BASE, 'manifest.webmanifest'), 'utf8');
  assert.equal(await manifestOf(after), await manifestOf(before));
  for (const site of [before, after]) await write(site, { 'photo.svg': ICON, 'unseen.svg': ICON });

  const host = await startStaticHost(t, before);
  const browser = await startFullChromium();
  t.after(() => browser.close());
  const tab = await browser.newPage();
  await tab.goto(host.url + BASE);
  await untilControlled(tab);
  await tab.reload();
  await shows(tab, 'Workbox');
  assert.ok(await loadsImage(tab, '/photo.svg'));
  const precache = `workbox-precache-v2-${host.url}${BASE}`;
  const kept = ['images', `${precache}other/`, `workbox-precache-v2-${host.url}/`];
  await tab.evaluate(
    async (all) => void (await Promise.all(all.map((one) => caches.open(one)))),
    kept,
  );
  assert.ok((await cacheNames(tab)).includes(precache));

  host.root = after;
  await findUpdate(tab);
  await untilInPage(tab, () => globalThis.isAsked === true);
  assert.ok((await cacheNames(tab)).includes(precache), 'the old version still needs its files');
  await tab.evaluate(() => void setTimeout(globalThis.apply));
  await shows(tab, 'Tidecache');
  await untilControlled(tab);
  const left = (await cacheNames(tab)).filter((name) => !name.startsWith('tidecache/'));
  assert.deepEqual(left.sort(), kept.sort());
  const session = await tab.createCDPSession();
  assert.deepEqual(await session.send('Page.getInstallabilityErrors'), {
    installabilityErrors: [],
  });

  // Only an image has the route's destination.
  await tab.evaluate(async () => void (await (await fetch('/unseen.svg')).text()));
  assert.ok(await loadsImage(tab, '/photo.svg?new'));
  host.isDown = true;
  await until('the route has stored the image', async () => {
    await tab.goto(`${host.url}${BASE}tides`);
    return loadsImage(tab, '/photo.svg?new');
  });
  await shows(tab, 'Tidecache');
  assert.ok(await loadsImage(tab, `${BASE}icon.svg`));
  assert.equal(await loadsImage(tab, '/unseen.svg'), false);
  assert.equal(await tab.evaluate(() => sessionStorage.ready), undefined, 'it was an update');
});

test('each option and module of vite-plugin-pwa has an error with its replacement', async () => {
  const types = await readFile(path.join(PWA, 'index.d.ts'), 'utf8');
  const members = /^interface VitePWAOptions \{$[^]*?^\}/m.exec(types)[0];
  const names = Array.from(members.matchAll(/^ {4}(\w+)\??:/gm), ([, name]) => name);
  assert.ok(names.includes('registerType'));
  for (const name of names.filter((one) => one !== 'manifest')) {
    assert.match(errorOf({ [name]: true }), new RegExp(`\\n- ${name}: \\w`));
  }
  const own = { strategies: 'injectManifest', srcDir: 'src', filename: 'my-sw.ts' };
  assert.match(errorOf(own), /write source: 'src\/my-sw\.ts'[^]*write fileName: 'my-sw\.js'/);
  assert.match(errorOf({ registerType: 'autoUpdate' }), /write autoUpdate: true\n.*only with/);
  assert.match(errorOf({ workbox: { navigateFallback: null } }), /write appShell: false/);
  assert.match(errorOf({ injectManifest: { globIgnores: ['a'] } }), /write exclude: \['a'\]/);
  assert.match(errorOf({ routes: [IMAGES] }), /^routes\[0\]: .*write destination: 'image'/);

  const code = await readFile(path.join(PWA, 'index.cjs'), 'utf8');
  const { handler } = serviceWorker().resolveId;
  const modules = new Set(code.match(/(?<=")virtual:pwa-[\w/-]+/g));
  assert.ok(modules.has('virtual:pwa-register/react'));
  for (const id of modules) {
    assert.throws(() => handler(id), { message: /watchUpdates|option manifest/ }, id);
  }
  assert.equal(handler('virtual:pwa-of-another-plugin'), undefined);
});
