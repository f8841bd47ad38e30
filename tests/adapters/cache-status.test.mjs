/** Each response says what the cache has done with it, and `routeCache` counts it once. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';

import { serveHono } from '../lib/servers/hono-server.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';
import { ownFolder } from './lib/apps.mjs';
import { HONO, need } from './lib/route-apps.mjs';
import { gate, open } from './lib/route-client.mjs';
import { clientOf, ROUTE_SITES, SITES, visits } from './lib/visited-sites.mjs';

const { TTLCache } = need('tidecache');
const { routeCache } = need('tidecache/express');

const HOST = '127.0.0.1';
const page = () => 'a';
const FRESH = { 'cache-control': 'max-age=3600' };

/** The reason, the plan of the site, and the headers of the request. */
const REASONS = [
  ['cookie', { fields: FRESH }, { cookie: 'secret=1' }],
  ['authorization', { fields: FRESH }, { authorization: 'secret' }],
  ['request', { fields: FRESH }, { 'cache-control': 'no-store' }],
  ['private', { fields: { 'cache-control': 'private, max-age=60' } }],
  ['no-store', { fields: { 'cache-control': 'no-store' } }],
  ['no-cache', { fields: { 'cache-control': 'no-cache' } }],
  ['no-lifetime', { fields: { 'cache-control': 'public' } }],
  ['expired', { fields: { 'cache-control': 'max-age=0' } }],
  ['set-cookie', { fields: { ...FRESH, 'set-cookie': 'secret=1' } }],
  ['vary', { fields: { ...FRESH, vary: '*' } }],
  ['event-stream', { fields: { ...FRESH, 'content-type': 'text/event-stream' } }],
  ['status', { fields: FRESH, status: 403 }],
  ['server-error', { fields: FRESH, status: 503 }],
  ['nonce', { fields: { ...FRESH, 'content-security-policy': "script-src 'nonce-a'" } }],
];

for (const [name, start] of Object.entries(SITES)) {
  test(`${name}: Cache-Status has a fixed word for why a response is not stored`, async (t) => {
    for (const [reason, plan, headers] of REASONS) {
      const get = await start(t, { ...plan, page });
      // The second request does not wait for a load.
      for (const { said } of [await get('/', headers), await get('/', headers)]) {
        const miss = /^tidecache;fwd=(miss|uri-miss|request)(;fwd-status=\d+)?/;
        assert.equal(said.replace(miss, ''), `;detail=${reason}`);
      }
    }
  });
}

for (const name of ['responseCache in Hono', 'responseCache in Fastify']) {
  const start = SITES[name];
  /** Resolves with the `Cache-Status` of requests that the cache does not answer. */
  const saidOfSkipped = async (get) => [
    (await get('/', {}, 'OPTIONS')).said,
    (await get('/', {}, 'POST')).said,
    (await get('/', { upgrade: 'other' })).said,
  ];

  test(`${name}: a request that the cache skips has Cache-Status too`, async (t) => {
    const get = await start(t, { page, fields: { 'cache-status': 'origin;hit' } });
    assert.deepEqual(await saidOfSkipped(get), [
      'origin;hit, tidecache;fwd=method;fwd-status=200',
      'origin;hit, tidecache;fwd=method;fwd-status=200',
      'origin;hit, tidecache;fwd=bypass;fwd-status=200;detail=request',
    ]);
    assert.match((await get('/', {}, 'HEAD')).said, /^origin;hit, tidecache;fwd=[^,]*$/);
  });

  test(`${name}: cacheStatus renames or removes the member of a skipped request`, async (t) => {
    const named = await start(t, { page, options: { cacheStatus: 'shop' } });
    for (const said of await saidOfSkipped(named)) assert.match(said, /^shop;fwd=/);
    const silent = await start(t, { page, options: { cacheStatus: false } });
    assert.deepEqual(await saidOfSkipped(silent), [undefined, undefined, undefined]);
  });
}

test("responseCache: Cache-Status says unseen of what is written to Node's response", async (t) => {
  const cacheOf = () => need('tidecache/http').createCache({ shared: true, storage: 'memory' });
  const hono = new (need(HONO).Hono)();
  hono.use(need('tidecache/hono').responseCache(hono, cacheOf())).get('/', ({ env }) => {
    env.outgoing.writeHead(200, FRESH).end('a');
    return need('@hono/node-server/utils/response').RESPONSE_ALREADY_SENT;
  });
  const fastify = need('fastify')();
  await fastify.register(need('tidecache/fastify').responseCache, { cache: cacheOf() });
  fastify.get('/', (_, reply) => void reply.hijack().raw.writeHead(200, FRESH).end('a'));
  await fastify.listen({ host: HOST, port: 0 });
  for (const server of [await serveHono(hono), fastify.server]) {
    const { said, body } = await (await clientOf(t, server))('/');
    assert.deepEqual([said, body], ['tidecache;fwd=miss;fwd-status=200;detail=unseen', 'a']);
  }
});

