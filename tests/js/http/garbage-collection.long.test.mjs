/**
 * Garbage collection breaks neither a caller's body nor its abort signal, and still frees the
 * responses that the caller has dropped. `like-fetch.long.test.mjs` covers the usual calls.
 */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import test from 'node:test';

import nodeFetch from 'node-fetch';
import * as undici from 'undici';

import '../../lib/untracked.mjs';
import { runFinalizers, untilCollected } from '../../lib/garbage.mjs';
import { load } from '../../lib/package.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { until } from '../../lib/wait.mjs';

const { CacheFirst, createCache, NetworkOnly } = await load('tidecache/http');

/** Starts an origin whose bodies never end. `isOpen` tells whether one is still being sent. */
async function startEndless(t) {
  const responses = [];
  const origin = await startOrigin(t, (_, response) => {
    responses.push(response);
    response.writeHead(200, { 'cache-control': 'no-store' }).write(Buffer.alloc(100_000));
  });
  return { ...origin, isOpen: () => responses.some(({ closed }) => !closed) };
}

test('a body that is not stored waits for its reader', async (t) => {
  const origin = await startOrigin(t, (_, response) =>
    reply(response, { 'cache-control': 'no-store' }, 'high tide'),
  );
  const response = await createCache().fetch(fetch)(origin.url);
  await runFinalizers();
  assert.equal(await response.text(), 'high tide');
});

test('a dropped response frees its connection', async (t) => {
  const origin = await startEndless(t);
  await createCache()
    .fetch(fetch)(origin.url)
    .then(() => undefined);
  await until('the connection is closed', () => runFinalizers().then(() => !origin.isOpen()));
});

const withOptions = new NetworkOnly({ fetchOptions: { headers: { 'x-app': '1' } } });
const closing = (cache) => (void cache.close(), cache);
const withTimeout = (request) =>
  fetch(request, { signal: AbortSignal.any([request.signal, AbortSignal.timeout(3_600_000)]) });

for (const [name, wrap] of Object.entries({
  fetch: (cache) => cache.fetch(fetch),
  "undici's fetch": (cache) => cache.fetch(undici.fetch),
  'node-fetch': (cache) => cache.fetch(nodeFetch),
  'a fetch that adds its own timeout': (cache) => cache.fetch(withTimeout),
  'a closed cache': (cache) => closing(cache).fetch(fetch),
  'a strategy with fetchOptions': (cache) => cache.fetch(fetch, withOptions),
})) {
  test(`an abort ends the body of ${name}, of which the caller keeps only a reader`, async (t) => {
    const origin = await startEndless(t);
    const caller = new AbortController();
    const asking = () => wrap(createCache())(origin.url, { signal: caller.signal });
    const reader = await asking().then(({ body }) => body.getReader());
    await runFinalizers();
    caller.abort();
    await assert.rejects(reader.closed, { name: 'AbortError' });
    await until('the connection is closed', () => !origin.isOpen());
  });
}

test('an abort ends the body of a handler that has sent a copy of its request', async (t) => {
  const origin = await startEndless(t);
  const caller = new AbortController();
  const request = new Request(origin.url, { signal: caller.signal });
  const response = await createCache().handler({ fallback: withOptions })(request);
  await runFinalizers();
  caller.abort();
  await assert.rejects(response.text(), { name: 'AbortError' });
});

test("an abort ends a call with undici's Request that waits for its response", async (t) => {
  const origin = await startOrigin(t, () => undefined);
  const caller = new AbortController();
  const request = new undici.Request(origin.url, { signal: caller.signal });
  const asking = createCache().fetch(undici.fetch)(request);
  await until('the request has arrived', () => origin.asked.length > 0);
  await runFinalizers();
  caller.abort();
  await assert.rejects(asking, { name: 'AbortError' });
});

test('a read response is collected, also if a listener of its signal holds it', async (t) => {
  const origin = await startOrigin(t, (_, response) => reply(response));
  const get = createCache().fetch(fetch);
  async function call() {
    const { signal } = new AbortController();
    const response = await get(origin.url, { signal });
    signal.addEventListener('abort', () => response.body.cancel());
    await response.text();
    return new WeakRef(response);
  }
  await untilCollected('the response', [await call()]);
});

test("an unread response does not hold the caller's own bytes of an upload", async (t) => {
  const origin = await startEndless(t);
  const post = createCache().fetch(fetch);
  async function upload() {
    const body = new Uint8Array(1000);
    return { bytes: new WeakRef(body), response: await post(origin.url, { method: 'POST', body }) };
  }
  const { bytes, response } = await upload();
  await untilCollected('the bytes', [bytes]);
  assert.equal(response.bodyUsed, false);
  await response.body.cancel();
});

test("a dropped response of a strategy with a timeout lets go of its caller's signal", async () => {
  const cache = createCache({ fetch: async () => new Response('not found', { status: 404 }) });
  const handler = cache.handler({ fallback: new NetworkOnly({ networkTimeoutSeconds: 3600 }) });
  const request = new Request('https://a.example/');
  await handler(request).then(() => undefined);
  const hasLetGo = () => getEventListeners(request.signal, 'abort').length === 0;
  await until('the listener is removed', () => runFinalizers().then(hasLetGo));
});

test('a body is stored whole after a plugin has read a clone of it', async () => {
  const plugin = {
    cacheWillUpdate: async ({ response }) => (await response.clone().text()) && response,
    cacheKeyWillBeUsed: ({ request }) => runFinalizers().then(() => request),
  };
  const cache = createCache();
  const get = cache.fetch(async () => new Response('ebb'), new CacheFirst({ plugins: [plugin] }));
  await (await get('https://a.example/')).text();
  await cache.settled();
  const hit = await get('https://a.example/');
  assert.match(hit.headers.get('cache-status'), /;hit/);
  assert.equal(await hit.text(), 'ebb');
});
