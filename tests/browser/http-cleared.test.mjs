/**
 * `tidecache/http` under outside changes: the browser closes databases, caches are deleted
 * manually, and another user signs in with a cookie.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';

const site = await startHttpSite('http-cleared');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});

/** Runs `work` with a page in a new profile. The page has a cache, which `get` fetches through. */
async function visit(work) {
  Object.assign(site, { isDown: false, answer: undefined });
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    await page.addInitScript(() => {
      globalThis.databases = [];
      const { open } = IDBFactory.prototype;
      IDBFactory.prototype.open = function (...all) {
        const request = open.apply(this, all);
        request.addEventListener('success', () => globalThis.databases.push(request.result));
        return request;
      };
    });
    await page.goto(site.url);
    await page.evaluate(() => globalThis.started);
    await page.evaluate(() => {
      globalThis.errors = [];
      const on = ({ type, reason }) => type === 'error' && globalThis.errors.push(reason);
      const cache = globalThis.http.createCache({ name: 'page', on });
      // `/direct` bypasses the site's service worker.
      const fetched = cache.fetch((request) => fetch(`/direct?${new URL(request.url).pathname}`));
      globalThis.get = async (path) => {
        const response = await fetched(new URL(path, location.href));
        const said = [await response.text(), response.headers.get('cache-status')];
        await cache.settled();
        return [...said, cache.stats().entries].join(' ');
      };
    });
    await work(page);
  } finally {
    await context.close();
  }
}

const get = (page, path) => page.evaluate((path) => globalThis.get(path), path);

/** Handles `/direct`, which bypasses the worker, with a response that always needs revalidation. */
const validated = (request, response, pathname) => {
  if (pathname !== '/direct') return false;
  const headers = { 'cache-control': 'no-cache', etag: '"1"' };
  const isKnown = request.headers['if-none-match'] === '"1"';
  response.writeHead(isKnown ? 304 : 200, headers).end(isKnown ? undefined : 'body');
  return true;
};

test('a database that the browser has closed is opened again', () =>
  visit(async (page) => {
    site.answer = validated;
    assert.match(await get(page, '/a'), /^body .* 1$/);
    await page.evaluate(() => globalThis.databases.forEach((database) => database.close()));
    assert.match(await get(page, '/a'), /^body .* 1$/);
    assert.match(await get(page, '/b'), /^body .* 2$/);
    assert.deepEqual(await page.evaluate(() => globalThis.errors), []);
    // Both responses were persisted, so a new cache finds them.
    const found = await page.evaluate(async () => {
      const { CacheOnly, createCache } = globalThis.http;
      const fetched = createCache({ name: 'page' }).fetch(fetch, new CacheOnly());
      const all = ['/a', '/b'].map((path) => fetched(new URL(path, location.href)));
      return (await Promise.all(all)).map(({ status }) => status);
    });
    assert.deepEqual(found, [200, 200]);
  }));

test('a deleted database is recreated', () =>
  visit(async (page) => {
    site.answer = validated;
    await get(page, '/a');
    await page.evaluate(async () => {
      for (const { name } of await indexedDB.databases()) {
        await new Promise((resolve) => {
          indexedDB.deleteDatabase(name).onsuccess = resolve;
        });
      }
    });
    assert.match(await get(page, '/a'), /^body .* 1$/);
    assert.match(await get(page, '/b'), /^body .* 2$/);
    assert.deepEqual(await page.evaluate(() => globalThis.errors), []);
  }));

test('caches that are deleted by hand serve nothing from then on, and fill again', () =>
  visit(async (page) => {
    let user = 'ada';
    const asked = [];
    site.answer = (_, response, pathname) => {
      if (!pathname.startsWith('/first/')) return false;
      asked.push(pathname);
      response.writeHead(200, { 'cache-control': 's-maxage=600' }).end(`mail of ${user}`);
      return true;
    };
    const read = (path) => page.evaluate(async (path) => (await fetch(path)).text(), path);
    for (const path of ['/first/me', '/first/you']) {
      assert.equal(await read(path), 'mail of ada');
      await page.evaluate(() => globalThis.ask('stats'));
    }
    await page.evaluate(async () => {
      await Promise.all((await caches.keys()).map((name) => caches.delete(name)));
    });
    user = 'bob';
    assert.equal(await read('/first/me'), 'mail of bob');
    const { stats } = await page.evaluate(() => globalThis.ask('stats'));
    assert.equal(stats.entries, 4, 'beside the three of precache nothing old is left');
    assert.equal(await read('/first/me'), 'mail of bob');
    assert.equal(await read('/first/you'), 'mail of bob');
    assert.deepEqual(asked, ['/first/me', '/first/you', '/first/me', '/first/you']);
  }));

test('a worker serves a stored response with Vary: Cookie only when offline', () =>
  visit(async (page) => {
    site.answer = (request, response, pathname) => {
      if (pathname !== '/data/me') return false;
      const headers = { 'cache-control': 'max-age=600', vary: 'Accept, Cookie' };
      response.writeHead(200, headers).end(/user=(\w+)/.exec(request.headers.cookie)[1]);
      return true;
    };
    await page.evaluate(async () => {
      await (await import('/node_modules/tidecache/register.js')).setUser('one id for both');
    });
    const readAs = (user) =>
      page.evaluate(async (user) => {
        document.cookie = `user=${user}; path=/`;
        return (await fetch('/data/me')).text();
      }, user);
    for (const user of ['ada', 'bob']) {
      assert.equal(await readAs(user), user);
      await page.evaluate(() => globalThis.ask('stats'));
    }
    site.isDown = true;
    assert.equal(await readAs('bob'), 'bob', 'without a network it stands in');
  }));
