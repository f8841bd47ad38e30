/** Bursts and steady streams of responses through a `tidecache/http` worker in Chromium. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';
import { until } from '../lib/wait.mjs';

const site = await startHttpSite('http-bursts');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});

/**
 * Worker code that counts the transactions that append to the journal, and reports the count on
 * request. Maintenance appends nothing. It has its own timer, so it may run during any burst.
 */
site.before = `
const { add } = IDBObjectStore.prototype;
const writes = new Set();
IDBObjectStore.prototype.add = function (...words) {
  writes.add(this.transaction);
  return add.apply(this, words);
};
addEventListener('message', ({ data, ports: [port] }) => data === 'writes' && port.postMessage(writes.size));
`;

test('a burst of responses shares its journal transactions', async () => {
  const page = await browser.newPage();
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
  const burst = () =>
    page.evaluate(async () => {
      await globalThis.ask('stats');
      const before = await globalThis.ask('writes');
      const urls = Array.from({ length: 100 }, (_, at) => `/data/${at}`);
      const said = await Promise.all(
        urls.map(async (url) => (await fetch(url)).headers.get('cache-status')),
      );
      await globalThis.ask('stats');
      return { said, writes: (await globalThis.ask('writes')) - before };
    });
  const first = await burst();
  assert.ok(first.writes > 0 && first.writes <= 50, `${first.writes} transactions`);
  const second = await burst();
  assert.ok(second.said.every((one) => one.startsWith('tidecache;hit')));
  assert.equal(second.writes, 0);
});

test('the request after a reload gets the new response, from a worker and in a page', async () => {
  const page = await browser.newPage();
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
  const pairs = await page.evaluate(async () => {
    let count = 0;
    const headers = { 'cache-control': 'max-age=600' };
    const network = async () => new Response(`${++count}`, { headers });
    const found = [];
    for (const ask of [fetch, globalThis.http.createCache({ name: 'page' }).fetch(network)]) {
      const read = async (cache) => (await ask(`${location.origin}/price`, { cache })).text();
      for (const mode of ['default', 'reload', 'no-cache', 'reload']) {
        found.push([await read(mode), await read('default')]);
      }
    }
    return found;
  });
  assert.equal(new Set(pairs.map(([first]) => first)).size, 8, 'each refresh is another response');
  for (const [refreshed, next] of pairs) assert.equal(next, refreshed);
});

test('an idle cache compacts its journal, and the next start finds all responses', async () => {
  const page = await browser.newPage();
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
  const urls = Array.from({ length: 40 }, (_, at) => `${site.url}/burst/${at}`);
  const readAll = async ([strategy, urls]) => {
    const { http } = globalThis;
    const cache = http.createCache({ name: 'burst' });
    const fetched = cache.fetch(async ({ url }) => new Response(url), new http[strategy]());
    const texts = await Promise.all(urls.map(async (url) => (await fetched(url)).text()));
    await cache.settled();
    return texts;
  };
  const countJournal = async () => {
    const resultOf = (request) =>
      new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const database = await resultOf(indexedDB.open('tidecache/burst/default'));
    return resultOf(database.transaction('journal').objectStore('journal').count());
  };
  await page.evaluate(readAll, ['CacheFirst', urls]);
  await until('the journal is empty', async () => (await page.evaluate(countJournal)) === 0);
  assert.deepEqual(await page.evaluate(readAll, ['CacheOnly', urls]), urls);
});
