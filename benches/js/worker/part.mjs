/**
 * Compares our service workers with the Workbox workers of vite-plugin-pwa. Vite builds the same
 * app with each plugin, and one Chromium runs all of them, each on its own origin. They take turns,
 * so that the machine's noise affects all of them.
 *
 * A cold hit is one request from the page after the workers were stopped, timed until its body is
 * read. A warm hit is the mean of the requests that follow. The run fails if a hit reaches the
 * server.
 *
 * In a visit, a navigation starts the worker, and the page immediately requests a route's response.
 * A call without a route is a request from an open page to the server, after the workers were
 * stopped.
 */
import { cp, readdir, readFile, rm } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';

import { chromiumCommand } from '../../../tests/lib/browsers/browsers.mjs';
import { serve } from '../../../tests/lib/browsers/static-server.mjs';
import { inRoot, run, write } from '../../../tests/lib/projects/project.mjs';
import { figure, printHead, printTable } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';

const PROJECT = inRoot('target/bench/worker');
/** The number of files in the app of the table. A full run also measures a larger app. */
const SIZE = 100;
const FULL_SIZES = [SIZE, 1_000];
/** The files of an app that are not lazy chunks: two pages and two scripts. */
const OTHER_FILES = 4;
const TURNS_A_ROUND = 4;
/** A first hit shares the cores with its loading page, so its time varies more than the others. */
const VISITS_A_TURN = 3;
const WARM_HITS = 20;
/** The time for a worker to stop, or to finish its startup work. */
const QUIET_MS = 60;
/** Chromium closes an origin's databases two seconds after their last connection. */
const CLOSED_MS = 2_500;
/** The number of responses that a route holds: normally, and in the larger visit. */
const ENTRIES = WARM_HITS + 1;
const MANY_ENTRIES = 500;
const BODY = 'x'.repeat(2_000);

const LIMITS = { maxEntries: MANY_ENTRIES, maxAgeSeconds: 86_400 };
const STRATEGY = { cacheName: 'data', ...LIMITS };

const workerOf = (entry) => `import { CacheFirst, createCache, route } from '${entry}';
const cache = createCache({ name: 'app' });
cache.precache(self.__WB_MANIFEST);
const routes = [route('/data/*', new CacheFirst(${JSON.stringify(STRATEGY)}))];
cache.listen({ routes, appShell: '/index.html' });
`;

/** The workers, each with its plugin, the kinds of request to time, and its Workbox `peer`. */
const contestants = ({ serviceWorker, VitePWA }) => [
  { name: 'generated', peer: 'pwa', asked: ['script', 'page'], plugin: () => serviceWorker() },
  { name: 'pwa', asked: ['script', 'page'], plugin: () => VitePWA({ manifest: false }) },
  ...Object.entries({
    'generated with limits': {
      routes: [{ match: '/data/*', strategy: 'CacheFirst', ...STRATEGY }],
    },
    'tidecache/http': { source: 'http.js' },
    'tidecache/http/lite': { source: 'lite.js' },
  }).map(([name, options]) => ({
    name,
    peer: 'pwa with limits',
    asked: ['route'],
    plugin: () => serviceWorker(options),
  })),
  // `expiration` adds Workbox's ExpirationPlugin.
  {
    name: 'pwa with limits',
    asked: ['route'],
    plugin: () => VitePWA(routed({ expiration: LIMITS })),
  },
  {
    name: 'Workbox without limits',
    peer: 'pwa with limits',
    asked: ['route'],
    plugin: () => VitePWA(routed()),
  },
];

