/**
 * The adapters send the same responses through the cache's shortcut (fast path) and its `fetch`.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { mock, test } from 'node:test';

import '../../lib/untracked.mjs';
import { runFinalizers } from '../../lib/garbage.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { elapse, timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { deferred } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';
import { open } from '../lib/route-client.mjs';

const { createCache, HttpSemantics, NetworkFirst } = await load('tidecache/http');
const forHono = await load('tidecache/hono');
const forFastify = await load('tidecache/fastify');
const { Hono } = await load('hono');
const { fastify } = await load('fastify');

const warn = mock.method(console, 'warn', () => undefined);
const ignoreHeaders = ['key', 'purge', 'x-ms', 'x-stored'];
const sharedCache = (options) =>
  createCache({ shared: true, storage: 'memory', ignoreHeaders, ...options });
const STORED = { 'cache-control': 's-maxage=60' };

/** Wraps a cache to hide its shortcut from the adapters. */
const wrapped = (cache) => ({ fetch: (app) => cache.fetch((request) => app(request)) });

const OPTIONS = [
  {},
  { shared: false },
  { permissive: true, cacheStatus: false },
  { partition: async (request) => request.headers.get('cookie') },
];
const ASKED = [
  { cookie: 'a=1' },
  { authorization: 'b' },
  { 'accept-language': 'fr' },
  { 'if-none-match': '"1"' },
  { 'if-match': '"1"' },
  { 'if-unmodified-since': new Date(0).toUTCString() },
  { pragma: 'no-cache' },
  { range: 'bytes=1-2' },
  ...['no-cache', 'no-store', 'max-stale', 'only-if-cached'].map((one) => ({
    'cache-control': one,
  })),
];
const CONTROLS = ['s-maxage=60', 'max-age=60', 'public, max-age=60', 'no-transform', 'private'];
const ANSWERED = [
  { vary: 'Accept-Language' },
  { 'set-cookie': 'b=2' },
  { age: '7' },
  { 'cache-status': 'upstream;hit' },
  { 'x-before': 'changed' },
];

/** Returns a request, the handler's response to it, and the time that passes before it. */
function stepOf(random, step) {
  const some = (all, chance) => Object.assign({}, ...all.filter(() => random.happens(chance)));
  const status = random.pick([200, 200, 200, 200, 204, 302, 404, 500]);
  const fields = { 'cache-control': random.pick(CONTROLS), etag: '"1"', ...some(ANSWERED, 0.2) };
  const method = random.happens(0.85) ? 'GET' : random.pick(['HEAD', 'POST']);
  return {
    headers: method === 'POST' ? {} : some(ASKED, 0.08),
    url: random.pick(['/', '/', '/a?b', `/${step}`]),
    method,
    response: { status, fields, body: status === 204 ? null : `é ${step}` },
    ms: random.pick([0, 0, 500, 1_000, 30_000]),
  };
}

/** Resolves with the responses, events and counters after each step. */
async function traceOf(steps, start, options, wrap) {
  let [now, step] = [1e12];
  const [trace, events] = [[], []];
  const cache = sharedCache({
    ...options,
    clock: { now: () => now },
    on: (one) => events.push(one),
  });
  const ask = await start(wrap(cache), () => step.response, { 'x-before': 'set' });
  for (step of steps) {
    now += step.ms;
    const answer = await ask(step.headers, step);
    delete answer.fields.date;
    // Fastify reports these requests itself, for which a wrapper hides the cache's name.
    const isSkipped = start === FRAMEWORKS.Fastify && step.method !== 'GET';
    if (isSkipped) delete answer.fields['cache-status'];
    // Fastify responds to a write before the cache starts to remove the invalidated responses.
    await new Promise(setImmediate);
    await cache.settled();
    // The cache may have several reasons not to store a 500, so only event types are compared.
    const isError = step.response.status === 500;
    const seen = events.splice(0).map((one) => (isError ? one.type : one));
    trace.push({ step, answer, seen, stats: cache.stats() });
  }
  return trace;
}

