/** With our middleware, garbage collection neither cancels a body nor loses an abort signal. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import test from 'node:test';

import { collectGarbage, runFinalizers, untilCollected } from '../lib/garbage.mjs';
import { reply, startOrigin } from '../lib/servers/origin.mjs';
import { until } from '../lib/wait.mjs';
import { load } from './lib/apps.mjs';

const { Hono } = await load('hono');
const { fastify } = await load('fastify');
const { TTLCache } = await load('tidecache');
const { createCache } = await load('tidecache/http');
const forHono = await load('tidecache/hono');
const forFastify = await load('tidecache/fastify');

const newCache = () => createCache({ shared: true, storage: 'memory' });
const FRESH = { 'cache-control': 's-maxage=600' };
const startTides = (t, headers) =>
  startOrigin(t, (_, response) => reply(response, headers, 'high tide'));

test('responseCache of Fastify stores a proxied body that a slow hook delays', async (t) => {
  const origin = await startTides(t, FRESH);
  const app = fastify();
  await app.register(forFastify.responseCache, { cache: newCache() });
  app.addHook('onSend', (_, __, payload) => runFinalizers().then(() => payload));
  app.get('/', () => fetch(origin.url));
  for (let visit = 0; visit < 2; visit++) assert.equal((await app.inject('/')).body, 'high tide');
  assert.equal(origin.asked.length, 1);
});

test('responseCache of Hono does not keep the env of a handler that never ends', async () => {
  const app = new Hono();
  app.use(forHono.responseCache(app, newCache())).get('/ready', (context) => context.text('a'));
  let env;
  app.get('/', (context) => {
    env = new WeakRef(context.env);
    return new Promise(() => {});
  });
  await app.request('/ready');
  void app.request('/', {}, {});
  await until('the handler runs', () => env !== undefined);
  await untilCollected('the env', [env]);
  assert.equal((await app.request('/ready')).status, 200);
});

for (const [method, headers] of [
  ['POST', {}],
  ['GET', { 'cache-control': 'no-store' }],
  ['GET', FRESH],
]) {
  const what = `${method} with ${headers['cache-control'] ?? 'no lifetime'}`;
  test(`responseCache of Hono passes on the proxied body of a ${what}`, async (t) => {
    const origin = await startTides(t, headers);
    const app = new Hono();
    app.use((_, next) => next().then(runFinalizers));
    app.use(forHono.responseCache(app, newCache()));
    app.all('/', () => fetch(origin.url));
    const response = await app.request('/', { method });
    await runFinalizers();
    assert.equal(await response.text(), 'high tide');
  });
}

/**
 * Returns a function that resolves with only the body of a `fetch`, and one that lets Node collect
 * the first `Response`, which cancels its body.
 */
async function downloads(t) {
  const origin = await startTides(t, {});
  const responses = [];
  const bodies = [];
  const download = async () => {
    responses.push(await fetch(origin.url));
    bodies.push(responses.at(-1).body);
    return bodies.at(-1);
  };
  const collectFirst = async () => {
    if (responses.length > 1) return;
    responses[0] = undefined;
    await until('Node has cancelled the body', () => {
      collectGarbage();
      return Readable.isDisturbed(bodies[0]);
    });
  };
  return { origin, download, collectFirst };
}

for (const [name, place] of [
  ['responseCache', 'the handler'],
  ['responseCache', 'a hook'],
  ['routeCache', 'the handler'],
]) {
  test(`${name} of Fastify does not store a body that is cancelled in ${place}`, async (t) => {
    const { origin, download, collectFirst } = await downloads(t);
    const app = fastify();
    const preHandler = name === 'routeCache' ? forFastify.routeCache(new TTLCache()) : [];
    if (name === 'responseCache') await app.register(forFastify[name], { cache: newCache() });
    if (place === 'a hook') app.addHook('onSend', collectFirst);
    app.get('/', { preHandler }, async (_, reply) => {
      const body = await download();
      if (place === 'the handler') await collectFirst();
      return reply.headers(FRESH).send(body);
    });
    for (const body of ['', 'high tide', 'high tide']) {
      assert.equal((await app.inject('/')).body, body);
    }
    assert.equal(origin.asked.length, 2);
  });
}

for (const [control, requests] of [
  ['s-maxage=600', 2],
  ['no-store', 3],
]) {
  test(`responseCache of Hono sends a cancelled body with ${control} only once`, async (t) => {
    const { origin, download, collectFirst } = await downloads(t);
    const app = new Hono();
    app.use((_, next) => next().then(collectFirst));
    app.use(forHono.responseCache(app, newCache()));
    const headers = { 'cache-control': control };
    app.get('/', async (context) => context.body(await download(), 200, headers));
    for (const body of ['', 'high tide', 'high tide']) {
      assert.equal(await (await app.request('/')).text(), body);
    }
    assert.equal(origin.asked.length, requests);
  });
}

test('routeCache of Hono keeps a body whose response outer middleware has copied', async () => {
  const app = new Hono();
  app.use(async (context, next) => {
    await next();
    context.header('server-timing', 'total;dur=1');
    await runFinalizers();
  });
  const cached = forHono.routeCache(new TTLCache(), { ttl: '1h' });
  app.get('/', cached, (context) => context.json(['high tide']));
  assert.equal(await (await app.request('/')).text(), '["high tide"]');
});

test('a Hono handler that streams a refill learns that its client has left', async (t) => {
  const app = new Hono();
  const cache = newCache();
  const onAbort = t.mock.fn();
  app.use(forHono.responseCache(app, cache));
  app.get('/', ({ req }) => {
    const headers = { 'cache-control': 'public, max-age=60', etag: '"1"' };
    if (req.header('if-none-match')) return new Response(null, { status: 304, headers });
    req.raw.signal.addEventListener('abort', onAbort);
    return new Response(new ReadableStream(), { headers: { 'cache-control': 'no-store' } });
  });
  const headers = { 'if-none-match': '"1"' };
  await app.request('/', { headers });
  await cache.settled();
  const client = new AbortController();
  const request = new Request('http://localhost/', { headers, signal: client.signal });
  const reader = (await app.fetch(request)).body.getReader();
  await runFinalizers();
  client.abort();
  assert.deepEqual([request.signal.aborted, onAbort.mock.callCount()], [true, 1]);
  await reader.cancel();
});
