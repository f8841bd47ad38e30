/** Rules that apply only in browsers, with fakes of what differs there. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { loadSource } from '../../lib/source.mjs';
import { elapse, virtualTest as test } from '../../lib/time/virtual-time.mjs';

// Scripts cannot read the cookies of a request.
globalThis.Request = class extends Request {
  constructor(...given) {
    super(...given);
    this.headers.delete('cookie');
  }
};

const { CacheFirst, createCache, HttpSemantics, NetworkFirst, StaleWhileRevalidate } =
  await load('tidecache/http');
const { setUser } = await loadSource('http/worker/set-user.ts');

const PAGE = 'http://origin.test/page';
const navigation = () => Object.defineProperty(new Request(PAGE), 'mode', { value: 'navigate' });

/** A worker's handler. Its fake network calls `answer` with the number of each request. */
function setUp(strategy, { answer = (count) => new Response(count), ...options } = {}) {
  new Browser().install();
  const requests = [];
  const fetch = async (request) => answer(`${requests.push(request)}`);
  const cache = createCache({ fetch, ...options });
  const handler = cache.handler({ fallback: strategy });
  const get = async (init, event) => {
    const request = init instanceof Request ? init : new Request(PAGE, init);
    const text = await (await handler(request, event)).text();
    await cache.settled();
    return text;
  };
  return { get, handler, requests };
}

test("a user's request skips the browser's own cache, unless it has a cache mode", async () => {
  for (const [options, init, expected] of [
    [{}, {}, 'default'],
    [{}, { headers: { authorization: 'ada' } }, 'no-store'],
    [{ partition: () => 'ada' }, {}, 'no-store'],
    [{ partition: () => 'ada' }, { cache: 'reload' }, 'reload'],
  ]) {
    const { get, requests } = setUp(new CacheFirst(), options);
    await get(init);
    assert.equal(requests[0].cache, expected);
  }
});

test('a new API key still gets the stored response', async () => {
  const { get } = setUp(new CacheFirst());
  for (const key of ['old', 'new']) assert.equal(await get({ headers: { 'x-api-key': key } }), '1');
});

test("'force-cache' asks the network for a response that varies by cookies", async () => {
  const headers = { 'cache-control': 'max-age=60', vary: 'Cookie' };
  const { get } = setUp(new HttpSemantics(), {
    answer: (count) => new Response(count, { headers }),
  });
  assert.deepEqual([await get(), await get({ cache: 'force-cache' })], ['1', '2']);
});

test('a response that varies by cookies is served only if the network fails', async () => {
  for (const Strategy of [CacheFirst, StaleWhileRevalidate]) {
    const answer = (count) =>
      count === '3'
        ? Promise.reject(new TypeError('offline'))
        : new Response(count, { headers: { vary: 'Cookie' } });
    const { get } = setUp(new Strategy(), { answer });
    assert.deepEqual([await get(), await get(), await get()], ['1', '2', '2']);
  }
});

test('an opaque response is served only for the same mode, redirect and range', async () => {
  const answer = (count) =>
    Object.defineProperties(new Response(count), {
      type: { value: 'opaque' },
      status: { value: 0 },
      clone: { value: () => new Response(count) },
    });
  const from = (start) => ({ headers: { range: `bytes=${start}-` } });
  for (const [first, second, requested] of [
    [{}, {}, 1],
    [{}, { mode: 'cors' }, 2],
    [{}, { redirect: 'error' }, 2],
    [from(0), from(0), 1],
    [from(0), from(1), 2],
    [from(0), {}, 2],
  ]) {
    const { get, requests } = setUp(new CacheFirst({ opaque: { maxEntries: 2, bytes: 100 } }), {
      answer,
    });
    for (const init of [first, second]) await get({ mode: 'no-cors', ...init });
    assert.equal(requests.length, requested, JSON.stringify([first, second]));
  }
});

