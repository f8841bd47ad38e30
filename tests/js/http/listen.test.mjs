/** Which requests `cache.listen` answers, and the warnings of routes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { listenerOf } from '../lib/listener.mjs';
import { load } from '../lib/package.mjs';

const { CacheFirst, createCache, NetworkOnly, route } = await load('tidecache/http');

const SITE = 'https://a.example';
const request = (path, init) => new Request(SITE + path, init);
const navigation = (path) => Object.defineProperty(request(path), 'mode', { value: 'navigate' });

/** Returns a cache whose network answers with the number of its requests. */
function countingCache() {
  let count = 0;
  return createCache({ fetch: async () => new Response(String(++count)) });
}

test('listen leaves to the browser what no file, route or option names', async () => {
  const cache = countingCache();
  const page = `${SITE}/about.html`;
  await cache.precache([{ url: page, revision: '1' }]);
  const answered = (options) => {
    const send = listenerOf(cache, options);
    const requests = [
      ...['/about.html', '/api/a', '/other'].map((path) => request(path)),
      ...['/about', '/auth', '/deep'].map(navigation),
      request('/api/upload', { method: 'POST' }),
      new Request('data:,a'),
    ];
    return requests
      .filter(send)
      .map(({ url }) => url.slice(SITE.length))
      .join(' ');
  };
  assert.equal(answered(), '/about.html /about');
  const routes = [route(`${SITE}/api/*`, new NetworkOnly())];
  assert.equal(answered({ routes }), '/about.html /api/a /about');
  const appShell = { url: page, except: [`${SITE}/auth`] };
  assert.equal(answered({ appShell }), '/about.html /about /deep');
  assert.equal(answered({ offlinePage: page }), '/about.html /about /auth /deep');
  const all = '/about.html /api/a /other /about /auth /deep /api/upload';
  assert.equal(answered({ fallback: new NetworkOnly() }), all);
});

test('under listen a route is asked once, and a routed write invalidates', async (t) => {
  const cache = countingCache();
  const match = t.mock.fn(() => true);
  const routes = [route(match, new CacheFirst()), route(`${SITE}/*`, new NetworkOnly(), 'PUT')];
  const send = listenerOf(cache, { routes });
  const texts = [];
  for (const method of ['GET', 'POST', 'GET', 'PUT', 'GET']) {
    texts.push(await (await send(request('/list', { method })))?.text());
    await cache.settled();
  }
  assert.deepEqual(texts, ['1', undefined, '1', '2', '3']);
  assert.equal(match.mock.callCount(), 3);
});

test('listen refuses wrong options, and a runtime that is no service worker', () => {
  assert.throws(() => createCache().listen({ route: [] }), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
  assert.throws(() => createCache().listen(), { code: 'ERR_CACHE_UNSUPPORTED' });
});

test('each route warns once for each reason why it stores nothing', async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const answers = {
    secret: () => new Response('', { headers: { 'cache-control': 'no-store' } }),
    missing: () => new Response('', { status: 404 }),
    long: () => new Response('x'.repeat(2_000)),
    fine: () => new Response(''),
  };
  const cache = createCache({ fetch: async ({ url }) => answers[/(\w+)\?/.exec(url)[1]]() });
  const strategy = new CacheFirst({ cacheName: 'both', maxBytes: '1kB' });
  const isB = ({ url }) => url.pathname.startsWith('/b/');
  const handler = cache.handler({ routes: [route(`${SITE}/a/*`, strategy), route(isB, strategy)] });
  for (const path of ['/a/secret', '/a/missing', '/a/long', '/a/fine', '/b/secret', '/c/secret']) {
    for (const query of ['?1', '?2']) await (await handler(request(path + query))).text();
    await cache.settled();
  }
  const warning = (name, why) => [
    `tidecache: the route ${name} has not stored a response (${why})`,
  ];
  assert.deepEqual(
    mock.calls.map((call) => call.arguments),
    [
      warning(`${SITE}/a/*`, 'Cache-Control: no-store'),
      warning(`${SITE}/a/*`, 'status 404; this strategy stores 200'),
      warning(`${SITE}/a/*`, 'it is longer than maxBytes'),
      warning("for 'both'", 'Cache-Control: no-store'),
    ],
  );
});

test('a route warns if its opaque responses cannot all fit', (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const routes = [50, 51].map((maxEntries) => {
    const options = { cacheName: `of ${maxEntries}`, opaque: { maxEntries, bytes: '1MB' } };
    return route('/*', new CacheFirst(options));
  });
  createCache().handler({ routes });
  assert.equal(mock.callCount(), 1);
  assert.match(mock.calls[0].arguments[0], /exceeds maxBytes of 'of 51'/);
});
