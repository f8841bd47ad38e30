/** `tidecache/http` in Firefox: the same worker as in Chromium. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startFirefox } from '../lib/browsers/browsers.mjs';
import { checkAnswers } from '../lib/browsers/generated-worker.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { makeProject } from '../lib/projects/project.mjs';

const site = await startHttpSite('http-firefox');
const browser = await startFirefox();
after(async () => {
  await browser.close();
  await site.close();
});

const version = (await browser.version()).split('/').at(-1);
const page = await browser.newPage();
await page.goto(site.url);
await page.evaluate(() => globalThis.started);

const get = (url, init = {}) =>
  page.evaluate(
    async (url, init) => {
      const response = await fetch(url, init);
      const { status, headers } = response;
      return { status, body: await response.text(), said: headers.get('cache-status') };
    },
    url,
    init,
  );

test('Firefox: a response is stored, and a range is served from it', async () => {
  const first = await get('/first/a');
  assert.equal(first.said, 'tidecache;fwd=uri-miss;fwd-status=200;stored;detail=CacheFirst');
  await page.evaluate(() => globalThis.ask('stats'));
  const again = await get('/first/a');
  assert.deepEqual([again.body, again.said], [first.body, 'tidecache;hit;detail=CacheFirst']);
  const part = await get('/first/a', { headers: { range: 'bytes=1-5' } });
  assert.deepEqual([part.status, part.body], [206, 'first']);
});

test('Firefox: a cached fetch keeps the options referrer and referrerPolicy', async () => {
  const sent = await page.evaluate(async () => {
    const cache = globalThis.http.createCache({ storage: 'memory' });
    const cachedFetch = cache.fetch(async (input, init) => {
      const { referrer, referrerPolicy } = new Request(input, init);
      return Response.json({ referrer, referrerPolicy });
    });
    const send = async (more) => {
      const init = { referrer: '', referrerPolicy: 'no-referrer', ...more };
      return (await cachedFetch('/a', init)).json();
    };
    return [await send({}), await send({ method: 'POST', body: 'a' })];
  });
  assert.deepEqual(sent, Array(2).fill({ referrer: '', referrerPolicy: 'no-referrer' }));
});

test('Firefox: a cached fetch uploads a form with the boundary of its Content-Type', async () => {
  const sent = await page.evaluate(async () => {
    const cache = globalThis.http.createCache({ storage: 'memory' });
    const cachedFetch = cache.fetch(async (input, init) => {
      const form = await new Request(input, init).formData();
      return Response.json([...form]);
    });
    const body = new FormData();
    body.set('name', 'Ada');
    return (await cachedFetch('/a', { method: 'POST', body })).json();
  });
  assert.deepEqual(sent, [['name', 'Ada']]);
});

const row = matrix('http-firefox');
const name = 'Firefox: without a network the page loads again';
row({ runtime: 'Firefox', version, by: 'a service worker, offline', name }, async () => {
  const seen = await get('/data/a');
  await page.evaluate(() => globalThis.ask('stats'));
  site.isDown = true;
  await page.reload();
  await page.evaluate(() => globalThis.started);
  assert.equal(await page.$eval('#version', (element) => element.textContent), '1');
  assert.equal((await get('/data/a')).body, seen.body);
});

test('Firefox: a generated worker answers its files and routes while the host is down', async (t) => {
  await checkAnswers(t, page, await makeProject('generated-firefox'), '/');
});

test('Firefox: a body that is cut because the worker stops fails visibly', async (t) => {
  const impatient = await startFirefox({
    'dom.serviceWorkers.idle_timeout': 1_000,
    'dom.serviceWorkers.idle_extended_timeout': 1_000,
  });
  t.after(() => impatient.close());
  site.isDown = false;
  site.answer = (request, response, pathname) => {
    if (pathname !== '/first/long') return false;
    response.writeHead(200, { 'cache-control': 'public, max-age=600', 'content-length': 1e9 });
    // The body never ends, so only the end of the worker can settle its reader.
    const timer = setInterval(() => response.write(Buffer.alloc(1_000)), 100);
    response.on('close', () => clearInterval(timer));
    return true;
  };
  const tab = await impatient.newPage();
  await tab.goto(site.url);
  await tab.evaluate(() => globalThis.started);
  const outcome = await tab.evaluate(async () => {
    const response = await fetch('/first/long');
    return response.blob().then(
      ({ size }) => `${size} bytes`,
      () => 'failed',
    );
  });
  assert.equal(outcome, 'failed');
});
