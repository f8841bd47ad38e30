/**
 * What a generated service worker does when it installs and activates, in a fake browser.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { Browser } from '../../lib/caches/fake-browser.mjs';
import { loadSource } from '../../lib/source.mjs';

const { serveFiles } = await loadSource('http/worker/built-worker.ts');

const ORIGIN = 'http://origin.test/';

globalThis.registration = { scope: ORIGIN };
globalThis.fetch = async ({ url }) => {
  const headers = { 'content-type': url.endsWith('.html') ? 'text/html' : 'text/javascript' };
  return new Response(url, { headers });
};

/** Installs a worker with these files in a new browser. Resolves with listeners and static routes. */
async function install(files) {
  new Browser().install();
  const { open } = caches;
  caches.open = async (name) => ({ ...(await open(name)), matchAll: async () => [] });
  const [listeners, rules] = [{}, []];
  globalThis.addEventListener = (type, listener) => (listeners[type] = listener);
  serveFiles(files, { except: [] });
  const addRoutes = (given) => rules.push(...given);
  await new Promise((waitUntil) => listeners.install({ waitUntil, addRoutes }));
  return { listeners, rules };
}

test('a precached page can be read from Cache Storage under its own URL', async () => {
  await install([{ url: 'offline.html', revision: '1' }]);
  const url = `${ORIGIN}offline.html`;
  const names = await caches.keys();
  const found = await Promise.all(names.map((cacheName) => caches.match(url, { cacheName })));
  assert.equal(await found.find(Boolean).text(), url);
});

test('static routes serve only the folders in which every file has a hash', async () => {
  const { rules } = await install([
    { url: 'hashed/a-12345678.js' },
    { url: 'mixed/b.js', revision: '1' },
    { url: 'mixed/c-12345678.js' },
  ]);
  const folders = new Set(rules.map(({ condition }) => condition.urlPattern.baseURL));
  assert.deepEqual([...folders], [`${ORIGIN}hashed/`]);
});

test("an activation deletes Workbox's precache of its scope, if it precaches files", async () => {
  globalThis.clients = { claim() {} };
  const old = ['workbox', 'my-id'].map((prefix) => `${prefix}-precache-v2-${ORIGIN}`);
  const kept = ['images', `workbox-runtime-${ORIGIN}`, `${old[0]}other/`];
  for (const files of [[{ url: 'a.js', revision: '1' }], []]) {
    const { listeners } = await install(files);
    for (const name of [...old, ...kept]) await caches.open(name);
    await new Promise((waitUntil) => listeners.activate({ waitUntil }));
    const left = (await caches.keys()).filter((name) => !name.startsWith('tidecache/'));
    assert.deepEqual(left, files.length > 0 ? kept : [...old, ...kept]);
  }
});
