/** A worker's routes give the next user of a browser nothing of the last one's. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { after, describe, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { findUpdate, firstVisit } from '../lib/browsers/static-host.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';
import { startOrigin } from '../lib/servers/origin.mjs';
import { deferred } from '../lib/tools.mjs';
import { until } from '../lib/wait.mjs';

const project = await makeProject('worker-users');
const { writeServiceWorker } = createRequire(`${project}/`)('tidecache/vite');
const browser = await startChromium();
after(() => browser.close());

const generated = path.join(project, 'generated');
const FILES = { 'index.html': '<!doctype html><html><head></head>home', 'file.json': 'file' };
await write(generated, FILES);
const routes = [{ match: '/api/*', strategy: 'NetworkFirst' }];
await writeServiceWorker(generated, { routes });
const later = path.join(project, 'later');
await write(later, { ...FILES, 'file.json': 'later' });
await writeServiceWorker(later, { routes });
// A browser can keep a worker for months, so it may have one that knows nothing of `setUser`.
const unaware = path.join(project, 'unaware');
await write(unaware, FILES);
await writeServiceWorker(unaware, { routes });
const WITHOUT_USERS = `{
  addEventListener('message', (event) => {
    if (event.data?.type === 'tidecache/forget') event.stopImmediatePropagation();
  });
  const match = caches.match.bind(caches);
  caches.match = async (url, how) => (how?.cacheName === 'tidecache/%user' ? undefined : match(url, how));
}`;
await write(unaware, { 'sw.js': WITHOUT_USERS + (await readFile(path.join(unaware, 'sw.js'))) });
/** That worker stores this response, although it is Ada's. */
const MISLABELLED = '/api/a?cache-control=s-maxage=60';
const custom = path.join(project, 'custom');
await write(custom, {
  ...FILES,
  'index.html': `<script>navigator.serviceWorker.register('/sw.js', { type: 'module' })</script>`,
  'sw.js': `import { createCache, NetworkFirst, route } from '/package/http.js';
    const cache = createCache({ name: 'app' });
    cache.precache([{ url: '/file.json', revision: '1' }]);
    cache.listen({ routes: [route('/api/*', new NetworkFirst())] });`,
});

const TYPES = { '.html': 'text/html', '.js': 'text/javascript' };

/** Visits a site whose API answers with `host.name`, and with the headers in the URL's query. */
async function visit(t, folder) {
  const host = { folder, name: 'Ada', status: 200, isDown: false };
  const origin = await startOrigin(t, async (request, response, { pathname, searchParams }) => {
    if (host.isDown) return request.socket.destroy();
    if (pathname.startsWith('/api/')) {
      const body = `${host.name} at ${request.url}`;
      host.isAsked = true;
      await host.gate;
      return response
        .writeHead(host.status, host.headers ?? Object.fromEntries(searchParams))
        .end(body);
    }
    const file = pathname.startsWith('/package/')
      ? path.join(project, 'node_modules/tidecache', path.basename(pathname))
      : path.join(host.folder, pathname === '/' ? 'index.html' : pathname);
    const body = await readFile(file).catch(() => undefined);
    const type = TYPES[path.extname(file)] ?? 'text/plain';
    return response.writeHead(body ? 200 : 404, { 'content-type': type }).end(body);
  });
  const tab = await firstVisit(t, browser, origin.url);
  await tab.evaluate(async () => {
    globalThis.setUser = (await import('/package/register.js')).setUser;
    const textOf = async (response) => (await response.text()).split(' ')[0];
    globalThis.get = (url, init) => fetch(url, init).then(textOf, () => 'failed');
  });
  const get = (url, init) => tab.evaluate((call) => get(...call), [url, init]);
  const offline = (url, init) => {
    host.isDown = true;
    return get(url, init).finally(() => (host.isDown = false));
  };
  const setUser = (id) => tab.evaluate((id) => setUser(id), id);
  return { host, tab, get, offline, setUser };
}

/** Deploys a folder, and resolves when its worker has taken over. */
async function update(host, tab, folder) {
  host.folder = folder;
  await findUpdate(tab);
  const ask = async () => {
    globalThis.next = (await navigator.serviceWorker.ready).waiting;
    globalThis.next?.postMessage({ type: 'SKIP_WAITING' });
    return globalThis.next !== null;
  };
  await until('the new version waits', () => tab.evaluate(ask));
  await until('it is active', () => tab.evaluate(() => globalThis.next.state === 'activated'));
}

/** Resolves with whether Cache Storage has a body with this text. */
const isStored = (tab, text) =>
  tab.evaluate(async (wanted) => {
    for (const name of await caches.keys()) {
      for (const one of await (await caches.open(name)).matchAll()) {
        if ((await one.text().catch(() => '')).includes(wanted)) return true;
      }
    }
    return false;
  }, text);

