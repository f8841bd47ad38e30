/** What keeps responses apart in both middlewares, although the `Vary` that is sent lacks it. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { load } from './lib/apps.mjs';
import { FRAMEWORKS } from './lib/frameworks.mjs';
import { serveHono } from './lib/hono-server.mjs';
import { CHAINS, counting, keysOf } from './lib/route-chains.mjs';
import { ask } from './lib/route-client.mjs';

const { TTLCache } = await load('tidecache');
const { createCache } = await load('tidecache/http');

const SHARED = { 'cache-control': 's-maxage=60' };
const forwarded = (host) => ({ 'x-forwarded-host': host });
const [DE, EN] = ['de', 'en'].map((language) => ({ 'accept-language': language }));

/** Each starts an app whose first middleware sets `before`, and resolves with its `send`. */
const APPS = {};
for (const [name, start] of Object.entries(CHAINS)) {
  APPS[`routeCache in ${name}`] = async (t, handler, before = {}) => {
    const first = ({ set }) => Object.entries(before).forEach((field) => set(...field));
    const server = await start(t, [first, { cache: new TTLCache() }], handler);
    return (headers) => ask(server, '/', headers);
  };
}
for (const [name, start] of Object.entries(FRAMEWORKS)) {
  APPS[`responseCache in ${name}`] = async (_, handler, before) => {
    const cache = createCache({ shared: true, storage: 'memory' });
    const send = await start(cache, handler, before);
    return (headers) => send(headers).finally(() => cache.settled());
  };
}

/** Resolves with the number of the run that has answered each request. Clients get only `own`. */
async function runsFor(t, start, { before, own = {} }, requests) {
  let runs = 0;
  const send = await start(t, () => ({ body: `${++runs}`, fields: { ...SHARED, ...own } }), before);
  let bodies = '';
  for (const headers of requests) {
    const { body, fields } = await send(headers);
    assert.equal(fields.vary, own.vary);
    bodies += body;
  }
  return bodies;
}

for (const [name, start] of Object.entries(APPS)) {
  describe(name, () => {
    const own = { vary: 'X-Inertia' };

    test('the Vary of earlier middleware counts if the handler replaces it', async (t) => {
      const all = [DE, EN, { ...DE, 'x-inertia': 'true' }];
      const before = { vary: 'Accept-Language' };
      assert.equal(await runsFor(t, start, { before, own }, [...all, ...all]), '123123');
    });

    test('a replaced Vary: * keeps a response from being stored', async (t) => {
      assert.equal(await runsFor(t, start, { before: { vary: '*' }, own }, [{}, {}, {}]), '123');
    });

    test('each X-Forwarded-Host has its own response, whichever comes first', async (t) => {
      const all = [{}, ...['tea.test', 'coffee.test', 'tea.test, proxy'].map(forwarded)];
      for (const order of [all, all.toReversed()]) {
        assert.equal(await runsFor(t, start, {}, [...order, ...order]), '12341234');
      }
    });
  });
}

for (const [name, start] of Object.entries(CHAINS)) {
  test(`routeCache in ${name}: only another X-Forwarded-Host changes the key`, async (t) => {
    const cache = new TTLCache();
    const send = await counting(start, t, [{ cache }], SHARED);
    await send({}, forwarded('shop.test'), forwarded('tea.test'));
    const hash = '8e0d1543321d97f4b250f007cbdc96a25894c0fc1ef454f3fe58bda0f3368131';
    assert.deepEqual(await keysOf(cache), [
      'page1:http shop.test shop.test /',
      `page1:http shop.test#${hash} shop.test /`,
    ]);
  });
}

for (const name of Object.keys(FRAMEWORKS)) {
  test(`responseCache in ${name}: the URL's own X-Forwarded-Host is no variant`, async (t) => {
    const all = [forwarded('localhost'), {}, forwarded('localhost')];
    assert.equal(await runsFor(t, APPS[`responseCache in ${name}`], {}, all), '111');
  });

  for (const control of ['public, max-age=0', 'public, max-age=0, stale-while-revalidate=600']) {
    test(`responseCache in ${name}: variants outlast a 304 with ${control}`, async (t) => {
      const vary = 'Accept-Language';
      for (const of304 of [{}, { vary }]) {
        let runs = 0;
        const fields = { 'cache-control': control, etag: '"a"' };
        const send = await APPS[`responseCache in ${name}`](t, (headers) =>
          headers['if-none-match']
            ? { status: 304, body: null, fields: { ...fields, ...of304 } }
            : { body: `${++runs}`, fields: { ...fields, vary } },
        );
        let bodies = '';
        for (const headers of [DE, EN, { ...DE, ...forwarded('tea.test') }, DE]) {
          bodies += (await send(headers)).body + (await send(headers)).body;
        }
        assert.equal(bodies, '11223311');
      }
    });
  }
}

test("responseCache in Hono: a refresh keeps the Vary of Node's response", async (t) => {
  const { Hono } = await load('hono');
  const { responseCache } = await load('tidecache/hono');
  const cache = createCache({ shared: true, storage: 'memory' });
  const fields = { 'cache-control': 'public, max-age=0, stale-while-revalidate=600' };
  const app = new Hono();
  app.use(responseCache(app, cache));
  app.get('/', (context) => context.text(context.req.header('accept-language'), 200, fields));
  const server = await serveHono({
    fetch(request, env) {
      env.outgoing.setHeader('vary', 'Accept-Language');
      return app.fetch(request, env);
    },
  });
  t.after(() => server.close().closeAllConnections());
  for (const headers of [DE, DE, EN]) {
    assert.equal((await ask(server.address(), '/', headers)).body, headers['accept-language']);
    await cache.settled();
  }
});
