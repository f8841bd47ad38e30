/** The clients that run in browsers. `table.test.mjs` describes the interface of a client. */
import { startChromium, startFirefox } from '../../lib/browsers/browsers.mjs';
import { bundle } from './bundle.mjs';
import { answerOf } from './requests.mjs';
import { folderOf, SCENARIOS } from './scenarios.mjs';

const PAGE = `<!doctype html>
<meta charset="utf-8" />
<link rel="icon" href="data:," />
<script>${answerOf}</script>`;

const ROUTES = Object.entries(SCENARIOS).map(([name, { options }]) => [folderOf(name), options]);

const WORKER = `import { createCache, HttpSemantics, route } from 'tidecache/http';
const cache = createCache();
cache.listen({
  routes: ${JSON.stringify(ROUTES)}.map(([folder, options]) =>
    route(({ url }) => url.pathname.startsWith(folder), new HttpSemantics(options ?? {}))),
});
addEventListener('activate', (event) => event.waitUntil(clients.claim()));
addEventListener('message', (event) => {
  event.waitUntil(cache.settled().then(() => event.ports[0].postMessage('settled')));
});`;

/** Before any call of `setUser`, routes would store only what the servers mark as public. */
const AS_GUEST = `import { setUser } from 'tidecache/register';
globalThis.named = setUser(null);`;

/** The HTTP cache of Chromium, without a worker. */
export async function chromiumCache(t, { relay }) {
  const page = await openPage(t, await startChromium(), relay);
  return () => ({ ask: (url, init) => askIn(page, url, init) });
}

export const chromiumWorker = async (t, site) => withWorker(t, await startChromium(), site);

/** Disables Firefox's "race cache with network", which would download files if the disk is slow. */
export const firefoxWorker = async (t, site) =>
  withWorker(t, await startFirefox({ 'network.http.rcwn.enabled': false }), site);

async function withWorker(t, browser, { project, relay }) {
  const page = await openPage(t, browser, relay);
  relay.pages.set('/worker.js', await bundle(project, WORKER, 'browser'));
  await page.evaluate(installWorker);
  await page.evaluate(await bundle(project, AS_GUEST, 'browser'));
  await page.evaluate(() => globalThis.named);
  return () => ({
    async ask(url, init) {
      const answer = await askIn(page, url, init);
      await page.evaluate(workerSettled);
      return answer;
    },
  });
}

async function openPage(t, browser, relay) {
  t.after(() => browser.close());
  relay.pages.set('/page.html', PAGE);
  const page = await browser.newPage();
  await page.goto(`${relay.url}/page.html`);
  return page;
}

function askIn(page, url, init = {}) {
  return page.evaluate((request) => globalThis.answerOf(fetch, ...request), [url, init]);
}

/** Runs in the page, and resolves once the worker controls it. */
async function installWorker() {
  const { serviceWorker } = navigator;
  const controlled = new Promise((resolve) => (serviceWorker.oncontrollerchange = resolve));
  await serviceWorker.register('/worker.js');
  await controlled;
}

/** Runs in the page, and resolves once the worker has finished its writes and refreshes. */
async function workerSettled() {
  const { port1, port2 } = new MessageChannel();
  navigator.serviceWorker.controller.postMessage('settle', [port2]);
  await new Promise((resolve) => (port1.onmessage = resolve));
}