test('responseCache: Cache-Status says streaming while the cache has not decided', async () => {
  const cache = need('tidecache/http').createCache({ shared: true, storage: 'memory' });
  const release = gate();
  const slow = (network) => {
    const inner = cache.fetch(network, new (need('tidecache/http').CacheFirst)());
    const late = (...given) => inner(...given).finally(() => release);
    return Object.assign(late, inner);
  };
  const app = new (need(HONO).Hono)();
  app.use(need('tidecache/hono').responseCache(app, { fetch: slow }));
  app.get('/', (context) => context.text('a', 200, FRESH));
  const { headers } = await app.request('/');
  release.open();
  assert.equal(headers.get('cache-status'), 'tidecache;fwd=miss;fwd-status=200;detail=streaming');
});

/** Resolves with `Cache-Status` of a stream, and lets it go on once its head has arrived. */
async function saidOfStream(get, headSeen) {
  const [response] = await once(open(get.address, '/'), 'response');
  headSeen.open();
  await text(response);
  return response.headers['cache-status'];
}

for (const [name, start] of Object.entries(ROUTE_SITES)) {
  describe(name, () => {
    test('Cache-Status tells a stored response from a hit and a bypass', async (t) => {
      const get = await start(t, { page });
      assert.equal((await get('/', {}, 'HEAD')).said, 'tidecache;fwd=miss;detail=head');
      assert.equal((await get('/')).said, 'tidecache;fwd=miss;stored');
      assert.match((await get('/')).said, /^tidecache;hit;ttl=\d+$/);
      assert.equal((await get('/', {}, 'POST')).said, 'tidecache;fwd=method');
      assert.equal((await get('/', { range: 'a' })).said, 'tidecache;fwd=bypass;detail=request');
    });

    test("Cache-Status keeps the handler's own member, and stores only that", async (t) => {
      const get = await start(t, { page, fields: { 'cache-status': 'origin;hit' } });
      assert.equal((await get('/')).said, 'origin;hit, tidecache;fwd=miss;stored');
      assert.match((await get('/')).said, /^origin;hit, tidecache;hit;ttl=\d+$/);
    });

    test('Cache-Status says too-large for text whose bytes pass 1 MB', async (t) => {
      const get = await start(t, { page: () => 'ä'.repeat(500_001) });
      assert.equal((await get('/')).said, 'tidecache;fwd=miss;detail=too-large');
    });

    test('Cache-Status never says stored of a stream, whose end is unknown', async (t) => {
      // A key stays paused for ten seconds.
      t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
      for (const [rest, next] of [
        ['b', /;hit/],
        ['b'.repeat(1_000_000), /;detail=too-large$/],
      ]) {
        const headSeen = gate();
        const get = await start(t, {
          async *page() {
            yield 'a';
            yield await headSeen.then(() => rest);
          },
        });
        assert.equal(await saidOfStream(get, headSeen), 'tidecache;fwd=miss;detail=streaming');
        assert.match((await get('/')).said, next);
      }
    });

    test('Cache-Status says paused after a response that was not stored', async (t) => {
      t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
      const plan = { page, status: 403 };
      const get = await start(t, plan);
      await get('/');
      plan.status = 200;
      assert.equal((await get('/')).said, 'tidecache;fwd=miss;detail=paused');
      assert.equal((await get('/')).said, 'tidecache;fwd=miss;stored');
    });
  });
}

/** Each takes Express middleware, and returns a server in which that runs before `routeCache`. */
const BEHIND = {
  Express(outer) {
    const cached = routeCache(new TTLCache(), { ttl: '1h' });
    const app = need('express')().use(outer, cached, (_, response) => response.send('a'));
    return app.listen(0, HOST);
  },
  Hono(outer) {
    const cached = need('tidecache/hono').routeCache(new TTLCache(), { ttl: '1h' });
    const app = new (need(HONO).Hono)().get('/', cached, (context) => context.text('a'));
    const listener = need('@hono/node-server').getRequestListener(app.fetch);
    return need('express')().use(outer, listener).listen(0, HOST);
  },
  async Fastify(outer) {
    const preHandler = need('tidecache/fastify').routeCache(new TTLCache(), { ttl: '1h' });
    const app = await need('fastify')().register(need('@fastify/middie'));
    await app.use(outer).get('/', { preHandler }, page).listen({ host: HOST, port: 0 });
    return app.server;
  },
};

for (const [name, start] of Object.entries(BEHIND)) {
  test(`${name}: Cache-Status knows what earlier middleware sets in writeHead`, async (t) => {
    const hook = (change) => (_, response, next) => {
      need('on-headers')(response, () => change(response));
      next();
    };
    const session = need('express-session')({
      secret: 's',
      resave: false,
      saveUninitialized: true,
    });
    for (const [outer, said] of [
      [session, 'tidecache;fwd=miss;detail=set-cookie'],
      [hook((it) => it.appendHeader('Vary', '*')), 'tidecache;fwd=miss;detail=vary'],
      [hook((it) => it.setHeader('Vary', 'Origin')), 'tidecache;fwd=miss;stored'],
      [hook((it) => it.removeHeader('Cache-Status')), undefined],
    ]) {
      assert.equal((await (await clientOf(t, await start(outer)))('/')).said, said);
    }
  });
}

