/** `cache.handler`: unsafe requests invalidate responses, and all users share precached files. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';

const { CacheFirst, CacheOnly, createCache, HttpSemantics, route } = await load('tidecache/http');

const ORIGIN = 'http://origin.test';
const max = (seconds) => ({ headers: { 'cache-control': `max-age=${seconds}` } });

/** Starts a cache whose origin answers with a counter. `ask` sends a request through `handler`. */
function start(options = {}) {
  let count = 0;
  const fetch = async ({ method }) =>
    new Response(method === 'HEAD' ? null : `${++count}`, max(600));
  const cache = createCache({ storage: 'memory', fetch, ...options });
  const handler = cache.handler({
    routes: [route('/a*', new HttpSemantics({ cacheName: 'a' }))],
    fallback: fetch,
  });
  const ask = async (path, init) => {
    const response = await handler(new Request(ORIGIN + path, init));
    const text = await response.text();
    await cache.settled();
    return text;
  };
  return { ask, cache };
}

test('a write that no route answers makes the stored response invalid', async () => {
  const { ask } = start();
  assert.deepEqual([await ask('/a'), await ask('/a')], ['1', '1']);
  assert.equal(await ask('/a', { method: 'POST', body: 'x' }), '2');
  assert.equal(await ask('/a'), '3');
  await ask('/b', { method: 'DELETE' });
  assert.equal(await ask('/a'), '3', 'a write to another URL does not');
});

test('writes and purges ignore the fragment of a URL', async () => {
  const { ask, cache } = start();
  assert.deepEqual([await ask('/a#top'), await ask('/a')], ['1', '1']);
  assert.equal(await ask('/a', { method: 'POST', body: 'x' }), '2');
  assert.equal(await ask('/a#top'), '3');
  assert.equal(await cache.purge({ url: `${ORIGIN}/a#end` }), 1);
  assert.equal(await ask('/a'), '4');
  assert.equal(await cache.warm([`${ORIGIN}/b#top`]), 1);
});

test('a write to a URL with an empty query invalidates it with and without the `?`', async () => {
  const { ask } = start();
  const askAll = async () => [await ask('/a?'), await ask('/a'), await ask('/a?b')];
  assert.deepEqual(await askAll(), ['1', '2', '3']);
  assert.equal(await ask('/a?', { method: 'PUT', body: 'x' }), '4');
  assert.deepEqual(await askAll(), ['5', '6', '3']);
});

test('a POST with an opaque redirect invalidates the cached page', async () => {
  let count = 0;
  const shown = { type: { value: 'opaqueredirect' }, status: { value: 0 } };
  const network = async ({ method }) =>
    method === 'POST'
      ? Object.defineProperties(new Response(null), shown)
      : new Response(`${++count}`, max(600));
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(network);
  const text = async () => (await get(ORIGIN)).text();
  assert.equal(await text(), '1');
  await cache.settled();
  await get(ORIGIN, { method: 'POST', body: 'x', redirect: 'manual' });
  assert.equal(await text(), '2');
});

test('a redirected POST also invalidates the target of the redirect', async () => {
  let count = 0;
  const network = async ({ method, url }) => {
    const response = new Response(`${++count}`, max(600));
    return method === 'GET'
      ? response
      : Object.defineProperties(response, {
          redirected: { value: true },
          url: { value: url.replace('/a', '/b') },
        });
  };
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(network);
  const ask = async (path, init) => {
    const text = await (await get(ORIGIN + path, init)).text();
    await cache.settled();
    return text;
  };
  assert.deepEqual([await ask('/a'), await ask('/b'), await ask('/c')], ['1', '2', '3']);
  assert.equal(await ask('/a', { method: 'POST', body: 'x' }), '4');
  assert.deepEqual([await ask('/a'), await ask('/b'), await ask('/c')], ['5', '6', '3']);
});

test('a POST to the URL of a precached file does not remove the file', async () => {
  const { ask, cache } = start();
  await cache.precache([{ url: `${ORIGIN}/`, revision: '1' }]);
  await ask('/', { method: 'POST', body: 'x' });
  assert.equal(await ask('/'), '1');
  assert.equal(await cache.purge({ url: ORIGIN }), 1, 'a purge means it all the same');
});

test('a POST response with its own URL as Content-Location answers a GET', async () => {
  const headers = { 'cache-control': 'max-age=600', 'content-location': '/a' };
  const fetch = async ({ method }) => new Response(`to a ${method}`, { headers });
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(fetch);
  const asked = [];
  for (const method of ['GET', 'POST', 'GET']) {
    const body = method === 'POST' ? 'x' : undefined;
    asked.push(await (await get(`${ORIGIN}/a`, { method, body })).text());
    await cache.settled();
  }
  assert.deepEqual(asked, ['to a GET', 'to a POST', 'to a POST']);
});

test('precached files belong to the app, whoever is signed in', async () => {
  let user = 'ann';
  const { ask, cache } = start({ partition: () => user });
  const files = [{ url: `${ORIGIN}/app.js`, revision: '1' }];
  assert.deepEqual(await cache.precache(files), { updated: 1, kept: 0 });
  user = 'bob';
  assert.deepEqual(await cache.precache(files), { updated: 0, kept: 1 });
  assert.equal(await ask('/app.js'), '1');
  assert.equal(await cache.clearPartition('ann'), 0);
  assert.equal(await cache.prunePrecache(), 0);
  // The cache name `precache` alone does not make a response shared among users.
  const strategy = new CacheFirst({ cacheName: 'precache' });
  const get = cache.fetch(async () => new Response(user), strategy);
  for (user of ['ann', 'bob']) assert.equal(await (await get(`${ORIGIN}/me`)).text(), user);
});

test('CacheOnly has nothing for a POST', async () => {
  const { cache } = start();
  await cache.warm([`${ORIGIN}/a`]);
  const get = cache.fetch(fetch, new CacheOnly());
  assert.equal((await get(`${ORIGIN}/a`)).status, 200);
  assert.equal((await get(`${ORIGIN}/a`, { method: 'POST', body: 'x' })).status, 504);
});

test('a 304 in the background is a revalidation, and no refusal', async () => {
  let now = 0;
  const headers = { 'cache-control': 'max-age=1, stale-while-revalidate=600', etag: '"e"' };
  const network = async (request) =>
    request.headers.has('if-none-match')
      ? new Response(null, { status: 304, headers })
      : new Response('body', { headers });
  const cache = createCache({ storage: 'memory', clock: { now: () => now } });
  const get = cache.fetch(network);
  for (now of [0, 60_000]) {
    assert.equal(await (await get(ORIGIN)).text(), 'body');
    await cache.settled();
  }
  const { refused, revalidations, staleHits } = cache.stats();
  assert.deepEqual(
    { refused, revalidations, staleHits },
    { refused: 0, revalidations: 1, staleHits: 1 },
  );
});

test('bytesServed counts only the bytes served, also for a range or HEAD', async () => {
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(async () => new Response('x'.repeat(1_000), max(600)));
  for (const init of [{}, { headers: { range: 'bytes=0-9' } }, { method: 'HEAD' }, {}]) {
    await (await get(ORIGIN, init)).text();
    await cache.settled();
  }
  assert.equal(cache.stats().bytesServed, 1_010);
});
