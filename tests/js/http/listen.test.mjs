/** Which requests `cache.listen` answers, and the warnings of routes. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

import { load } from '../../lib/package.mjs';
import { listenerOf } from '../lib/listener.mjs';

const { CacheFirst, createCache, NetworkOnly, route } = await load('tidecache/http');

const SITE = 'https://a.example';
const request = (path, init) => new Request(SITE + path, init);
const navigation = (path, init) =>
  Object.defineProperty(request(path, init), 'mode', { value: 'navigate' });

/** Returns a cache whose network answers with the number of its requests. */
function countingCache() {
  let count = 0;
  return createCache({ fetch: async () => new Response(String(++count)) });
}

test('listen ignores requests that match no precached file, route or option', async () => {
  const cache = countingCache();
  const page = `${SITE}/about.html`;
  await cache.precache([{ url: page, revision: '1' }]);
  const answered = (options) => {
    const send = listenerOf(cache, options);
    const requests = [
      ...['/about.html', '/api/a', '/other'].map((path) => request(path)),
      ...['/about', '/auth', '/deep'].map((path) => navigation(path)),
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

test('listen says that appShell.except has to be an array', () => {
  const appShell = { url: `${SITE}/index.html`, except: '/api/*' };
  assert.throws(() => listenerOf(countingCache(), { appShell }), {
    code: 'ERR_CACHE_INVALID_ARGUMENT',
    message: /appShell\.except .* pass an array/,
  });
});

test('listen ignores the query of precached Next.js data, and of no other file', async () => {
  const cache = countingCache();
  const files = ['/about.txt', '/a/__next.$d$id.txt', '/_next/data/b1/posts/1.json'];
  const others = ['/index.html', '/list.json'];
  await cache.precache([...files, ...others].map((path) => ({ url: SITE + path, revision: '1' })));
  const send = listenerOf(cache);
  for (const path of [
    '/about.txt?_rsc=1r34m',
    '/about.txt?_rsc',
    '/about.txt?tab=2&_rsc=1r34m#top',
    '/a/__next.%24d%24id.txt?_rsc=1r34m',
    '/_next/data/b1/posts/1.json?id=1',
  ]) {
    assert.match((await send(request(path))).headers.get('cache-status'), /;hit/, path);
  }
  for (const path of ['/about.txt?v=2', '/new.txt?_rsc=1', '/?_rsc=1', '/list.json?_rsc=1']) {
    assert.equal(send(request(path)), undefined, path);
  }
});

test('listen serves precached Nuxt data only to pages of the same build', async () => {
  const cache = countingCache();
  const files = ['/_payload.json', '/a/_payload.json', '/_nuxt/builds/meta/v1.2.json', '/b.json'];
  await cache.precache(files.map((path) => ({ url: SITE + path, revision: '1' })));
  const send = listenerOf(cache);
  for (const path of [
    '/_payload.json?_b=v1.2',
    '/a/_payload.json?_b=v1.2',
    '/_payload.json?v1.2',
  ]) {
    assert.match((await send(request(path))).headers.get('cache-status'), /;hit/, path);
  }
  for (const path of [
    '/_payload.json?_b=v1.3',
    '/_payload.json?v1.3',
    '/_payload.json?page=2&_b=v1.2',
    '/new/_payload.json?_b=v1.2',
    '/b.json?_b=v1.2',
  ]) {
    assert.equal(send(request(path)), undefined, path);
  }
});

test("listen calls a route's matcher once, and a routed write invalidates", async (t) => {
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

test('a navigation opens the storage of the strategies that read it first', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'tidecache-listen-'));
  t.after(() => rm(directory, { recursive: true }));
  const open = () => createCache({ storage: { directory }, fetch: async () => new Response('') });
  const strategy = new CacheFirst({ cacheName: 'data' });
  const first = open();
  await first.warm([`${SITE}/data/a`], strategy);
  await first.close();
  for (const [sent, entries] of [
    [request('/page'), 0],
    [navigation('/page'), 1],
  ]) {
    const cache = open();
    listenerOf(cache, { routes: [route(`${SITE}/data/*`, strategy)] })(sent);
    await cache.close();
    assert.equal(cache.stats().entries, entries);
  }
});

/** Returns a cache that has precached `/about.html` and an offline page, and then asks `host`. */
async function siteWith(host, options) {
  let answer = async ({ url }) => new Response(url.slice(SITE.length));
  const cache = createCache({ fetch: (one) => answer(one) });
  const urls = [`${SITE}/offline.html`, `${SITE}/about.html`];
  await cache.precache(urls.map((url) => ({ url, revision: '1' })));
  answer = host;
  const send = listenerOf(cache, { offlinePage: urls[0], ...options });
  return { cache, textOf: async (one) => (await send(one)).text() };
}

/** The requests that wait for the host, and get its errors. */
const unreplaced = () => [
  navigation('/about?a=1'),
  navigation('/other'),
  navigation('/about', { method: 'POST' }),
  request('/about', { headers: { accept: 'text/html' } }),
];

test('a precached page answers its clean URL in place of 502 to 504', async () => {
  for (const status of [200, 404, 500, 501, 502, 503, 504, 505]) {
    const { cache, textOf } = await siteWith(async ({ url }) =>
      url.endsWith('.html') ? new Response('', { status: 404 }) : new Response('host', { status }),
    );
    const isDown = [502, 503, 504].includes(status);
    assert.equal(await textOf(navigation('/about')), isDown ? '/about.html' : 'host');
    for (const one of unreplaced()) assert.equal(await textOf(one), 'host');
    await cache.clear();
    assert.equal(await textOf(navigation('/about')), 'host');
  }
});

test('a precached page answers its clean URL after 3 s of silence, also on a route', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  for (const routes of [[], [route(`${SITE}/*`, new NetworkOnly())]]) {
    let speak;
    const silence = new Promise((resolve) => (speak = resolve));
    const { textOf } = await siteWith(() => silence.then(() => new Response('host')), { routes });
    const [page, ...others] = [navigation('/about'), ...unreplaced()].map(textOf);
    t.mock.timers.tick(1);
    others.push(textOf(navigation('/about')));
    t.mock.timers.tick(2_999);
    assert.equal(await page, '/about.html');
    speak();
    assert.deepEqual(new Set(await Promise.all(others)), new Set(['host']));
  }
});
