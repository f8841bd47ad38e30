/** The forms and downloads that `listen` leaves to Firefox and WebKit. tests/webkit runs these. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { load } from '../../lib/package.mjs';
import { listenerOf } from '../lib/listener.mjs';

const { CacheFirst, CacheOnly, createCache, NetworkOnly, route } = await load('tidecache/http');

const SITE = 'https://a.example';
const AGENTS = {
  Chromium: 'AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36',
  Firefox: 'Gecko/20100101 Firefox/140.0',
  WebKit: 'AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.0 Safari/605.1.15',
};
const offlinePage = '/offline.html';

globalThis.location = new URL(`${SITE}/sw.js`);
globalThis.fetch = async () => new Response('host');

function useBrowser(name, onLine = true) {
  const value = { userAgent: AGENTS[name], onLine };
  Object.defineProperty(globalThis, 'navigator', { value, configurable: true });
}

const navigation = (path, init) =>
  Object.defineProperty(new Request(SITE + path, init), 'mode', { value: 'navigate' });

async function workerWith(options, cacheOptions) {
  const cache = createCache(cacheOptions);
  await cache.precache([{ url: offlinePage, revision: '1' }]);
  return listenerOf(cache, options);
}

/** Returns whose forms a worker answers. */
function formsOf(send, headers) {
  const referrers = { own: `${SITE}/cart`, foreign: `${SITE}.test/`, unknown: '' };
  return Object.keys(referrers).filter((name) =>
    send(navigation('/order', { method: 'POST', referrer: referrers[name], headers })),
  );
}

const ALL_FORMS = ['own', 'foreign', 'unknown'];
const posts = (strategy) => ({ routes: [route('/order', strategy, 'POST')] });

test('listen: a form without Origin is passed on only while the browser is offline', async () => {
  const fallback = new CacheFirst({ fetchOptions: { cache: 'no-cache' } });
  for (const options of [
    { offlinePage },
    { fallback },
    { fallback: fetch },
    posts(new NetworkOnly()),
  ]) {
    const send = await workerWith(options);
    useBrowser('Firefox');
    assert.deepEqual(formsOf(send), []);
    useBrowser('Firefox', false);
    assert.deepEqual(formsOf(send), ALL_FORMS);
    useBrowser('Chromium');
    assert.deepEqual(formsOf(send, { origin: 'null' }), ALL_FORMS);
  }
});

test("listen: options that act on forms get the site's own, and functions get all", async () => {
  useBrowser('WebKit');
  for (const options of [
    posts(new NetworkOnly({ plugins: [{ fetchDidFail() {} }] })),
    posts(new NetworkOnly({ fetchOptions: { headers: { 'x-app': '1' } } })),
    posts(new NetworkOnly({ networkTimeoutSeconds: 9 })),
    { ...posts(new NetworkOnly()), networkTimeoutSeconds: 9 },
    posts(new CacheOnly()),
  ]) {
    assert.deepEqual(formsOf(await workerWith(options)), ['own']);
  }
  const answer = async () => new Response();
  assert.deepEqual(formsOf(await workerWith({ offlinePage }, { fetch: answer })), ['own']);
  for (const options of [posts(answer), { fallback: answer }]) {
    assert.deepEqual(formsOf(await workerWith(options)), ALL_FORMS);
  }
});

test('listen: Firefox and WebKit load files themselves while they are online', async () => {
  const pages = ['/a', '/v1.2/a', '/a.html', '/A.HTM', '/a.php?b.zip', '/a.aspx'];
  const all = [...pages, '/a.zip', '/a.tar.gz?b', '/a.html.zip'];
  const answered = (send) => all.filter((path) => send(navigation(path)));
  for (const options of [{ offlinePage }, { appShell: offlinePage }]) {
    const send = await workerWith(options);
    const withOwnFetch = await workerWith(options, { fetch: async () => new Response() });
    for (const name of Object.keys(AGENTS)) {
      useBrowser(name);
      assert.deepEqual(answered(send), name === 'Chromium' ? all : pages, name);
      assert.deepEqual(answered(withOwnFetch), all, name);
      useBrowser(name, false);
      assert.deepEqual(answered(send), all, name);
    }
  }
});
