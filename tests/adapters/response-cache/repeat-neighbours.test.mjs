/**
 * After a 304, the cache repeats the request to get a response that it can store. These tests run
 * that repeat in apps with a connection pool, a refresh token or a rolling session.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { deferred, turn } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { load } from '../lib/apps.mjs';
import { need } from '../lib/route-apps.mjs';

const { CacheFirst, createCache } = await load('tidecache/http');
const forFastify = await load('tidecache/fastify');
const forHono = await load('tidecache/hono');
const { fastify } = await load('fastify');
const { Hono } = await load('hono');
const { setCookie } = await load('hono/cookie');
const { etag } = await load('hono/etag');

const FIELDS = { 'cache-control': 'public, max-age=60', etag: '"1"' };
const POLL = { 'if-none-match': '"1"' };

/**
 * By framework: starts an app, and resolves with a function that sends a request. Before the cache,
 * `site.enter(headers)` runs and may return a cookie value. That cookie is set last, and then
 * `site.leave()` runs.
 */
const APPS = {
  Hono(site) {
    const app = new Hono().use(async (context, next) => {
      const token = await site.enter(context.req.header());
      await next();
      if (token) setCookie(context, 'token', token);
      site.leave?.();
    });
    app.use(etag(), forHono.responseCache(app, site.cached)).get('/', async (context) => {
      const [body, status] = await site.page(context.req.header());
      return context.body(body, status, FIELDS);
    });
    return async (headers) => {
      const response = await app.request('/', { headers });
      return { status: response.status, body: await response.text() };
    };
  },

  async Fastify(site) {
    const app = fastify();
    await app.register(need('@fastify/cookie')).register(need('@fastify/etag'));
    app.addHook('onRequest', async ({ headers }, reply) => {
      const token = await site.enter(headers);
      if (token) reply.setCookie('token', token);
    });
    app.addHook('onResponse', async () => site.leave?.());
    await app.register(forFastify.responseCache, { cache: site.cached });
    app.get('/', async ({ headers }, reply) => {
      const [body, status] = await site.page(headers);
      return reply.code(status).headers(FIELDS).send(body);
    });
    site.app = app;
    return async (headers) => {
      const { statusCode: status, body } = await app.inject({ url: '/', headers });
      return { status, body };
    };
  },
};

/**
 * The cases in which the cache repeats a request: whether middleware or the handler sends the 304,
 * and whether the cache has a strategy.
 */
const WAYS = {
  'a 304 of middleware': {},
  "a handler's 304": { isOwn: true },
  'a 304 of middleware, with a strategy': { hasStrategy: true },
  "a handler's 304, with a strategy": { isOwn: true, hasStrategy: true },
};

function siteOf({ isOwn, hasStrategy }) {
  const cache = createCache({ shared: true, storage: 'memory' });
  const cached = hasStrategy ? { fetch: (app) => cache.fetch(app, new CacheFirst()) } : cache;
  const site = { cache, cached, runs: 0 };
  site.page = async (headers) => {
    site.runs++;
    await site.gate;
    return isOwn && headers['if-none-match'] ? [null, 304] : [headers['x-name'] ?? 'page', 200];
  };
  return site;
}

/** Makes each request of a site hold one of `size` connections. */
function addPool(site, size) {
  const queue = [];
  site.entered = 0;
  site.enter = async () => {
    site.entered++;
    if (size-- <= 0) await new Promise((resolve) => queue.push(resolve));
  };
  site.leave = () => {
    size++;
    queue.shift()?.();
  };
}