test('a preloaded response answers a navigation, and no other request', async () => {
  const { get } = setUp(new NetworkFirst());
  const event = (response) => ({ preloadResponse: Promise.resolve(response) });
  assert.equal(await get(navigation(), event(new Response('preloaded'))), 'preloaded');
  assert.equal(await get(navigation(), event(undefined)), '1');
  assert.equal(await get({}, event(new Response('preloaded'))), '2');
});

test('after a preloaded 304 that confirms nothing, the network is asked', async () => {
  const answer = (count) => new Response(count, { headers: { etag: `"${count}"` } });
  const { get } = setUp(new HttpSemantics(), { answer });
  await get();
  const preloaded = new Response(null, { status: 304, headers: { etag: '"other"' } });
  assert.equal(await get(navigation(), { preloadResponse: Promise.resolve(preloaded) }), '2');
});

test('waitUntil lasts until an unused preload has ended, even if that fails', async () => {
  const { get, handler } = setUp(new CacheFirst());
  await get();
  const work = [];
  let hasEnded = false;
  const preloadResponse = elapse(100).then(() => {
    hasEnded = true;
    throw new TypeError('offline');
  });
  await handler(navigation(), { preloadResponse, waitUntil: (one) => work.push(one) });
  assert.equal(hasEnded, false);
  await Promise.all(work);
  assert.equal(hasEnded, true);
});

/** Gives this process the globals of a service worker during a test. */
function actAsWorker(t) {
  const scope = { ServiceWorkerGlobalScope: class {}, addEventListener() {} };
  Object.assign(globalThis, scope);
  t.after(() => Object.keys(scope).forEach((name) => delete globalThis[name]));
}

test("a refresh sends the page's own request, since a copy has no destination", async (t) => {
  actAsWorker(t);
  const answer = (count) => new Response(count, { headers: { 'cache-control': 's-maxage=60' } });
  const { get, requests } = setUp(new StaleWhileRevalidate(), { answer });
  const image = () =>
    Object.defineProperty(new Request(PAGE, { referrer: PAGE }), 'destination', { value: 'image' });
  await get(image());
  await get(image());
  assert.deepEqual(
    requests.map(({ destination }) => destination),
    ['image', 'image'],
  );
});

test('a refusal advises setUser only if the app has never called it', async (t) => {
  actAsWorker(t);
  const reasons = [];
  const on = ({ type, reason }) => type === 'refused' && reasons.push(reason);
  const { get } = setUp(new CacheFirst(), { on });
  navigator.serviceWorker = { getRegistrations: async () => [] };
  await get();
  await setUser(null);
  await get();
  assert.match(reasons[0], /call setUser .*'everybody'.* public with a max-age/);
  assert.match(reasons[1], /nobody is signed in.* public/);
  assert.doesNotMatch(reasons[1], /setUser/);
});

test('a redirected file of unknown length may take minutes to precache', async (t) => {
  actAsWorker(t);
  async function* chunks() {
    for (const letter of 'tides') yield elapse(20_000).then(() => Buffer.from(letter));
  }
  const fetch = async () =>
    Object.defineProperties(new Response(ReadableStream.from(chunks())), {
      redirected: { value: true },
      url: { value: `${PAGE}/` },
    });
  const cache = createCache({ fetch, storage: 'memory' });
  await cache.precache([{ url: PAGE, revision: '1' }]);
  assert.equal(cache.stats().entries, 1);
});

test('a navigation is revalidated without a copy, which would count as same-site', async (t) => {
  // The browser's own cache does not have the page.
  t.mock.method(globalThis, 'fetch', async () => new Response(null, { status: 504 }));
  const headers = { 'cache-control': 'no-cache', etag: '"1"' };
  const { get, requests } = setUp(new HttpSemantics(), {
    answer: (count) => new Response(count, { headers }),
  });
  assert.deepEqual([await get(navigation()), await get(navigation())], ['1', '2']);
  assert.deepEqual(
    requests.map(({ mode }) => mode),
    ['navigate', 'navigate'],
  );
});
