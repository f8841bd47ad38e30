/**
 * The response cache where the script has no HTTP URL or `origin`: a Chrome extension, a worker of
 * a Blob, an `about:` frame, a page with a variable of that name.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { startFullChromium } from '../lib/browsers/browsers.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';

const project = await makeProject('schemes');
const contents = `import { CacheFirst, createCache } from 'tidecache/http/lite';
const STEPS = {
  read: async (cache, url) => (await cache.fetch(fetch, new CacheFirst())(url)).text(),
  precache: async (cache, url) => (await cache.precache([{ url, revision: '1' }])).updated,
  purge: (cache, url) => cache.purge({ url }),
};
// Each step has a new cache, which finds only what was really stored.
self.run = async ([url, ...steps]) => {
  const results = [];
  for (const step of steps) {
    const cache = createCache();
    results.push(await STEPS[step](cache, url).catch(String));
    await cache.settled();
    await cache.close();
  }
  return results;
};
self.onmessage = ({ data }) => run(data).then(postMessage);
self.chrome?.runtime?.onMessage.addListener((data, _, reply) => Boolean(run(data).then(reply)));`;
const built = await build({ stdin: { contents, resolveDir: project }, bundle: true, write: false });
const script = built.outputFiles[0].text;

const browser = await startFullChromium({ enableExtensions: true, pipe: true });
after(() => browser.close());

/** Resolves with a URL whose response is the number of its request. */
async function startCounter(t) {
  let count = 0;
  const origin = await startOrigin(t, (_, response, { pathname }) => {
    reply(
      response,
      { 'content-type': 'text/plain' },
      pathname === '/n.txt' ? `${++count}` : 'home',
    );
  });
  return `${origin.url}/n.txt`;
}

test('an extension stores, shares, precaches and purges responses', async (t) => {
  const folder = path.join(project, 'extension');
  await write(folder, {
    'manifest.json': JSON.stringify({
      manifest_version: 3,
      name: 'counter',
      version: '1',
      background: { service_worker: 'script.js' },
      host_permissions: ['http://127.0.0.1/*'],
    }),
    'popup.html': '<script src="script.js"></script>',
    'script.js': script,
  });
  const url = await startCounter(t);
  const popup = await browser.newPage();
  const { id } = await browser.installExtension(folder);
  await popup.goto(`chrome-extension://${id}/popup.html`);
  await popup.evaluate(async () => void (await navigator.serviceWorker.ready));
  const inWorker = (...steps) =>
    popup.evaluate((data) => self.chrome.runtime.sendMessage(data), [url, ...steps]);
  assert.deepEqual(await inWorker('read', 'read'), ['1', '1']);
  assert.deepEqual(await popup.evaluate((url) => self.run([url, 'read', 'purge']), url), ['1', 1]);
  assert.deepEqual(await inWorker('precache', 'precache', 'purge', 'read'), [1, 0, 1, '3']);
  assert.deepEqual(await popup.evaluate(storedOrigins), ['https://tidecache.invalid']);
});

test('a worker that was started from a Blob shares its responses with the page', async (t) => {
  const url = await startCounter(t);
  const tab = await browser.newPage();
  await tab.goto(new URL('/', url).href);
  const readInWorker = (script, url) => {
    const worker = new Worker(URL.createObjectURL(new Blob([script], { type: 'text/javascript' })));
    worker.postMessage([url, 'read', 'read']);
    return new Promise((resolve) => (worker.onmessage = ({ data }) => resolve(data)));
  };
  assert.deepEqual(await tab.evaluate(readInWorker, script, url), ['1', '1']);
  await tab.evaluate(script);
  assert.deepEqual(await tab.evaluate((url) => self.run([url, 'read']), url), ['1']);
});

/** Resolves with the origins of the keys in Cache Storage. */
async function storedOrigins() {
  const all = await Promise.all((await caches.keys()).map((name) => caches.open(name)));
  const keys = (await Promise.all(all.map((cache) => cache.keys()))).flat();
  return [...new Set(keys.map(({ url }) => new URL(url).origin))];
}

for (const value of ['{ lat: 53, lng: 8 }', "'Hamburg'"]) {
  test(`a page with \`var origin = ${value}\` stores responses as any other`, async (t) => {
    const url = await startCounter(t);
    const tab = await browser.newPage();
    await tab.goto(new URL('/', url).href);
    await tab.addScriptTag({ content: `var origin = ${value};` });
    await tab.evaluate(script);
    assert.deepEqual(await tab.evaluate((url) => self.run([url, 'read', 'read']), url), ['1', '1']);
    assert.deepEqual(await tab.evaluate(storedOrigins), [new URL(url).origin]);
  });
}

for (const source of [{ src: 'about:blank' }, { srcdoc: 'frame' }]) {
  test(`a frame with ${JSON.stringify(source)} shares its responses with the page`, async (t) => {
    const url = await startCounter(t);
    const tab = await browser.newPage();
    await tab.goto(new URL('/', url).href);
    const readInFrame = async (source, script, url) => {
      const frame = Object.assign(document.createElement('iframe'), source);
      const loaded = new Promise((resolve) => (frame.onload = resolve));
      document.body.append(frame);
      await loaded;
      frame.contentWindow.eval(script);
      return [...(await frame.contentWindow.run([url, 'read', 'read']))];
    };
    assert.deepEqual(await tab.evaluate(readInFrame, source, script, url), ['1', '1']);
    await tab.evaluate(script);
    assert.deepEqual(await tab.evaluate((url) => self.run([url, 'read']), url), ['1']);
    assert.deepEqual(await tab.evaluate(storedOrigins), [new URL(url).origin]);
  });
}