const MODIFIED = new Date(0).toUTCString();
const LATER = new Date(4e12).toUTCString();
/** The headers of a response, and whether it is stored before any `setUser`, and for a guest. */
const WITHOUT_USER = [
  [{}, false, false],
  [{ 'cache-control': 'no-cache', etag: '"1"' }, false, false],
  [{ 'cache-control': 'max-age=0' }, false, false],
  [{ expires: '-1' }, false, false],
  [{ expires: '0' }, false, false],
  [{ 'cache-control': 'private, no-cache', 'last-modified': MODIFIED }, false, false],
  [{ 'cache-control': 'private, no-cache, s-maxage=60' }, false, false],
  [{ 'cache-control': 'public, no-cache, max-age=60', vary: 'Accept, Cookie' }, false, false],
  [{ 'cache-control': 'public, no-cache' }, false, true],
  [{ 'cache-control': 'public, max-age=0', 'last-modified': MODIFIED }, false, true],
  [{ 'cache-control': 'public, max-age=0', expires: LATER }, false, true],
  [{ 'cache-control': 'public, no-cache', expires: LATER, date: LATER }, false, true],
  [{ 'cache-control': 'public, no-cache, max-age=60, s-maxage=0' }, false, true],
  [{ 'cache-control': 'no-cache, max-age=60' }, false, true],
  [{ 'cache-control': 'no-cache', expires: LATER }, false, true],
  [{ 'cache-control': 'no-cache', 'last-modified': MODIFIED }, false, true],
  [{ 'cache-control': 's-maxage=60, no-cache' }, true, true],
  [{ 'cache-control': 'Public, no-cache, Max-Age=60' }, true, true],
  [{ 'cache-control': 'public, no-cache', expires: LATER }, true, true],
];

for (const [kind, folder] of Object.entries({ generated, custom })) {
  describe(`a ${kind} worker`, () => {
    test('before setUser, a route stores what is for everybody; for a guest, what a CDN would', async (t) => {
      const { tab, get, offline, setUser } = await visit(t, folder);
      for (const isGuest of [false, true]) {
        if (isGuest) await setUser(null);
        for (const [headers, ...areKept] of WITHOUT_USER) {
          const url = `/api/a?${new URLSearchParams(headers)}`;
          const expected = areKept[Number(isGuest)] ? 'Ada' : 'failed';
          assert.equal(await get(url), 'Ada');
          assert.equal(await offline(url), expected, JSON.stringify([headers, { isGuest }]));
        }
        await get('/api/guest', { credentials: 'omit' });
        assert.equal(await offline('/api/guest', { credentials: 'omit' }), 'Ada');
        // The text is no picture, which a worker cannot tell.
        await tab.evaluate(() =>
          Object.assign(new Image(), { src: '/api/avatar' })
            .decode()
            .catch(() => undefined),
        );
        if (isGuest) await until('it is stored', () => isStored(tab, 'Ada at /api/avatar'));
        assert.equal(await offline('/api/avatar'), isGuest ? 'Ada' : 'failed');
      }
    });

    test('another id or null removes the responses, and no precached file', async (t) => {
      const { host, tab, get, offline, setUser } = await visit(t, folder);
      const url = '/api/orders?cache-control=private,max-age=600';
      for (const [id, name] of [
        ['a\nb', 'Ada'],
        [0, 'Bob'],
        [null, undefined],
      ]) {
        const last = host.name;
        await setUser(id);
        assert.equal(await offline(url), 'failed');
        await until('the bytes are gone', async () => !(await isStored(tab, `${last} at`)));
        assert.equal(await offline('/file.json'), 'file');
        if (id === null) break;
        host.name = name;
        assert.equal(await get(url), name);
        // The same id changes nothing.
        await setUser(id);
        assert.equal(await offline(url), name);
      }
    });

    test('a sign-out also removes what was stored under a token without a user', async (t) => {
      const { tab, get, offline, setUser } = await visit(t, folder);
      const init = { headers: { authorization: 'Bearer ada' } };
      await get('/api/a', init);
      assert.equal(await offline('/api/a', init), 'Ada');
      await setUser(null);
      await until('the bytes are gone', async () => !(await isStored(tab, 'Ada at')));
      assert.equal(await offline('/file.json'), 'file');
    });

    test("a late response to the last user's request is not stored for the next one", async (t) => {
      const { host, get, offline, setUser } = await visit(t, folder);
      const gate = deferred();
      await setUser('ada');
      host.gate = gate.promise;
      const late = get('/api/late');
      await until('the host has the request', () => host.isAsked);
      await setUser('bob');
      gate.resolve();
      assert.equal(await late, 'Ada');
      assert.equal(await offline('/api/late'), 'failed');
    });

    test('a 401, 403, 404 or 410 removes the stored response, and a 500 does not', async (t) => {
      const { host, get, offline, setUser } = await visit(t, folder);
      await setUser('ada');
      for (const status of [401, 403, 404, 410, 500]) {
        for (host.status of [200, status]) await get('/api/a');
        assert.equal(await offline('/api/a'), status === 500 ? 'Ada' : 'failed', `${status}`);
      }
    });
  });
}

