/** A response is not shared if its request got something added that the cache has not seen. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import nodeHttp from 'node:http';
import http2 from 'node:http2';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import test, { mock } from 'node:test';

import nodeFetch from 'node-fetch';
import * as undici from 'undici';

import { untilCollected } from '../../lib/garbage.mjs';
import { load, loadFresh } from '../../lib/package.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { deferred, turn } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';

const http = await load('tidecache/http');

const warn = mock.method(console, 'warn', () => undefined);

const MINUTE = { 'cache-control': 'max-age=60' };
const PUBLIC = { 'cache-control': 'public, max-age=60' };

const user = new AsyncLocalStorage();
const tokenIn = (name) => (user.getStore() === 'guest' ? {} : { [name]: user.getStore() });

/** Returns a `fetch` that adds the headers which `more` returns. */
const adding = (more, send = fetch) => {
  return ({ url, headers }) =>
    send(url, { headers: { ...Object.fromEntries(headers), ...more() } });
};
const withToken = (name = 'authorization', send = fetch) => adding(() => tokenIn(name), send);

/** Starts an API that answers with the user whom it finds anywhere in the request. */
async function startApi(t, fields = MINUTE) {
  const api = await startOrigin(t, ({ url, headers, rawHeaders }, response) => {
    const name = /\b(ada|bob|eve)\b/.exec(`${url} ${rawHeaders.join(' ')}`)?.[0] ?? 'guest';
    if (url.startsWith('/moved')) return reply(response, { location: '/me?sig=1' }, '', 302);
    if (url.startsWith('/locked') && name === 'guest') return reply(response, {}, '', 401);
    const isSame = 'if-none-match' in headers;
    return reply(response, { ...api.fields, 'x-for': name }, name, isSame ? 304 : 200);
  });
  return Object.assign(api, { fields });
}

async function setUp(
  t,
  network,
  { fields, strategy, at = '/me', library = http, ...options } = {},
) {
  const api = await startApi(t, fields);
  const cache = library.createCache(options);
  const cachedFetch = cache.fetch(network, strategy);
  const ask = (name, init) => user.run(name, () => cachedFetch(api.url + at, init));
  const get = async (name, init) => (await ask(name, init)).text();
  /** Asks as each user in turn. Resolves with the answers and the number of requests so far. */
  const answers = async (...names) => {
    const got = [];
    for (const name of names) got.push(await get(name).finally(() => cache.settled()));
    return `${got.join(' ')}, ${api.asked.length}`;
  };
  return { api, cache, ask, get, answers };
}

/** Returns a `fetch` whose dispatcher changes the options of each request. */
function intercepting(change, dispatcher = new undici.Agent()) {
  const interceptor = (dispatch) => (options, handler) => dispatch(change(options), handler);
  const composed = dispatcher.compose(interceptor);
  return ({ url }) => undici.fetch(url, { dispatcher: composed });
}
const authorized = (options) => ({
  ...options,
  headers: { ...options.headers, ...tokenIn('authorization') },
});

async function byNodeHttp(url, options) {
  const [response] = await once(nodeHttp.get(url, options), 'response');
  return new Response(await text(response), { headers: response.headers });
}

const rebuilt = (network) => async (request) => {
  const response = await network(request);
  return new Response(await response.text(), response);
};

const WITH_USERS = {
  Authorization: withToken(),
  'a cookie': withToken('cookie'),
  'X-Jwt': withToken('x-jwt'),
  'a language': withToken('accept-language'),
  'a header on the request itself': (request) => {
    request.headers.set('x-jwt', user.getStore());
    return fetch(request);
  },
  'a header with undici': withToken('x-jwt', undici.fetch),
  'a header with node-fetch': withToken('x-jwt', nodeFetch),
  'a header with node:http': withToken('x-jwt', byNodeHttp),
  'a list of headers with node:http': ({ url }) =>
    byNodeHttp(url, { headers: ['Host', 'a.test', 'X-Jwt', user.getStore()] }),
  'a header in an interceptor': intercepting(authorized),
  'a query in an interceptor': intercepting((it) => ({ ...it, path: `/me?t=${user.getStore()}` })),
  'a query': ({ url }) => fetch(`${url}?t=${user.getStore()}`),
  'a query with node:http': ({ url }) => byNodeHttp(`${url}?t=${user.getStore()}`),
  'a path': ({ url }) => fetch(`${url}/${user.getStore()}`),
  'a path, in a new Response': rebuilt(({ url }) => fetch(`${url}/${user.getStore()}`)),
  'a path before a redirect': ({ url }) => fetch(new URL(`/moved/${user.getStore()}`, url)),
};