// This comes first, because a process gets the warning only once.
test('a private response to a request with a cookie causes no warning', async () => {
  const fields = { 'cache-control': 'private, max-age=60' };
  const ask = await FRAMEWORKS.Hono(sharedCache(), () => ({ body: 'mine', fields }));
  for (const url of ['/1', '/2', '/3']) await ask({ cookie: 'a=1' }, { url });
  assert.equal(warn.mock.callCount(), 0);
});

for (const [name, start] of Object.entries(FRAMEWORKS)) {
  test(`${name}: responses, events and counters are the same without the shortcut`, async () => {
    await forSeeds(longer(1, 3), async (random) => {
      for (const options of OPTIONS) {
        const steps = Array.from({ length: 80 }, (_, step) => stepOf(random, step));
        const actual = await traceOf(steps, start, options, (cache) => cache);
        const expected = await traceOf(steps, start, options, wrapped);
        expected.forEach((one, at) => assert.deepEqual(actual[at], one));
        assert.ok(actual.at(-1).stats.hits > 0);
      }
    });
  });

  test(`${name}: requests for a new URL share one call, unless it is purged meanwhile`, async () => {
    const cache = sharedCache();
    let calls = 0;
    const ask = await start(cache, async ({ purge }) => {
      await (purge ? cache.clear() : new Promise(setImmediate));
      return { body: `call ${++calls}`, fields: STORED };
    });
    await ask();
    const all = await Promise.all([1, 2, 3].map(() => ask({}, { url: '/new' })));
    assert.deepEqual(
      all.map(({ body }) => body),
      Array(3).fill('call 2'),
    );
    await ask({ purge: 'yes' }, { url: '/purged' });
    await cache.settled();
    assert.equal(cache.stats().entries, 0);
  });
}

test('Hono: a response that is not stored passes untouched', async () => {
  const app = new Hono();
  let made;
  app.use(forHono.responseCache(app, sharedCache()));
  app.get('/:id', () => (made = new Response('page')));
  await app.request('/1');
  await app.request('/2');
  assert.equal(await app.request('/3'), made);
  assert.equal(
    made.headers.get('cache-status'),
    'tidecache;fwd=uri-miss;fwd-status=200;detail=no-lifetime',
  );
});

test('Hono: a route is stored once outer middleware starts to add a lifetime', async () => {
  for (const readsBody of [false, true]) {
    const [app, cache] = [new Hono(), sharedCache()];
    let calls = 0;
    app.use(async (context, next) => {
      await next();
      if (readsBody) context.res = new Response(`${await context.res.text()}0`);
      if (calls > 2) context.header('Cache-Control', 's-maxage=60');
    });
    app.use(forHono.responseCache(app, cache));
    app.get('/', (context) => context.json(++calls));
    for (const expected of readsBody ? [10, 20, 30, 40, 40] : [1, 2, 3, 3]) {
      assert.equal(await (await app.request('/')).json(), expected);
      await cache.settled();
    }
  }
});

test('Hono: Vary uses the request headers from before the handler changed them', async () => {
  const [app, cache] = [new Hono(), sharedCache()];
  app.use(forHono.responseCache(app, cache));
  app.get('*', (context) => {
    const key = context.req.header('key') ?? 'nobody';
    context.req.raw.headers.delete('key');
    return context.text(key, 200, { ...STORED, vary: 'key' });
  });
  for (const url of ['/1', '/2']) {
    await (await app.request(url, { headers: { key: 'ada' } })).text();
    await cache.settled();
    assert.equal(await (await app.request(url)).text(), 'nobody');
  }
});

test('Fastify: a hook that overwrites a payload does not change the stored one', async () => {
  const [app, cache] = [fastify(), sharedCache()];
  await app.register(forFastify.responseCache, { cache });
  app.addHook('onSend', async (_, __, payload) => payload.reverse());
  app.get('*', (_, reply) => reply.headers(STORED).send(Buffer.from('abc')));
  for (const url of ['/1', '/2', '/2', '/2']) {
    assert.equal((await app.inject(url)).body, 'cba');
    await cache.settled();
  }
  assert.equal(cache.stats().hits, 2);
});

