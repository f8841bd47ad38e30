/** The adapters answer alike by the cache's shortcut and by its `fetch`. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';

import '../../lib/untracked.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';

const { createCache } = await load('tidecache/http');
const forHono = await load('tidecache/hono');
const forFastify = await load('tidecache/fastify');
const { Hono } = await load('hono');
const { fastify } = await load('fastify');

mock.method(console, 'warn', () => undefined);
const sharedCache = (options) => createCache({ shared: true, storage: 'memory', ...options });
const STORED = { 'cache-control': 's-maxage=60' };

/** Returns a cache whose shortcut the adapters cannot see. */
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
    // Fastify answers a write before the cache has begun to remove what it made invalid.
    await new Promise(setImmediate);
    await cache.settled();
    // An error may be refused for more than one reason.
    const isError = step.response.status === 500;
    const seen = events.splice(0).map((one) => (isError ? one.type : one));
    trace.push({ step, answer, seen, stats: cache.stats() });
  }
  return trace;
}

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
  assert.equal(made.headers.get('cache-status'), 'tidecache;fwd=uri-miss;fwd-status=200');
});

test('Hono: outer middleware may begin to allow what a route never stored', async () => {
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

test('Hono: a response belongs to the request as it was before the handler', async () => {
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
