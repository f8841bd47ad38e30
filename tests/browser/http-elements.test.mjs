/** Requests from HTML elements through `tidecache/http` in Chromium: images, videos and forms. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startHttpSite } from '../lib/browsers/http-site.mjs';

const site = await startHttpSite('http-elements');
const browser = await startChromium();
after(async () => {
  await browser.close();
  await site.close();
});

/**
 * Runs `work` with a page whose worker is active. `answer` gives the origin's response for some
 * paths.
 */
async function visit(answer, work) {
  site.answer = (request, response, pathname) => {
    const made = answer(request, pathname);
    if (made === undefined) return false;
    const { status = 200, headers, body } = made;
    response.writeHead(status, headers);
    response.end(body);
    return true;
  };
  const page = await (await browser.newContext()).newPage();
  await page.goto(site.url);
  await page.evaluate(() => globalThis.started);
  await work(page);
  await page.context().close();
}

/** Resolves when the worker has finished its pending writes. */
const settled = (page) => page.evaluate(() => globalThis.ask('stats'));

test('an image is revalidated with its ETag, and not downloaded again', async () => {
  const tags = [];
  const answer = ({ headers }, pathname) => {
    if (pathname !== '/image') return undefined;
    tags.push(headers['if-none-match']);
    const held = {
      'cache-control': 's-maxage=600, no-cache',
      etag: '"i"',
      'content-type': 'image/svg+xml',
    };
    const body = '<svg xmlns="http://www.w3.org/2000/svg" width="1" height="1"/>';
    return headers['if-none-match'] === '"i"'
      ? { status: 304, headers: held }
      : { headers: held, body };
  };
  await visit(answer, async (page) => {
    for (let visits = 0; visits < 2; visits++) {
      // Reload, because a page does not request an image that it already has in memory.
      await page.reload();
      const width = await page.evaluate(async () => {
        const image = new Image();
        image.src = '/image';
        await image.decode();
        return image.width;
      });
      assert.equal(width, 1);
      await page.evaluate(() => globalThis.started);
      await settled(page);
    }
  });
  assert.deepEqual(tags, [undefined, '"i"']);
});

test('the request for an uncached video keeps its Range, also if it is redirected', async () => {
  const ranges = { '/film': [], '/moved': [] };
  const answer = ({ headers }, pathname) => {
    ranges[pathname]?.push(headers.range);
    if (pathname === '/moved') return { status: 302, headers: { location: `${site.other}/film` } };
    return pathname === '/film'
      ? { status: 404, headers: { 'cache-control': 'no-store' } }
      : undefined;
  };
  await visit(answer, (page) =>
    page.evaluate(async () => {
      for (const src of ['/film', '/moved']) {
        const video = document.createElement('video');
        const isRefused = new Promise((resolve) => (video.onerror = resolve));
        video.src = src;
        await isRefused;
      }
    }),
  );
  assert.equal(ranges['/film'][0], 'bytes=0-');
  assert.equal(ranges['/moved'][0], 'bytes=0-');
  assert.equal(
    ranges['/film'].length,
    2,
    'a browser follows to another origin only as it was asked',
  );
});

test('a form POST that is redirected invalidates the cached page', async () => {
  const said = ['one'];
  const html = { 'content-type': 'text/html', 'cache-control': 'public, max-age=600' };
  const answer = ({ method }, pathname) => {
    if (method === 'POST') {
      said.push('two');
      return { status: 303, headers: { location: '/thanks' } };
    }
    const form = '<form method="post" action="/list"><button>say</button></form>';
    const body = { '/list': `<p>${said.join()}</p>${form}`, '/thanks': '<a href="/list">back</a>' };
    return body[pathname] && { headers: html, body: body[pathname] };
  };
  await visit(answer, async (page) => {
    await page.goto(`${site.url}/list`);
    assert.equal(await page.textContent('p'), 'one');
    await page.click('button');
    await page.click('a');
    assert.equal(await page.textContent('p'), 'one,two');
  });
});

test('a short body that was longer while compressed is stored', async () => {
  const body = gzipSync('{}');
  const headers = {
    'access-control-allow-origin': '*',
    'content-encoding': 'gzip',
    'content-length': body.length,
  };
  const answer = (_, pathname) => (pathname === '/short' ? { headers, body } : undefined);
  await visit(answer, async (page) => {
    const ask = () =>
      page.evaluate(async (url) => (await fetch(url)).text(), `${site.other}/short`);
    assert.equal(await ask(), '{}');
    await settled(page);
    site.asked.length = 0;
    assert.equal(await ask(), '{}');
    assert.deepEqual(site.asked, []);
  });
});

test('an opaque response is not served to a request that needs to read it', async () => {
  const headers = { 'access-control-allow-origin': '*' };
  const answer = (_, pathname) =>
    pathname === '/allowed/open' ? { headers, body: 'open' } : undefined;
  await visit(answer, async (page) => {
    const ask = (mode) =>
      page.evaluate(
        async ([url, mode]) => {
          const response = await fetch(url, { mode });
          return response.type === 'opaque' ? 'opaque' : response.text();
        },
        [`${site.other}/allowed/open`, mode],
      );
    assert.equal(await ask('no-cors'), 'opaque');
    await settled(page);
    assert.equal(await ask('cors'), 'open');
    await settled(page);
    site.asked.length = 0;
    assert.equal(await ask('cors'), 'open');
    assert.equal(await ask('no-cors'), 'open', 'what may be read may also be shown');
    assert.deepEqual(site.asked, []);
  });
});