/** Returns a step for `traceOf`: a GET of `url`, and the handler's response to it. */
function visit(url, { headers = {}, status = 200, fields = STORED, ms = 0 } = {}) {
  const response = { status, fields, body: status === 204 ? null : url };
  return { url, method: 'GET', headers, response, ms };
}

test('edge cases are the same without the shortcut, too', async () => {
  const asking = (control) => ({ headers: { 'cache-control': control } });
  const minute = { fields: { 'cache-control': 'max-age=60' } };
  const as = (cookie) => ({ ...minute, headers: { cookie } });
  for (const [options, ...steps] of [
    [{}, visit('/a', asking('only-if-cached')), visit('/', asking('no-cache'))],
    [{}, visit('/a', minute), visit('/a', { ...asking('max-stale'), ms: 60_000 })],
    [
      { permissive: true },
      visit('/a', minute),
      visit('/a', { ...asking('max-stale'), ms: 60_000 }),
    ],
    [{}, visit('/a', { status: 204 }), visit('/a')],
    [{}, visit('/a', { fields: { 'cache-control': 'no-store' } })],
    [{ shared: false }, visit('/a', as('a=1')), visit('/a', as('a=2')), visit('/a')],
    [{ cacheStatus: false }, visit('/')],
    [{ maxEntries: 2, evictionPolicy: 'lru' }, visit('/a'), visit('/'), visit('/b'), visit('/')],
  ]) {
    const trace = (wrap) => traceOf([visit('/'), ...steps], FRAMEWORKS.Hono, options, wrap);
    assert.deepEqual(await trace((cache) => cache), await trace(wrapped));
  }
});

/**
 * Starts a Hono app, and warms its cache up with one request. Each response body is the number of
 * earlier handler calls.
 */
async function startCounting(cache, strategy) {
  let calls = 0;
  const handler = () => ({ body: `${calls++}`, fields: STORED });
  const ask = await FRAMEWORKS.Hono({ fetch: (app) => cache.fetch(app, strategy) }, handler);
  const get = async (url) => {
    const { body } = await ask({}, { url });
    await cache.settled();
    return body;
  };
  await get('/');
  return { ask, get };
}

test('a strategy and its options apply to each request', async () => {
  const plugins = [{ cachedResponseWillBeUsed: () => null }];
  for (const [strategy, expected] of [
    [new HttpSemantics(), '1 1 2'],
    [new NetworkFirst(), '1 2 3'],
    [new HttpSemantics({ plugins }), '1 2 3'],
    [new HttpSemantics({ matchOptions: { ignoreSearch: true } }), '1 1 1'],
  ]) {
    const { get } = await startCounting(sharedCache(), strategy);
    assert.equal([await get('/a?1'), await get('/a?1'), await get('/a?2')].join(' '), expected);
  }
});

test('a cache that wraps the app sees each of its responses', async () => {
  const cache = sharedCache();
  const keepingOut = (app) => async (request) => {
    const response = await app(request);
    response.headers.set('cache-control', 'private');
    return response;
  };
  const { get } = await startCounting({
    fetch: (app) => cache.fetch(keepingOut(app)),
    settled: () => cache.settled(),
  });
  assert.deepEqual([await get('/a'), await get('/a')], ['1', '2']);
});

test('Hono: what cache.fetch has stored does not answer a request to the app', async () => {
  const cache = sharedCache();
  const { get } = await startCounting(cache);
  const origin = async () => new Response('of another server', { headers: STORED });
  await (await cache.fetch(origin)('http://localhost/a')).text();
  await cache.settled();
  assert.equal(await get('/a'), '1');
});

test('a closed cache serves nothing', async () => {
  const cache = sharedCache();
  const { get } = await startCounting(cache);
  const closing = cache.close();
  assert.equal(await get('/'), '1');
  await closing;
});