/** Returns the options of vite-plugin-pwa for one route. */
function routed(more) {
  const options = { cacheName: 'data', ...more };
  const runtimeCaching = [{ urlPattern: /\/data\//, handler: 'CacheFirst', options }];
  return { manifest: false, workbox: { runtimeCaching } };
}

const HITS = { script: 'imported script', page: 'page', route: 'route' };

/** Builds, installs and measures the workers, and returns the report. */
export async function runWorker({ folder, rounds, extent, onProgress }) {
  printHead('worker', "Service workers in Chromium; Workbox's figures are in parentheses.");
  const { tools, versions } = await install(folder);
  const apps = [];
  for (const size of extent === 'full' ? FULL_SIZES : [SIZE]) {
    const root = await writeApp(size);
    for (const contestant of contestants(tools)) {
      onProgress(`building ${contestant.name}, ${size} files`);
      const built = await buildApp(tools, root, contestant);
      apps.push({ ...contestant, size, entries: ENTRIES, ...built });
    }
  }
  const visited = apps.filter(({ name, size }) => size === SIZE && /with limits|\//.test(name));
  visited.push(...visited.map((app) => ({ ...app, entries: MANY_ENTRIES })));
  versions.Chromium = await measure(apps, visited, rounds * TURNS_A_ROUND, onProgress);
  onProgress('');
  console.log(Object.entries(versions).flat().join(' '));
  return { tables: [printFigures(apps)], details: [printVisits(visited)], versions };
}

/** Installs the newest vite-plugin-pwa, and the package in `folder`. */
async function install(folder) {
  const versionOf = async (root, name) =>
    JSON.parse(await readFile(path.join(root, 'node_modules', name, 'package.json'))).version;
  await write(PROJECT, {
    'package.json': '{ "private": true, "type": "module" }',
    'tools.js': `export { build } from 'vite';
export { VitePWA } from 'vite-plugin-pwa';
export { serviceWorker } from 'tidecache/vite';`,
  });
  const wanted = [`vite@${await versionOf(inRoot(), 'vite')}`, 'vite-plugin-pwa@latest'];
  await run('npm', ['install', '--no-audit', '--ignore-scripts', ...wanted], { cwd: PROJECT });
  await cp(folder, path.join(PROJECT, 'node_modules/tidecache'), { recursive: true });
  const versions = {};
  for (const name of ['vite-plugin-pwa', 'workbox-core']) {
    versions[name] = await versionOf(PROJECT, name);
  }
  return { tools: await import(pathToFileURL(path.join(PROJECT, 'tools.js'))), versions };
}

/** Writes the sources of an app whose build has `size` files; returns its folder. */
async function writeApp(size) {
  const root = path.join(PROJECT, `app-${size}`);
  const parts = Array.from({ length: size - OTHER_FILES }, (_, at) => [
    `parts/part${at}.js`,
    `export default '${at}${BODY}';`,
  ]);
  await rm(root, { recursive: true, force: true });
  await write(root, {
    ...Object.fromEntries(parts),
    'index.html':
      '<!doctype html><html><head><link rel="icon" href="data:," />' +
      '<script type="module" src="/main.js"></script></head></html>',
    'public/visit.html': `<!doctype html><link rel="icon" href="data:," /><script>
      const visit = (${timeHits})('route', ['/data/1']).then((ms) => [ms, performance.now()]);
    </script>`,
    'main.js': "globalThis.parts = import.meta.glob('./parts/*.js');",
    'http.js': workerOf('tidecache/http'),
    'lite.js': workerOf('tidecache/http/lite'),
  });
  return root;
}

/** Builds an app. Returns its folder, the gzipped size of its worker, and the URLs to request. */
async function buildApp({ build }, root, { name, plugin }) {
  const outDir = path.join(root, 'dist', name.replace(/\W/g, '-'));
  const plugins = [plugin()];
  await build({ root, plugins, configFile: false, logLevel: 'error', build: { outDir } });
  let gzip = 0;
  for (const file of (await readdir(outDir)).filter((one) => /^(sw|workbox-.*)\.js$/.test(one))) {
    gzip += gzipSync(await readFile(path.join(outDir, file)), { level: 9 }).length;
  }
  const chunks = (await readdir(path.join(outDir, 'assets'))).filter((one) => /^part/.test(one));
  const script = chunks.map((one) => `/assets/${one}`);
  return { outDir, gzip, urls: { script, page: ['/index.html'], route: routedUrls(ENTRIES) } };
}

const routedUrls = (length) => Array.from({ length }, (_, at) => `/data/${at}`);

/** Sets each app's `times`, by kind of request. Returns the version of the browser. */
async function measure(apps, visited, turns, onProgress) {
  const all = new Set([...apps, ...visited]);
  // Puppeteer does not attach to service workers. Playwright does, which slows their start.
  const { default: puppeteer } = await import('puppeteer-core');
  const browser = await puppeteer.launch({ ...chromiumCommand(), networkEnabled: false });
  try {
    for (const app of all) {
      onProgress(`installing ${app.name}, ${app.size} files`);
      await open(browser, app);
    }
    const session = await apps[0].page.createCDPSession();
    await session.send('ServiceWorker.enable');
    const cells = apps.flatMap((app) => app.asked.map((what) => [app, what]));
    for (let turn = 0; turn < turns; turn += 1) {
      onProgress(`turn ${turn + 1} of ${turns}`);
      for (const [app, what] of turn % 2 === 0 ? cells : cells.toReversed()) {
        await session.send('ServiceWorker.stopAllWorkers');
        await takeTurn(app, what, turn);
      }
    }
    const stop = () => session.send('ServiceWorker.stopAllWorkers').then(() => pause(QUIET_MS));
    await stop();
    for (const app of visited) Object.assign(app, { visits: [], stoppedAt: performance.now() });
    for (let turn = 0; turn < turns * VISITS_A_TURN; turn += 1) {
      onProgress(`visit ${turn + 1} of ${turns * VISITS_A_TURN}`);
      // Each group is reversed separately. If the whole list were reversed, its last app would run
      // twice in a row, and would have to wait for its databases to close.
      for (const count of [ENTRIES, MANY_ENTRIES]) {
        const alike = visited.filter(({ entries }) => entries === count);
        for (const app of turn % 2 === 0 ? alike : alike.toReversed()) await visit(app, stop);
      }
    }
    return (await browser.version()).split('/')[1];
  } finally {
    await browser.close();
    for (const { server } of all) await server?.close();
  }
}

/** Serves an app, opens its page under its worker, and fills the cache for the timed requests. */
async function open(browser, app) {
  app.times = Object.fromEntries(app.asked.map((what) => [what, { cold: [], warm: [] }]));
  app.server = await serve(app.outDir, (pathname) => {
    app.reached?.add(pathname);
    const body = /^\/(data|api)\//.test(pathname) ? BODY : undefined;
    // Without `s-maxage`, our routes store a response only after `setUser`.
    const control = pathname.startsWith('/data/') ? 's-maxage=600, no-cache' : 'no-cache';
    return { body, headers: { 'cache-control': control } };
  });
  app.page = await browser.newPage();
  await app.page.goto(`${app.server.url}/index.html`);
  await app.page.evaluate(async () => void (await navigator.serviceWorker.ready));
  await app.page.reload();
  const urls = app.asked.includes('route') ? routedUrls(app.entries) : [];
  const fetchAll = (some) => Promise.all(some.map(async (url) => (await fetch(url)).arrayBuffer()));
  while (urls.length > 0) await app.page.evaluate(fetchAll, urls.splice(0, ENTRIES));
  await pause(10 * QUIET_MS);
  app.reached = new Set();
}

async function takeTurn({ name, page, reached, times, urls }, what, turn) {
  const all = urls[what];
  const urlAt = (_, at) => all[(turn * (WARM_HITS + 1) + at) % all.length];
  const [first, ...rest] = Array.from({ length: WARM_HITS + 1 }, urlAt);
  await pause(QUIET_MS);
  times[what].cold.push(await page.evaluate(timeHits, what, [first]));
  await pause(QUIET_MS);
  times[what].warm.push(await page.evaluate(timeHits, what, rest));
  const missed = all.find((url) => reached.has(url));
  if (missed !== undefined) throw new Error(`${name} has asked the server for ${missed}`);
}

/** Times a visit, and then a call without a route. `stop` ends all workers. */
async function visit(app, stop) {
  const { name, page, reached, server, entries } = app;
  await page.bringToFront();
  await pause(Math.max(QUIET_MS, app.stoppedAt + CLOSED_MS - performance.now()));
  await page.goto(`${server.url}/visit.html`);
  const [hit, whole] = await page.evaluate('visit');
  if (reached.has('/data/1')) throw new Error(`${name} has asked the server in a visit`);
  await pause(QUIET_MS);
  await stop();
  const unrouted = entries === ENTRIES && (await page.evaluate(timeHits, 'call', ['/api/a']));
  await (unrouted && stop());
  app.visits.push({ hit, whole, unrouted });
  app.stoppedAt = performance.now();
}

/** Runs in the page. Requests `urls` one by one, and returns the mean milliseconds per request. */
async function timeHits(what, urls) {
  const began = performance.now();
  for (const url of urls) {
    // A page imports each URL only once, so add a unique fragment.
    await (what === 'script' ? import(`${url}#${began}`) : (await fetch(url)).arrayBuffer());
  }
  return (performance.now() - began) / urls.length;
}

/** Returns the worker of each row with its peer. */
const pairsOf = (apps) =>
  apps
    .filter(({ peer }) => peer !== undefined)
    .map((ours) => {
      const alike = apps.filter(
        ({ size, entries }) => size === ours.size && entries === ours.entries,
      );
      return [ours, alike.find(({ name }) => name === ours.peer)];
    });

function printFigures(apps) {
  const rows = pairsOf(apps).flatMap((pair) => {
    const [{ name, size, asked }] = pair;
    const both = (of) => `${figure(of(pair[0]))} (${figure(of(pair[1]))})`;
    return asked.map((what, at) => [
      `${name}, ${HITS[what]}${size === SIZE ? '' : `, ${size} files`}`,
      at === 0 ? both(({ gzip }) => gzip / 1000) : '',
      ...['cold', 'warm'].map((how) => both(({ times }) => median(times[what][how]))),
    ]);
  });
  return printTable(['Worker, hit', 'kB after gzip', 'cold, ms', 'warm, ms'], rows);
}

function printVisits(apps) {
  const rows = pairsOf(apps).map((pair) => {
    const [{ name, entries }] = pair;
    const both = (what) => {
      const [ours, peer] = pair.map(({ visits }) => figure(median(visits.map((one) => one[what]))));
      return `${ours} (${peer})`;
    };
    const unrouted = entries === ENTRIES ? both('unrouted') : '';
    return [`${name}, ${entries}`, both('hit'), both('whole'), unrouted];
  });
  const heads = ["a visit's first hit, ms", 'with its navigation, ms', 'call without a route, ms'];
  return printTable(['Worker, stored responses', ...heads], rows);
}
