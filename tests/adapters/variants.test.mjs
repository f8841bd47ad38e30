/** Both middlewares keep variants apart even by headers that the sent `Vary` does not list. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { load } from './lib/apps.mjs';
import { FRAMEWORKS } from './lib/frameworks.mjs';
import { serveHono } from '../lib/servers/hono-server.mjs';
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

/**
 * Sends `requests`, and resolves with the number of the handler run that answered each. Asserts
 * that clients get only the handler's `Vary`, which is in `own`.
 */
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
    const withPort = { host: 'shop.test:81' };
    await send({}, forwarded('shop.test'), forwarded('tea.test:81, proxy'));
    assert.deepEqual(await keysOf(cache), [
      'page1:http shop.test shop.test /',
      'page1:http shop.test#tea.test%3A81%2C%20proxy shop.test /',
    ]);
    await send(withPort, { ...withPort, ...forwarded(withPort.host) });
    assert.equal((await keysOf(cache)).length, 3);
  });
}

for (const name of Object.keys(FRAMEWORKS)) {
  test(`responseCache in ${name}: X-Forwarded-Host equal to Host is no variant`, async (t) => {
    const all = [forwarded('localhost'), {}, forwarded('localhost')];
    assert.equal(await runsFor(t, APPS[`responseCache in ${name}`], {}, all), '111');
  });

  test(`responseCache in ${name}: a 304 removes no name from the stored Vary`, async (t) => {
    const fields = { 'cache-control': 'max-age=0, stale-while-revalidate=600', etag: '"a"' };
    const whole = { ...fields, vary: 'Origin, Accept-Language' };
    const handler = (headers) =>
      headers['if-none-match']
        ? { status: 304, body: null, fields }
        : { body: headers['accept-language'] ?? 'any', fields: whole };
    const send = await APPS[`responseCache in ${name}`](t, handler, { vary: 'Origin' });
    for (const headers of [{}, {}, {}, DE, DE, DE, EN]) {
      const response = await send(headers);
      assert.equal(response.body, headers['accept-language'] ?? 'any');
      assert.equal(response.fields.vary, whole.vary);
    }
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

for (const [status, own] of [
  [200, {}],
  [200, { vary: 'X-Inertia' }],
  [304, { vary: 'X-Inertia' }],
]) {
  const refresh = `a ${status} ${own.vary ? 'with' : 'without'} Vary`;
  test(`responseCache in Hono: a refresh by ${refresh} keeps the outer app's Vary`, async (t) => {
    const { Hono } = await load('hono');
    const { responseCache } = await load('tidecache/hono');
    const cache = createCache({ shared: true, storage: 'memory' });
    const fields = {
      'cache-control': 'public, max-age=0, stale-while-revalidate=600',
      etag: '"a"',
      ...own,
    };
    const app = new Hono();
    app.use(responseCache(app, cache));
    app.get('/', (context) =>
      status === 304 && context.req.header('if-none-match')
        ? context.body(null, 304, fields)
        : context.text(context.req.header('accept-language'), 200, fields),
    );
    const server = await serveHono({
      fetch(request, env) {
        env.outgoing.setHeader('vary', 'Accept-Language');
        return app.fetch(request, env);
      },
    });
    t.after(() => server.close().closeAllConnections());
    const hits = [];
    for (const headers of [DE, DE, EN, DE, EN]) {
      const response = await ask(server.address(), '/', headers);
      assert.equal(response.body, headers['accept-language']);
      hits.push(response.fields['cache-status'].includes(';hit'));
      await cache.settled();
    }
    assert.deepEqual(hits, [false, true, false, true, true]);
  });
}
