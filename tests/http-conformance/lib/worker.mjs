/** Runs the suite in a Chromium page whose requests go through a Tidecache service worker. */
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { startChromium } from '../../lib/browsers/browsers.mjs';
import { packageFile } from '../../lib/package.mjs';
import { advanceClock, runPaced, startClock } from './clock.mjs';
import { inTarget, startOrigin } from './origin.mjs';
import { keep } from './run.mjs';
import { score } from './suite.mjs';

const SUITE = path.dirname(fileURLToPath(import.meta.resolve('http-cache-tests/package.json')));

const PAGE = `<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />`;

/**
 * The source of the service worker. It bypasses the browser's HTTP cache, or the suite would test
 * both caches together. Timers of a second or more follow the fake clock, because on a busy machine
 * a hundred cache writes take longer than a request would wait for one of them.
 */
const WORKER = `import { createCache, HttpSemantics } from './tidecache/http.js';
let now = Date.now();
performance.now = () => now;
const timers = new Set();
const { setTimeout: setReal, clearTimeout: clearReal } = self;
self.setTimeout = (work, ms) => {
  if (!(ms >= 1000)) return setReal(work, ms);
  const timer = { work, at: now + ms };
  timers.add(timer);
  return timer;
};
self.clearTimeout = (timer) => timers.delete(timer) || clearReal(timer);
const cache = createCache({
  clock: { now: () => now },
  // Without a user, a worker stores only what a CDN would.
  partition: () => 'me',
  fetch: (request) => {
    const cache = request.cache === 'default' ? 'no-store' : request.cache;
    return fetch(request, { cache });
  },
});
const handler = cache.handler({ routes: [], fallback: new HttpSemantics() });
addEventListener('message', async ({ data, ports: [port] }) => {
  await cache.settled();
  now = data;
  for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.work();
  port.postMessage('set');
});
addEventListener('install', () => skipWaiting());
addEventListener('activate', (event) => event.waitUntil(clients.claim()));
addEventListener('fetch', (event) => {
  const { pathname } = new URL(event.request.url);
  if (!/^\\/(test|config|state)\\//.test(pathname)) return;
  event.respondWith(handler(event.request, event));
});
`;

/** Runs the suite against the service worker, and resolves with its score. */
export async function runWorker() {
  const site = await makeSite(inTarget('site'));
  const clock = startClock(inTarget('worker.clock'));
  const origin = await startOrigin(clock, site);
  const browser = await startChromium();
  try {
    const page = await browser.newPage();
    await page.goto(`${origin.url}/page.html`);
    await page.evaluate(takeControl);
    await page.exposeFunction('advanceClock', (ms) => advanceClock(clock.SUITE_CLOCK, ms));
    const results = await page.evaluate(`(${runInPage})(${runPaced})`);
    return await keep('worker', score('private', results), results);
  } finally {
    await browser.close();
    await origin.stop();
  }
}

/** Creates the folder to serve, with the suite, the package and the worker. */
async function makeSite(folder) {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  for (const part of ['client', 'lib', 'tests']) {
    await cp(path.join(SUITE, part), path.join(folder, part), { recursive: true });
  }
  await cp(packageFile('http.js'), path.join(folder, 'tidecache/http.js'));
  await writeFile(path.join(folder, 'page.html'), PAGE);
  await writeFile(path.join(folder, 'worker.js'), WORKER);
  return folder;
}

/** Runs in the page. Registers the service worker, and waits until it controls the page. */
async function takeControl() {
  const controlled = new Promise((resolve) => {
    navigator.serviceWorker.addEventListener('controllerchange', resolve, { once: true });
  });
  await navigator.serviceWorker.register('/worker.js', { type: 'module' });
  if (navigator.serviceWorker.controller === null) await controlled;
}

/** Runs the whole suite in the page. `run` is `runPaced` from clock.mjs. */
async function runInPage(run) {
  const runner = await import('/client/runner.mjs');
  const { testResults: results } = await import('/client/test.mjs');
  const { default: suite } = await import('/tests/index.mjs');
  const pass = async (ms) => {
    const { port1, port2 } = new MessageChannel();
    navigator.serviceWorker.controller.postMessage(await globalThis.advanceClock(ms), [port2]);
    await new Promise((resolve) => (port1.onmessage = resolve));
  };
  await pass(0);
  return run({ runner, results }, suite, { fetch, isPrivate: true, base: location.origin, pass });
}