function testRepeat(start, way) {
  test('a request is not repeated if its 304 rotates a token', async () => {
    const site = siteOf(way);
    const tokens = [];
    site.enter = ({ cookie }) => `${tokens.push(cookie) + 1}`;
    const get = await start(site);
    assert.equal((await get({ ...POLL, cookie: 'theme=dark; token=1' })).status, 304);
    await site.cache.settled();
    await get({ cookie: 'token=2' });
    assert.deepEqual(tokens, ['theme=dark; token=1', 'token=2']);
  });

  test('a request is repeated if its 304 sets the same cookie again', async () => {
    const site = siteOf(way);
    let finished = 0;
    site.enter = () => '1';
    site.leave = () => finished++;
    const get = await start(site);
    for (let polls = 1; polls <= 5; polls++) {
      await get({ ...POLL, cookie: 'theme=dark; token=1' });
      await until('the repeat has ended', () => finished > polls);
      await site.cache.settled();
    }
    assert.equal(site.runs, 2);
  });

  test('requests stop waiting after 500 ms for a repeat that the pool blocks', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] });
    const site = siteOf(way);
    const { promise, resolve } = deferred();
    site.gate = promise;
    addPool(site, 3);
    const get = await start(site);
    const poll = get(POLL);
    await turnsUntil(() => site.runs === 1);
    const bodies = [];
    for (let visitor = 0; visitor < 6; visitor++) void get().then(({ body }) => bodies.push(body));
    await turnsUntil(() => site.entered === 7);
    resolve();
    await poll;
    await turnsUntil(() => site.entered === 8 || bodies.length === 6);
    t.mock.timers.tick(500);
    await turnsUntil(() => bodies.length === 6);
    assert.deepEqual(bodies, Array(6).fill('page'));
    await site.cache.settled();
    const { runs } = site;
    assert.deepEqual([(await get()).body, site.runs], ['page', runs]);
  });
}

/** Yields to the event loop until `isDone` returns true, without advancing the mocked timers. */
async function turnsUntil(isDone) {
  for (let turns = 0; !isDone(); turns++) {
    assert.ok(turns < 100_000, `${isDone} has not become true without a timer`);
    await turn();
  }
}

for (const [name, start] of Object.entries(APPS)) {
  for (const [title, way] of Object.entries(WAYS)) {
    describe(`${name}, after ${title}`, () => testRepeat(start, way));
  }
}

test("Fastify: a repeat that is held up still has the outer app's Vary", async () => {
  const site = siteOf({ isOwn: true });
  const { promise, resolve } = deferred();
  let finished = 0;
  site.enter = (headers) => (headers['tidecache-inject'] ? promise : undefined);
  site.leave = () => finished++;
  await APPS.Fastify(site);
  await site.app.ready();
  const outer = need('express')().use((request, response) =>
    site.app.routing(request, response.vary('X-Name')),
  );
  const get = async (headers) => {
    const event = { httpMethod: 'GET', path: '/', headers: { host: 'shop.test', ...headers } };
    return (await need('serverless-http')(outer)(event, {})).body;
  };
  await get({ ...POLL, 'x-name': 'ada' });
  // `settled` resolves once the cache has stopped waiting for its blocked background request.
  await site.cache.settled();
  resolve();
  await until('the repeat has ended', () => finished === 2);
  await site.cache.settled();
  assert.deepEqual([await get({ 'x-name': 'ada' }), site.runs], ['ada', 2]);
  assert.equal(await get({ 'x-name': 'bob' }), 'bob');
});

test('Fastify: returning users of @fastify/session refill a public page', async () => {
  for (const way of Object.values(WAYS)) {
    const site = siteOf(way);
    const app = fastify();
    const options = { secret: 's'.repeat(32), cookie: { secure: false, maxAge: 60_000 } };
    await app.register(need('@fastify/cookie')).register(need('@fastify/session'), options);
    await app.register(need('@fastify/etag'));
    await app.register(forFastify.responseCache, { cache: site.cached });
    app.post('/sign-in', async ({ session }) => (session.user = 'ada'));
    app.get('/', async ({ headers }, reply) => {
      const [body, status] = await site.page(headers);
      return reply.code(status).headers(FIELDS).send(body);
    });
    const cookieOf = ({ headers }) => headers['set-cookie'].split(';')[0];
    const cookie = cookieOf(await app.inject({ method: 'POST', url: '/sign-in' }));
    for (let poll = 0; poll < 20; poll++) {
      const response = await app.inject({ url: '/', headers: { ...POLL, cookie } });
      assert.deepEqual([response.statusCode, cookieOf(response)], [304, cookie]);
      await site.cache.settled();
    }
    assert.equal(site.runs, 2);
  }
});