for (const [name, network] of Object.entries(WITH_USERS)) {
  test(`cache.fetch stores no response if the wrapped function adds ${name}`, async (t) => {
    for (const strategy of [undefined, new http.CacheFirst(), new http.StaleWhileRevalidate()]) {
      const { answers, cache, get } = await setUp(t, network, { strategy });
      const names = ['ada', 'bob', 'eve'];
      const expected = name.endsWith('redirect') ? ['guest', 'guest', 'guest'] : names;
      assert.deepEqual(await Promise.all(names.map((one) => get(one))), expected);
      await answers('ada');
      assert.equal(cache.stats().stored, 0);
    }
  });
}

const WITHOUT_USERS = {
  'is fetch': fetch,
  "is undici's fetch": undici.fetch,
  'is node-fetch': nodeFetch,
  'uses node:http': ({ url }) => byNodeHttp(url),
  'sets a User-Agent and Accept': adding(() => ({ 'user-agent': 'a', accept: 'text/plain' })),
  traces: adding(() => ({ traceparent: `${Math.random()}`, baggage: 'sentry-trace_id=1' })),
  'has a monitoring agent': adding(() => ({ 'x-instana-t': `${Math.random()}`, sw8: '1' })),
  'reads the response for a log': rebuilt(fetch),
  'has a dispatcher that looks up the address': rebuilt(
    intercepting((options) => ({
      ...options,
      origin: String(options.origin).replace('127.0.0.1', 'localhost'),
      headers: { ...options.headers, host: new URL(options.origin).host },
    })),
  ),
  'has a dispatcher that retries': intercepting(
    (options) => options,
    new undici.Agent().compose(undici.interceptors.retry()),
  ),
};

for (const [name, network] of Object.entries(WITHOUT_USERS)) {
  test(`cache.fetch keeps its hits if the wrapped function ${name}`, async (t) => {
    const { api, answers, get } = await setUp(t, network, { at: '/me?a=b c' });
    assert.equal(await answers('ada', 'bob'), 'guest guest, 1');
    const own = { headers: { authorization: 'eve', 'x-jwt': '1' } };
    await get('eve', own);
    await get('eve', own);
    assert.equal(api.asked.length, 2);
  });
}

const fetchUrl = (url) => fetch(url);

for (const [name, send, { at = '/me', ...options } = {}] of [
  ['fetch', fetchUrl],
  ['a public response', fetchUrl, { fields: PUBLIC }],
  ['node:http', (url) => byNodeHttp(url)],
  [
    'another spelling of the query',
    (url) => byNodeHttp(url.replace(',', '%2C')),
    { at: '/me?f=a,b' },
  ],
  [
    'a dispatcher',
    (url, given) => intercepting((it) => ({ ...it, origin: new URL(url).origin }))(given),
  ],
  ['a redirect', fetchUrl, { at: '/moved', strategy: new http.CacheFirst() }],
  [
    'a token and a new Response',
    (url) => rebuilt(withToken())({ url, headers: [] }),
    { fields: PUBLIC },
  ],
]) {
  test(`each user reaches the host that the wrapped function chooses: ${name}`, async (t) => {
    const hosts = {
      ada: await startApi(t, options.fields),
      bob: await startApi(t, options.fields),
    };
    const network = (given) => send(hosts[user.getStore()].url + at, given);
    const askedWith = async (more) => {
      await (await setUp(t, network, { at, ...options, ...more })).answers('ada', 'bob', 'bob');
      const isFirst = (line) => decodeURIComponent(line) === `GET ${at}`;
      return Object.values(hosts).map(({ asked }) => asked.splice(0).filter(isFirst).length);
    };
    assert.deepEqual(await askedWith({}), [1, 2]);
    assert.deepEqual(await askedWith({ partition: () => user.getStore() }), [1, 1]);
    assert.deepEqual(await askedWith({ partition: () => 'app' }), [1, 0]);
  });
}

