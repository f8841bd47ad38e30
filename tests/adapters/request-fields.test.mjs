/** In both middlewares, every header and cookie keeps responses apart unless it is ignored. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { turn } from '../lib/tools.mjs';
import { load } from './lib/apps.mjs';
import { FRAMEWORKS } from './lib/frameworks.mjs';
import { ROUTE_APPS } from './lib/route-apps.mjs';
import { ask } from './lib/route-client.mjs';

const { TTLCache } = await load('tidecache');
const { analyticsCookies } = await load('tidecache/express');
const { createCache } = await load('tidecache/http');

const PUBLIC = 'public, max-age=60';

/** Each starts an app whose `handler` is cached, and resolves with a function that asks it. */
const CACHES = {};
for (const name of ['Express 5', 'Hono', 'Fastify']) {
  CACHES[`routeCache in ${name}`] = async (t, options, handler) => {
    const given = { cache: new TTLCache(), options: { ignoreHeaders: [], ...options }, handler };
    const server = await ROUTE_APPS[name](given);
    t.after(server.stop);
    return (headers, url = '/') => ask(server, url, headers).finally(turn);
  };
}
for (const [name, start] of Object.entries(FRAMEWORKS)) {
  CACHES[`responseCache in ${name}`] = async (_, options, handler) => {
    const cache = createCache({ shared: true, storage: 'memory', ...options });
    const send = await start(cache, handler);
    return (headers, url) => send(headers, { url }).finally(() => cache.settled());
  };
}

/** Resolves with a function that sends requests in turn, and joins the numbers of their runs. */
async function counting(start, t, options = {}, control = PUBLIC, more = {}) {
  let runs = 0;
  const fields = { 'cache-control': control, ...more };
  const send = await start(t, options, () => ({ body: `${++runs}`, fields }));
  return async (...all) => {
    const bodies = [];
    for (const headers of all) bodies.push((await send(headers)).body);
    return bodies.join(' ');
  };
}

/** Returns what is logged as a warning from now on. */
function warningsOf(t) {
  const { mock } = t.mock.method(console, 'warn', () => {});
  return () => mock.calls.map((call) => call.arguments[0]);
}

const cookies = (...all) => all.map((cookie) => ({ cookie }));
const numbered = (count, headersOf) => Array.from({ length: count }, (_, at) => headersOf(at));

/** Headers that may choose a page, each with two values. */
const DECISIVE = [
  ...['x-api-key', 'x-tenant', 'accept', 'accept-language', 'origin', 'hx-request'],
  ...['x-forwarded-user', 'x-forwarded-host', 'cf-access-authenticated-user-email', 'cf-ipcountry'],
  ...['x-amzn-oidc-identity', 'x-ms-client-principal', 'x-vercel-oidc-token', 'x-client-cert'],
  ...['x-request-id-of-tenant', 'my-user-agent'],
]
  .map((name) => [name, 'a.test', 'b.test'])
  .concat([
    ['forwarded', 'for=10.0.0.1;host=a.test', 'for=10.0.0.1;host=b.test'],
    ['baggage', 'sentry-trace_id=1,tenant=a', 'sentry-trace_id=1,tenant=b'],
  ]);

function testHeaders(start) {
  test('each value of an unlisted header has its own response', async (t) => {
    for (const [name, ...values] of DECISIVE) {
      const get = await counting(start, t, {}, 's-maxage=60');
      const all = [...values.map((value) => ({ [name]: value })), {}];
      assert.equal(await get(...all, ...all), '1 2 3 1 2 3', name);
    }
  });

  test('the order of the headers does not matter', async (t) => {
    const get = await counting(start, t);
    assert.equal(await get({ a: '1', b: '2' }, { b: '2', a: '1' }, { a: '2', b: '1' }), '1 1 2');
  });

  test('a header that has only ignored parts counts as none', async (t) => {
    const get = await counting(start, t);
    const parts = [{}, { forwarded: 'for=10.0.0.1' }, { baggage: 'sentry-trace_id=1' }];
    const all = ['a', 'b'].flatMap((name) => parts.map((one) => ({ 'x-shop': name, ...one })));
    assert.equal(await get(...all), '1 1 1 2 2 2');
  });

  test('ignoreHeaders: takes names in any case and with *, and Vary adds one back', async (t) => {
    const options = { ignoreHeaders: ['X-Hop', 'x-edge-*', 'x.y'] };
    const all = [{ 'x-hop': '1' }, { 'x-hop': '2', 'x-edge-id': '1' }, { 'x-y': '1' }];
    assert.equal(await (await counting(start, t, options))(...all), '1 1 2');
    const varied = await counting(start, t, options, PUBLIC, { vary: 'X-Hop' });
    assert.equal(await varied(...all, ...all), '1 2 3 1 2 3');
  });

  test('ignoreHeaders: only their exact names ignore Cookie and Authorization', async (t) => {
    warningsOf(t);
    const all = [{}, { cookie: 'a=1' }, { authorization: 'a' }, { 'x-hop': '1' }];
    for (const [ignoreHeaders, expected] of [
      [['*'], '1 2 3 1'],
      [['Cookie'], '1 1 2 3'],
      [['authorization'], '1 2 1 3'],
    ]) {
      assert.equal(await (await counting(start, t, { ignoreHeaders }))(...all), expected);
    }
  });
}

