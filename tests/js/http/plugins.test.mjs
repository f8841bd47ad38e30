/** Plugin hooks for cache keys and failures, and when they make a POST cacheable. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';
import { turn } from '../../lib/tools.mjs';

const { CacheFirst, createCache, HttpSemantics, NetworkFirst, NetworkOnly } =
  await load('tidecache/http');

const API = 'https://api.test/graphql';
const keyed = (...hooks) => ({
  plugins: hooks.map((cacheKeyWillBeUsed) => ({ cacheKeyWillBeUsed })),
});
const byBody = async ({ request }) => `${request.url}?body=${await request.text()}`;
const offline = () => Promise.reject(new TypeError('offline'));

/** A cache in front of an API that answers with the request body and its call count. */
function setUp() {
  let calls = 0;
  const headers = { 'cache-control': 'max-age=60' };
  const api = async (request) => new Response(`${await request.text()}${++calls}`, { headers });
  const cache = createCache();
  const send = async (strategy, body, method = 'POST') => {
    const text = await (await cache.fetch(api, strategy)(API, { method, body })).text();
    await cache.settled();
    return text;
  };
  return { cache, send };
}

const sameUrl = async ({ request }) => (await request.text(), request.url);
const as =
  (method) =>
  async ({ request }) =>
    new Request(API, { method, body: await request.clone().text() });

for (const [name, isCached, strategy, method] of [
  ['a POST that is keyed by its body', true, new CacheFirst(keyed(byBody))],
  ['a POST that the second plugin keys', true, new CacheFirst(keyed(() => `${API}/2`, byBody))],
  ['a POST that keeps its URL', false, new CacheFirst(keyed(sameUrl))],
  ['a POST whose body is not read', false, new CacheFirst(keyed(() => `${API}/2`))],
  ['a POST under HttpSemantics', false, new HttpSemantics(keyed(byBody))],
  [
    'a POST with ignoreSearch',
    false,
    new CacheFirst({ ...keyed(byBody), matchOptions: { ignoreSearch: true } }),
  ],
  ['a PUT that is keyed as a POST', false, new CacheFirst(keyed(as('POST'), byBody)), 'PUT'],
  ['a POST that is keyed as a PUT', false, new CacheFirst(keyed(as('PUT'), byBody))],
]) {
  test(`${name} is ${isCached ? 'cached' : 'not cached'}`, async () => {
    const { cache, send } = setUp();
    const answers = [];
    for (const body of ['a', 'b', 'a']) answers.push(await send(strategy, body, method));
    assert.deepEqual(answers, ['a1', 'b2', isCached ? 'a1' : 'a3']);
    assert.equal(cache.stats().entries, isCached ? 2 : 0);
  });
}

test('a POST keyed by its body invalidates nothing, but another POST does', async () => {
  const { cache, send } = setUp();
  await send(new CacheFirst(), undefined, 'GET');
  await send(new NetworkOnly(keyed(byBody)), 'query');
  assert.equal(cache.stats().entries, 1);
  await send(new NetworkOnly(), 'mutation');
  assert.equal(cache.stats().entries, 0);
});

test('cacheKeyWillBeUsed gets the key of the plugin before it', async () => {
  const withField = () => new Request(`${API}/2`, { headers: { 'x-shard': '7' } });
  for (const [first, expected] of [
    [byBody, ['GET', `${API}?body=a`, null]],
    [withField, ['GET', `${API}/2`, '7']],
  ]) {
    let seen;
    const second = ({ request }) => (seen ??= request);
    await setUp().send(new CacheFirst(keyed(first, second)), 'a');
    assert.deepEqual([seen.method, seen.url, seen.headers.get('x-shard')], expected);
  }
});

test('a call fails only after fetchDidFail has saved its body', async () => {
  const saved = [];
  const fetchDidFail = async ({ request }) => {
    await turn();
    saved.push(await request.text());
  };
  const network = (request) => request.text().then(offline);
  const send = createCache().fetch(network, new NetworkOnly({ plugins: [{ fetchDidFail }] }));
  await assert.rejects(send(API, { method: 'PUT', body: 'draft' }), /offline/);
  assert.deepEqual(saved, ['draft']);
});

test('cacheWillUpdate: if it cannot read a body above maxBytes, the older response stays', async () => {
  const events = [];
  const cache = createCache({ maxBytes: 2_000, on: ({ type }) => events.push(type) });
  const cacheWillUpdate = async ({ response }) => (await response.clone().text()) && response;
  const strategy = new NetworkFirst({ plugins: [{ cacheWillUpdate }] });
  for (const body of ['old', 'x'.repeat(70_000)]) {
    const response = await cache.fetch(async () => new Response(body), strategy)(API);
    assert.equal(await response.text(), body);
    await cache.settled();
  }
  assert.deepEqual([cache.stats().entries, events.includes('error')], [1, true]);
});

test('an upload is not kept in memory unless a plugin may read it', async () => {
  for (const [method, options] of [
    ['POST', {}],
    ['PUT', keyed(({ request }) => request.url)],
  ]) {
    // A clone would go on collecting the body, and so keep the cancellation from its source.
    let isCancelled = false;
    const body = new ReadableStream({ cancel: () => void (isCancelled = true) });
    const network = async (request) => {
      void request.body.cancel();
      return new Response(null, { status: 413 });
    };
    await createCache().fetch(network, new NetworkOnly(options))(API, {
      method,
      body,
      duplex: 'half',
    });
    await turn();
    assert.ok(isCancelled, method);
  }
});

test('the first handlerDidError that returns a response answers', async () => {
  const answers = [undefined, null, new Response('third'), new Response('fourth')];
  const plugins = answers.map((answer) => ({ handlerDidError: () => answer }));
  const response = await createCache().fetch(offline, new CacheFirst({ plugins }))(API);
  assert.equal(await response.text(), 'third');
});