test("before setUser, a generated worker's route stores an excluded file of its build", async (t) => {
  const folder = path.join(project, 'excluding');
  await write(folder, { ...FILES, 'api/tides today.json': 'tides' });
  await writeServiceWorker(folder, { routes, exclude: 'api/**' });
  const { host, get, offline } = await visit(t, folder);
  // Express sends this with a public file and with an invoice alike.
  host.headers = { 'cache-control': 'public, max-age=0' };
  const urls = ['/api/tides today.json', '/api/tides today.json?of=me', '/api/invoice.json'];
  const texts = [];
  for (const url of urls) texts.push(await get(url).then(() => offline(url)));
  assert.deepEqual(texts, ['Ada', 'failed', 'failed']);
});

test('setUser: calls take effect in their order, and a wrong id signs the user out', async (t) => {
  const { tab, get, offline, setUser } = await visit(t, generated);
  await tab.evaluate(() => Promise.all([setUser('ada'), setUser(null)]));
  await get('/api/a');
  assert.equal(await offline('/api/a'), 'failed');
  for (const wrong of [{ id: 7 }, undefined, NaN]) {
    await setUser('ada');
    await get('/api/a');
    assert.equal(await offline('/api/a'), 'Ada');
    await assert.rejects(setUser(wrong), /pass a string, a number, or null/);
    assert.equal(await offline('/api/a'), 'failed');
  }
});

describe('setUser while a worker without users is active and this one waits', () => {
  async function visitAsAda(t) {
    const site = await visit(t, unaware);
    const { host, tab, get, offline, setUser } = site;
    await setUser('ada');
    await get(MISLABELLED);
    assert.equal(await offline(MISLABELLED), 'Ada');
    host.folder = generated;
    await findUpdate(tab);
    const isWaiting = async () => (await navigator.serviceWorker.ready).waiting !== null;
    await until('the new version waits', () => tab.evaluate(isWaiting));
    return site;
  }

  test("a sign-out removes the user's responses", async (t) => {
    const { offline, setUser } = await visitAsAda(t);
    await setUser(null);
    await until('the response is gone', async () => (await offline(MISLABELLED)) === 'failed');
  });

  test('the update removes what was stored without the user', async (t) => {
    const { tab } = await visitAsAda(t);
    await tab.evaluate(async () => {
      (await navigator.serviceWorker.ready).waiting.postMessage({ type: 'SKIP_WAITING' });
    });
    await until('the bytes are gone', async () => !(await isStored(tab, 'Ada at')));
  });
});

describe("setUser(null) after a worker without users has stored a user's responses", () => {
  async function visitAsAda(t) {
    const site = await visit(t, unaware);
    await site.get(MISLABELLED);
    assert.equal(await site.offline(MISLABELLED), 'Ada');
    return site;
  }

  test('they are removed when this release installs', async (t) => {
    const { host, tab, offline, setUser } = await visitAsAda(t);
    await setUser(null);
    host.folder = generated;
    await findUpdate(tab);
    await until('the response is gone', async () => (await offline(MISLABELLED)) === 'failed');
  });

  test("they are removed after the update, and a guest's outlast the next one", async (t) => {
    const { host, tab, get, offline, setUser } = await visitAsAda(t);
    await update(host, tab, generated);
    await setUser(null);
    assert.equal(await offline(MISLABELLED), 'failed');
    await until('the bytes are gone', async () => !(await isStored(tab, 'Ada at')));
    const url = '/api/news?cache-control=public';
    host.name = 'guest';
    await get(url);
    await update(host, tab, later);
    await setUser(null);
    assert.equal(await offline(url), 'guest');
  });
});

test('setUser: on a full disk it resolves, and the last user is gone', async (t) => {
  const { tab, get, offline, setUser } = await visit(t, generated);
  await setUser('ada');
  await get('/api/a');
  await tab.evaluate(() => {
    Cache.prototype.put = () => Promise.reject(new DOMException('full', 'QuotaExceededError'));
  });
  await setUser('bob');
  assert.equal(await offline('/api/a'), 'failed');
});

test('setUser: on a server it does nothing', async () => {
  const { setUser } = createRequire(`${project}/`)('tidecache/register');
  assert.equal(await setUser('ada'), undefined);
});

test("purge in a page removes a generated worker's responses, with any user", async (t) => {
  const { tab, get, offline, setUser } = await visit(t, generated);
  const purge = (prefix) =>
    tab.evaluate(async (prefix) => {
      const { createCache } = await import('/package/http-lite.js');
      await createCache({ name: '-' }).purge({ prefix });
    }, prefix);
  for (const user of [null, 'ada']) {
    await setUser(user);
    const urls = ['orders', 'teas'].map((name) => `/api/${name}?cache-control=public,no-cache`);
    for (const url of urls) {
      await get(url);
      assert.equal(await offline(url), 'Ada');
    }
    await purge('/api/orders');
    assert.deepEqual([await offline(urls[0]), await offline(urls[1])], ['failed', 'Ada']);
  }
});