function testManySets(start) {
  test('after 200 sets of headers, a new set is cached once it repeats a URL', async (t) => {
    warningsOf(t);
    let runs = -200;
    const send = await start(t, {}, async () => {
      const body = `${++runs}`;
      await turn();
      return { body, fields: { 'cache-control': PUBLIC } };
    });
    const get = async (id, url) => (await send({ 'x-hop': `${id}` }, url)).body;
    for (let id = 1; id <= 200; id++) await get(id);
    const bodies = [await get(200)];
    for (const page of 'abcbbdd') bodies.push(await get('new', `/?${page}`));
    assert.equal(bodies.join(' '), '0 1 2 3 4 4 5 5');
    // A burst still shares a run, whether it has the set's first request or follows it.
    await Promise.all(numbered(8, () => get('burst')));
    assert.equal(runs, 7);
    await get('later');
    await Promise.all(numbered(8, () => get('later')));
    assert.equal(runs, 9);
  });
}

function testCredentials(start) {
  test('no cookie is ignored by default', async (t) => {
    warningsOf(t);
    const get = await counting(start, t);
    assert.equal(
      await get(...cookies('_ga=1', '_ga=2'), {}, ...cookies('_ga=1', '=a')),
      '1 2 3 4 5',
    );
  });

  test('ignoreCookies: a request is anonymous only if it has no other cookie', async (t) => {
    warningsOf(t);
    const get = await counting(start, t, { ignoreCookies: analyticsCookies });
    assert.equal(await get(...cookies('_ga=1', '_ga=2; _ga_K7=a; AWSALB=b;'), {}), '1 1 1');
    const own = ['_ga=1; id=a', '_ga=1, id=a', 'id=_ga', '_GA=1', '_gateway=a', 'my_ga=1', 'a'];
    assert.equal(await get(...cookies(...own)), '2 3 4 5 6 7 8');
  });

  test('credentials are crossed only with s-maxage, or public and a stale window', async (t) => {
    warningsOf(t);
    for (const name of ['cookie', 'authorization']) {
      const [ada, bob] = ['id=ada', 'id=bob'].map((value) => ({ [name]: value }));
      for (const [control, expected] of [
        [PUBLIC, '1 2 3 4'],
        ['max-age=60, stale-while-revalidate=60', '1 2 3 4'],
        [`${PUBLIC}, note=", s-maxage=60"`, '1 2 3 4'],
        ['s-maxage=60', '1 1'],
        [`${PUBLIC}, stale-if-error=60`, '1 1'],
      ]) {
        const get = await counting(start, t, {}, control);
        const all = expected === '1 1' ? [ada, bob] : [ada, bob, {}, ada];
        assert.equal(await get(...all), expected, `${name}: ${control}`);
      }
    }
  });
}

for (const [name, start] of Object.entries(CACHES)) {
  describe(name, () => [testHeaders, testManySets, testCredentials].forEach((it) => it(start)));
}

for (const [name, id] of [
  ['routeCache in Hono', 'x-route-hop'],
  ['responseCache in Hono', 'x-response-hop'],
]) {
  test(`${name}: one warning names an unlisted request id, without a value`, async (t) => {
    const said = warningsOf(t);
    const get = await counting(CACHES[name], t);
    await get(...numbered(250, (at) => ({ [id]: `secret${at}`, accept: 'text/html' })));
    assert.equal(said().length, 1);
    assert.match(said()[0], new RegExp(`each had a new ${id}\\. .*ignoreHeaders`));
    assert.doesNotMatch(said()[0], /secret/);
  });
}

test('each adapter exports the same analyticsCookies, which cannot be changed', async () => {
  for (const name of ['express', 'hono', 'fastify']) {
    const list = (await load(`tidecache/${name}`)).analyticsCookies;
    assert.deepEqual([list, Object.isFrozen(list)], [analyticsCookies, true]);
  }
});