test('node:http: Cache-Status joins each form of the fields of writeHead', async (t) => {
  const pairs = [
    ['set-cookie', 'a=1'],
    ['set-cookie', 'b=2'],
    ['cache-status', 'origin;hit'],
  ];
  const object = { 'Set-Cookie': ['a=1', 'b=2'], 'Cache-Status': 'origin;hit' };
  for (const given of [pairs, pairs.flat(), object]) {
    const cached = routeCache(new TTLCache(), { ttl: '1h' });
    const server = http.createServer((request, response) => {
      cached(request, response, () => response.writeHead(200, given).end('a'));
    });
    const { fields, said } = await (await clientOf(t, server.listen(0, HOST)))('/');
    assert.deepEqual(fields['set-cookie'], ['a=1', 'b=2']);
    assert.equal(said, 'origin;hit, tidecache;fwd=miss;detail=set-cookie');
  }
});

test('Hono: Cache-Status does not pile up in a Headers that the app uses again', async (t) => {
  const headers = new Headers({ 'cache-control': 'no-store' });
  const cached = need('tidecache/hono').routeCache(new TTLCache());
  const app = new (need(HONO).Hono)().get('/', cached, () => new Response('a', { headers }));
  const get = await clientOf(t, await serveHono(app));
  await get('/');
  assert.equal((await get('/')).said, 'tidecache;fwd=miss;detail=no-store');
});

test('Express: only the last routeCache of a request adds to Cache-Status', async (t) => {
  const [outer, inner] = [1, 2].map(() => routeCache(new TTLCache(), { ttl: '1h' }));
  const app = need('express')().use(outer, inner, (_, response) => response.send('a'));
  const get = await clientOf(t, app.listen(0, HOST));
  assert.equal((await get('/')).said, 'tidecache;fwd=miss;stored');
  assert.match((await get('/')).said, /^tidecache;hit;ttl=\d+$/);
});

const CACHES = {
  TTLCache: () => new TTLCache(),
  DistributedCache() {
    const engine = need('tidecache/sqlite').sqliteEngine({
      path: path.join(ownFolder('counts'), 'db'),
    });
    return new (need('tidecache/cluster').DistributedCache)({ engine, timeout: LONG_TIMEOUT_MS });
  },
};

for (const [name, make] of Object.entries(CACHES)) {
  test(`${name}: statistics and events count each request once, by its outcome`, async (t) => {
    const root = make();
    t.after(() => root.close());
    const cache = root.namespace('pages');
    const events = [];
    for (const event of ['hit', 'miss']) cache.on(event, () => events.push(event));
    const get = await ROUTE_SITES['routeCache in Express'](t, {
      cache,
      page: (view) => view.header('user-agent') ?? 'a',
    });
    const stored = async (count) => (await Array.fromAsync(cache.keys())).length === count;
    await visits(get, { range: 'a' }, {});
    await until('the page is stored', () => stored(1));
    // Each of these finds the first page, which is for others.
    await visits(get, { cookie: 'a=1' }, { cookie: 'a=1' }, { 'user-agent': 'b' });
    await until('the variant is stored', () => stored(2));
    assert.equal(await visits(get, {}, { 'user-agent': 'b' }), 'a! b!');
    await get('/', {}, 'POST');
    assert.equal(events.join(' '), 'miss miss miss miss miss hit hit');
    for (const { hits, misses } of [await cache.getStats(), await root.getStats()]) {
      assert.deepEqual({ hits, misses }, { hits: 2, misses: 5 });
    }
  });
}

test('requests that share one run of the handler count as one miss, and as hits', async (t) => {
  const [cache, release] = [new TTLCache(), gate()];
  const cached = routeCache(cache, { ttl: '1h' });
  const app = need('express')().use(cached, async (_, response) => response.send(await release));
  const get = await clientOf(t, app.listen(0, HOST));
  const all = Promise.all([get('/'), get('/'), get('/')]);
  await until('two requests wait', () => cache.getStats().coalesced === 2);
  release.open('a');
  await all;
  const { hits, misses } = cache.getStats();
  assert.deepEqual({ hits, misses }, { hits: 2, misses: 1 });
});

test('the request that refreshes a stale response is a miss, and the others stale hits', async (t) => {
  const cache = new TTLCache();
  const control = { 'cache-control': 'public, max-age=0, stale-while-revalidate=3600' };
  const [entered, release] = [gate(), gate()];
  let runs = 0;
  const app = need('express')().use(routeCache(cache), async (_, response) => {
    if (++runs === 2) await (entered.open(), release);
    response.set(control).send('a');
  });
  const get = await clientOf(t, app.listen(0, HOST));
  await get('/');
  const refresh = get('/');
  await entered;
  assert.match((await get('/')).said, /;hit/);
  release.open();
  assert.equal((await refresh).said, 'tidecache;fwd=stale;stored');
  const { hits, staleHits, misses } = cache.getStats();
  assert.deepEqual({ hits, staleHits, misses }, { hits: 1, staleHits: 1, misses: 2 });
});