test('Hono: a page on disk is served, and is deleted before a POST is answered', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'tidecache-shortcut-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [directory, copy] = ['cache', 'copy'].map((name) => path.join(root, name));
  const cache = sharedCache({ storage: { directory } });
  const { ask, get } = await startCounting(cache);
  assert.deepEqual([await get('/a'), await get('/a')], ['1', '1']);
  await ask({}, { url: '/a', method: 'POST' });
  cpSync(directory, copy, { recursive: true });
  const next = sharedCache({ storage: { directory: copy } });
  const restarted = await FRAMEWORKS.Hono(next, () => ({ body: 'new', fields: STORED }));
  const bodies = [(await restarted({}, { url: '/a' })).body, (await restarted()).body];
  assert.deepEqual(bodies, ['new', '0']);
  await Promise.all([cache.close(), next.close()]);
});

virtualTest('requests wait only once for a page that is not stored', async () => {
  const ask = await FRAMEWORKS.Hono(sharedCache(), () => elapse(100).then(() => ({ body: 'a' })));
  const burst = (url) => timeOf(() => Promise.all([ask({}, { url }), ask({}, { url })]));
  await ask();
  assert.ok((await burst('/new')) < 300);
  await ask({}, { url: '/known' });
  assert.ok((await burst('/known')) < 200);
});

virtualTest(
  'a slow page that may not be stored removes one that was stored meanwhile',
  async () => {
    const cache = sharedCache();
    const ask = await FRAMEWORKS.Hono(cache, async (asked) => {
      await elapse(Number(asked['x-ms'] ?? 1));
      return { body: 'page', fields: asked['x-stored'] ? STORED : { 'cache-control': 'no-store' } };
    });
    await ask();
    const slow = ask({ 'x-ms': '100' });
    await ask({ 'x-stored': 'yes' });
    await elapse(10);
    assert.equal(cache.stats().entries, 1);
    await slow;
    await cache.settled();
    assert.equal(cache.stats().entries, 0);
  },
);

test('Hono: waitUntil keeps a handler alive that other requests may wait for', async () => {
  const [app, running, answer, work] = [new Hono(), deferred(), deferred(), []];
  app.use(forHono.responseCache(app, sharedCache()));
  app.get('/slow', () => (running.resolve(), answer.promise));
  await app.request('/');
  const asking = app.request('/slow', {}, {}, { waitUntil: (one) => work.push(one) });
  await running.promise;
  assert.ok(work.length > 0);
  answer.resolve(new Response('page'));
  await Promise.all([asking, ...work]);
});

virtualTest('Hono: no request waits for a response that the cache has failed to take', async () => {
  const app = new Hono();
  let hasRun = false;
  app.use(forHono.responseCache(app, sharedCache()));
  app.get('/a', (context) => ((hasRun = true), context.text('page', 200, STORED)));
  await app.request('/');
  const waitUntil = () => {
    if (hasRun) throw new Error('the request is over');
  };
  assert.equal(await (await app.request('/a', {}, {}, { waitUntil })).text(), 'page');
  assert.ok((await timeOf(() => app.request('/a'))) < 100);
});

test('Fastify: a stream that the cache has failed to take is not kept in memory', async (t) => {
  const [app, stream] = [fastify({ forceCloseConnections: true }), new PassThrough()];
  await app.register(forFastify.responseCache, { cache: sharedCache() });
  // The `Request` constructor throws for this header value, which is not Latin-1.
  const onRequest = async ({ headers }) => void (headers['x-name'] = '潮');
  app.get('/', () => 'first');
  app.get('/a', { onRequest }, (_, reply) => reply.headers(STORED).send(stream));
  await app.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => app.close());
  await app.inject('/');
  const bytesInUse = () => runFinalizers().then(() => process.memoryUsage().arrayBuffers);
  const [before, megabyte] = [await bytesInUse(), Buffer.alloc(1 << 20)];
  for (let at = 0; at < 24; at++) stream.write(megabyte);
  const [response] = await once(open(app.server.address(), '/a'), 'response');
  let received = 0;
  response.on('data', ({ length }) => (received += length));
  await until('the client has all that was written', () => received === 24 << 20);
  assert.ok((await bytesInUse()) - before < 16 << 20);
  stream.end();
  await once(response, 'end');
});