test('a path is the same if a client escapes more of it, as node-fetch 2 does', async (t) => {
  const at = "/O'Brien|1";
  const escaping = (url, options) =>
    byNodeHttp(url.replace("'", '%27').replace('|', '%7C'), options);
  const plain = await setUp(t, ({ url }) => escaping(url), { at });
  assert.equal(await plain.answers('ada', 'bob'), 'guest guest, 1');
  const inQueue = AsyncLocalStorage.snapshot();
  const queueing = withToken('x-jwt', (...given) => inQueue(escaping, ...given));
  assert.equal(await (await setUp(t, queueing, { at })).answers('ada', 'bob'), 'ada bob, 2');
});

test('cache.fetch keeps its hits if the wrapped function retries, or asks others', async (t) => {
  const other = await startApi(t);
  const { answers } = await setUp(t, async (request) => {
    const headers = { authorization: 'of the app' };
    await (await fetch(`${other.url}/settings`, { headers })).text();
    await (await fetch(`${other.url}/me`, { method: 'POST', headers })).text();
    await (await fetch(request)).text();
    return fetch(request, { headers: { 'x-retry-count': '1' } });
  });
  assert.equal(await answers('ada', 'bob'), 'guest guest, 2');
});

test('a token that is added only after a 401, or after a redirect, is noticed', async (t) => {
  const retrying = async (request) => {
    await (await fetch(request)).text();
    return withToken()(request);
  };
  const afterRedirect = intercepting((it) => (it.path.startsWith('/me') ? authorized(it) : it));
  const strategy = new http.CacheFirst();
  for (const [network, at] of [
    [retrying, '/locked'],
    [afterRedirect, '/moved'],
  ]) {
    const { answers } = await setUp(t, network, { at, strategy });
    assert.equal(await answers('ada', 'bob'), 'ada bob, 4');
  }
  for (const network of [fetch, nodeFetch]) {
    const { answers } = await setUp(t, network, { at: '/moved', strategy });
    assert.equal(await answers('ada', 'bob'), 'guest guest, 2', 'a plain redirect is stored');
  }
});

test('a header that a subscriber of undici adds is noticed', async (t) => {
  await (await setUp(t, fetch)).answers('guest');
  const add = ({ request }) => request.addHeader('x-jwt', user.getStore());
  subscribe('undici:request:create', add);
  t.after(() => unsubscribe('undici:request:create', add));
  assert.equal(await (await setUp(t, fetch)).answers('ada', 'bob'), 'ada bob, 2');
});

test('a header that is added with node:http2 is noticed', async (t) => {
  const server = http2.createServer(({ headers }, response) => response.end(headers['x-jwt']));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const session = http2.connect(`http://127.0.0.1:${server.address().port}`);
  t.after(() => (session.destroy(), server.close()));
  const { answers } = await setUp(t, async () => {
    const stream = session.request({ ':path': '/me', ...tokenIn('x-jwt') });
    return new Response(await text(stream), { headers: MINUTE });
  });
  assert.equal(await answers('ada', 'bob'), 'ada bob, 0');
});

test('a host is the same if the client spells out its default port', async (t) => {
  const api = await startApi(t);
  const cache = http.createCache();
  const get = cache.fetch(() => byNodeHttp(`${api.url}/me`, { headers: { host: 'a.test:443' } }));
  await (await get('https://a.test/me')).text();
  await cache.settled();
  assert.equal(cache.stats().stored, 1);
});

test('concurrent requests that undici sends over HTTP/2 are all stored', async (t) => {
  const server = http2.createServer((_, response) => response.writeHead(200, MINUTE).end('body'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  const dispatcher = new undici.H2CClient(url);
  t.after(() => dispatcher.destroy().then(() => server.close()));
  const cache = http.createCache();
  const get = cache.fetch(
    adding(
      () => ({}),
      (to, init) => undici.fetch(to, { ...init, dispatcher }),
    ),
  );
  const all = ['/a', '/a?b'].flatMap((at) => ['ada', 'bob'].map((who) => [at, who]));
  const ask = async ([at, authorization]) =>
    (await get(url + at, { headers: { authorization } })).text();
  await Promise.all(all.map(ask));
  await cache.settled();
  assert.equal(cache.stats().stored, all.length);
});

test('a header that a plugin sets on the request is noticed, whatever sends it', async (t) => {
  const cacheKeyWillBeUsed = ({ request }) => {
    request.headers.set('x-jwt', user.getStore());
    return request;
  };
  const strategy = new http.CacheFirst({ plugins: [{ cacheKeyWillBeUsed }] });
  const { answers } = await setUp(t, async (it) => new Response(it.headers.get('x-jwt')), {
    strategy,
  });
  assert.equal(await answers('ada', 'bob'), 'ada bob, 0');
});

test('the headers of fetchOptions keep users apart, and each user gets hits', async (t) => {
  for (const [name, fields] of [
    ['authorization', MINUTE],
    ['x-jwt', MINUTE],
    ['x-jwt', { ...PUBLIC, vary: 'x-jwt' }],
  ]) {
    const api = await startApi(t, fields);
    const cache = http.createCache();
    const got = [];
    for (const token of ['ada', 'ada', 'bob', 'bob']) {
      const strategy = new http.HttpSemantics({ fetchOptions: { headers: { [name]: token } } });
      got.push(await (await cache.fetch(fetch, strategy)(api.url)).text());
    }
    assert.deepEqual([got.join(' '), api.asked.length], ['ada ada bob bob', 2], name);
  }
});

test('partition, ignoreHeaders and public allow storing despite an added token', async (t) => {
  for (const [options, expected] of [
    [{ partition: () => user.getStore() }, 'ada bob ada, 2'],
    [{ partition: () => 'app' }, 'ada ada ada, 1'],
    [{ ignoreHeaders: ['Authorization'] }, 'ada ada ada, 1'],
    [{ ignoreHeaders: ['*'] }, 'ada bob ada, 3'],
    [{ fields: PUBLIC }, 'ada ada ada, 1'],
    [{ fields: { ...PUBLIC, vary: 'Authorization' } }, 'ada bob ada, 3'],
    [{ strategy: new http.CacheFirst({ matchOptions: { ignoreVary: true } }) }, 'ada bob ada, 3'],
  ]) {
    const { answers } = await setUp(t, withToken(), options);
    assert.equal(await answers('ada', 'bob', 'ada'), expected, JSON.stringify(options));
  }
  const { answers } = await setUp(t, WITH_USERS['a query'], { fields: PUBLIC });
  assert.equal(await answers('ada', 'bob'), 'ada bob, 2', 'public is about the other URL');
});

test("an added token counts although the request has the app's own key", async (t) => {
  const { get } = await setUp(t, withToken());
  const init = { headers: { 'x-api-key': 'of the app' } };
  assert.deepEqual([await get('ada', init), await get('bob', init)], ['ada', 'bob']);
});

test('a shared cache judges added headers as it judges those of the request', async (t) => {
  for (const [network, fields, expected] of [
    [withToken(), MINUTE, 'ada bob, 2'],
    [withToken(), { 'cache-control': 's-maxage=60' }, 'ada ada, 1'],
    [withToken('x-jwt'), MINUTE, 'ada ada, 1'],
    [withToken('x-jwt'), { ...MINUTE, vary: 'X-Jwt' }, 'ada bob, 2'],
    [WITH_USERS['a query'], MINUTE, 'ada bob, 2'],
    [({ url }) => fetch(`${url}/upstream`), MINUTE, 'guest guest, 1'],
    [({ url }) => fetch(url.replace('127.0.0.1', 'localhost')), MINUTE, 'guest guest, 1'],
  ]) {
    const { answers } = await setUp(t, network, { shared: true, fields });
    assert.equal(await answers('ada', 'bob'), expected);
  }
});

test('a 304 for an added token does not renew the stored response', async (t) => {
  const { api, answers, ask } = await setUp(t, withToken('x-jwt'), { fields: { etag: '"1"' } });
  await answers('guest');
  api.fields = { ...MINUTE, etag: '"1"' };
  await answers('ada');
  assert.equal((await ask('bob')).headers.get('x-for'), 'bob');
});

test('a refresh in the background stores no response for an added token', async (t) => {
  const fields = { 'cache-control': 'max-age=0, stale-while-revalidate=60' };
  for (const strategy of [undefined, new http.StaleWhileRevalidate()]) {
    const { answers } = await setUp(t, withToken(), { fields, strategy });
    assert.equal(await answers('guest', 'ada', 'bob'), 'guest guest bob, 3');
  }
});

test("a guest's response is not stored for a URL that users have asked with a token", async (t) => {
  const { answers } = await setUp(t, withToken());
  assert.equal(await answers('ada', 'guest', 'ada'), 'ada guest ada, 3');
});

const CLIENTS = { fetch, 'node-fetch': nodeFetch };

for (const [name, send] of Object.entries(CLIENTS)) {
  test(`${name}: a guest's response is stored while users ask for the same URL`, async (t) => {
    const held = [];
    const api = await startOrigin(t, (_, response) => held.push(response));
    const cache = http.createCache({ partition: () => user.getStore() });
    const get = cache.fetch(adding(() => (user.getStore() ? tokenIn('authorization') : {}), send));
    const calls = [get(api.url)];
    await until('the guest has asked', () => held.length === 1);
    calls.push(user.run('ada', () => get(api.url)));
    calls.push(send(api.url, { headers: { authorization: 'bob' } }));
    await until('the users have asked', () => held.length === 3);
    held.forEach((response) => reply(response, MINUTE));
    await Promise.all(calls.map(async (call) => (await call).text()));
    await cache.settled();
    assert.equal(cache.stats().stored, 2);
  });

  test(`${name}: a token that another context adds for a retry is noticed`, async (t) => {
    const outside = AsyncLocalStorage.snapshot();
    const retrying = async ({ url }) => {
      const headers = tokenIn('authorization');
      await send(url).then((response) => response.text(), String);
      return outside(() => send(url, { headers }));
    };
    for (const refuse of [(it) => reply(it, {}, '', 401), (it) => it.destroy()]) {
      const api = await startOrigin(t, ({ headers: { authorization } }, response) =>
        authorization ? reply(response, MINUTE, authorization) : refuse(response),
      );
      const get = http.createCache().fetch(retrying);
      for (const who of ['ada', 'bob']) {
        assert.equal(await user.run(who, async () => (await get(api.url)).text()), who);
      }
    }
  });
}

test("a call that has a guest's request in its context is not taken for a guest", async (t) => {
  const api = await startApi(t);
  const [outside, queued] = [AsyncLocalStorage.snapshot(), deferred()];
  const jobs = [];
  const network = async ({ url }) => {
    const [headers, { promise, resolve }] = [tokenIn('authorization'), deferred()];
    jobs.push(() => resolve(fetch(url, { headers })));
    if (jobs.length === 1) {
      queued.resolve();
    } else {
      jobs[0]();
      outside(jobs[1]);
    }
    return promise;
  };
  const cache = http.createCache();
  const get = async () => (await cache.fetch(network)(api.url, { cache: 'reload' })).text();
  const guest = user.run('guest', get);
  await queued.promise;
  await Promise.all([guest, user.run('ada', get)]);
  await cache.settled();
  assert.equal(cache.stats().stored, 0);
});

test("after an added token, its origin's responses of an earlier start are misses", async (t) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-additions-'));
  t.after(() => rm(directory, { recursive: true }));
  const api = await startApi(t);
  // As version 0.13.0 stores Ada's response.
  const before = http.createCache({ storage: { directory }, ignoreHeaders: ['authorization'] });
  const cache = http.createCache({ storage: { directory } });
  const get = (from, name, at) =>
    user.run(name, async () => (await from.fetch(withToken())(api.url + at)).text());
  await get(before, 'ada', '/me');
  await before.close();
  await get(cache, 'bob', '/other');
  assert.equal(await get(cache, 'bob', '/me'), 'bob');
  await get(cache, 'guest', '/news');
  await get(cache, 'guest', '/news');
  assert.equal(api.asked.length, 4);
  await cache.close();
});

test('the cache warns once of an addition, and names the remedies but no token', async (t) => {
  const { answers } = await setUp(t, withToken('x-jwt'), { library: await loadFresh('http.js') });
  warn.mock.resetCalls();
  await answers('ada', 'bob');
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /x-jwt.*partition.*ignoreHeaders/);
  assert.doesNotMatch(warn.mock.calls[0].arguments[0], /ada|bob/);
});

test('a request with an added key is not compared with the calls for other queries', async (t) => {
  const api = await startApi(t);
  const get = http.createCache().fetch(adding(() => ({ 'x-api-key': 'of the app' })));
  const deref = t.mock.method(WeakRef.prototype, 'deref');
  const calls = Array.from({ length: 40 }, async (_, at) => (await get(`${api.url}?${at}`)).text());
  await Promise.all(calls);
  const watches = deref.mock.calls.filter(({ result }) => result?.unexplained !== undefined);
  assert.equal(watches.length, calls.length);
});

test('a call that never ends is not kept in memory', async () => {
  const requests = [];
  const lost = (request) => (requests.push(new WeakRef(request)), new Promise(() => {}));
  void http.createCache().fetch(lost)('https://a.test/lost');
  await until('it was sent', () => requests.length > 0);
  await untilCollected('the request', requests);
});

/** By name: returns a `fetch` that sends requests in the contexts of other callers. */
const QUEUES = {
  "undici's pool"(t, url) {
    const dispatcher = new undici.Pool(url, { connections: 1 });
    t.after(() => dispatcher.destroy());
    return (to, init) => undici.fetch(to, { ...init, dispatcher });
  },
  "Node's agent"(t) {
    const agent = new nodeHttp.Agent({ maxSockets: 1, keepAlive: true });
    t.after(() => agent.destroy());
    return (to, init) => nodeFetch(to, { ...init, agent });
  },
  'a queue that its first caller drains'() {
    const jobs = [];
    const drain = async () => {
      await turn();
      for (; jobs.length > 0; jobs.shift()) await jobs[0]();
    };
    return (to, init) => {
      const { promise, resolve } = deferred();
      if (jobs.push(async () => resolve(await rebuilt(() => fetch(to, init))())) === 1) drain();
      return promise;
    };
  },
};

for (const [name, open] of Object.entries(QUEUES)) {
  test(`behind ${name}, requests with their own tokens are all stored`, async (t) => {
    const api = await startApi(t);
    const cache = http.createCache();
    const get = cache.fetch(adding(() => ({}), open(t, api.url)));
    const all = ['/a', '/a?b', '/c'].flatMap((at) => ['ada', 'bob'].map((who) => [at, who]));
    const ask = async ([at, authorization]) =>
      (await get(api.url + at, { headers: { authorization } })).text();
    await Promise.all(all.map(ask));
    await cache.settled();
    assert.equal(cache.stats().stored, all.length);
  });

  test(`behind ${name}, nobody gets the response for another's added token`, (t) =>
    forSeeds(longer(4, 200), async (random) => {
      const api = await startApi(t);
      const send = open(t, api.url);
      const inQuery = ({ url }) => {
        const query = new URLSearchParams(tokenIn('t'));
        return send(query.size === 0 ? url : `${url}${url.includes('?') ? '&' : '?'}${query}`);
      };
      const network = random.pick([
        withToken('authorization', send),
        withToken('x-jwt', send),
        inQuery,
      ]);
      const get = http.createCache().fetch(network);
      const visit = async () => {
        const who = random.pick(['guest', 'ada', 'bob']);
        const url = api.url + random.pick(['/a', '/a?b', '/c']);
        const init = { cache: random.pick(['default', 'reload']) };
        for (let wait = random.below(4); wait > 0; wait--) await turn();
        const body = await user.run(who, async () => (await get(url, init)).text());
        assert.ok(body === who || body === 'guest', `${who} got the response for ${body}`);
      };
      for (let burst = 0; burst < 4; burst++) await Promise.all(Array.from({ length: 8 }, visit));
    }));
}
