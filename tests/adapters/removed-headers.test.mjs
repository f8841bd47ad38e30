/** The caches keep requests apart both by the headers that arrived, and by those the app sees. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { test } from 'node:test';

import { turn } from '../lib/tools.mjs';
import { HONO, need } from './lib/route-apps.mjs';
import { ask } from './lib/route-client.mjs';
import { listening } from './lib/route-guide.mjs';

const { TTLCache } = need('tidecache');
const { createCache } = need('tidecache/http');

const CREDENTIALS = ['authorization', 'cookie', 'x-api-key'];
const CONTROL = { 'cache-control': 'max-age=60' };

let runs = 0;
/** The middleware before the cache. It may change the headers, and returns the user. */
let identify;
const pageOf = (user = 'guest') => `${user} ${++runs}`;
const routeCache = (entry) => need(`tidecache/${entry}`).routeCache(new TTLCache());

function signIn(request, _, next) {
  const { headers } = request;
  request.user = identify({
    get: (name) => headers[name],
    set: (name, value) => (headers[name] = value),
    delete: (name) => delete headers[name],
  });
  next();
}

function inHono(middlewareOf) {
  const app = new (need(HONO).Hono)().use((context, next) => {
    context.set('user', identify(context.req.raw.headers) ?? undefined);
    return next();
  });
  app.use(middlewareOf(app));
  app.get('/', (context) => context.text(pageOf(context.get('user')), 200, CONTROL));
  return need('@hono/node-server').getRequestListener(app.fetch);
}

async function inFastify(options, cache) {
  const app = need('fastify')().addHook('onRequest', signIn);
  if (cache) await app.register(need('tidecache/fastify').responseCache, { cache });
  app.get('/', options, async ({ user }, reply) => reply.headers(CONTROL).send(pageOf(user)));
  return (await app.ready()).routing;
}

/** Each returns the listener of a server. */
const APPS = {
  'routeCache in Express': () =>
    need('express')().get('/', signIn, routeCache('express'), ({ user }, response) =>
      response.set(CONTROL).send(pageOf(user)),
    ),
  'routeCache in Hono': () => inHono(() => routeCache('hono')),
  'routeCache in Fastify': () => inFastify({ preHandler: routeCache('fastify') }),
  'responseCache in Hono': (cache) =>
    inHono((app) => need('tidecache/hono').responseCache(app, cache)),
  'responseCache in Fastify': (cache) => inFastify({}, cache),
};

/** Starts an app with that middleware, sends requests in turn, and resolves with their pages. */
async function pagesOf(t, start, middleware, requests, options, url = '/') {
  t.mock.method(console, 'warn', () => {});
  const cache = createCache({ shared: true, storage: 'memory', ...options });
  const server = await listening(http.createServer(await start(cache)).listen(0, '127.0.0.1'));
  t.after(server.stop);
  const pages = [];
  runs = 0;
  identify = middleware;
  for (const headers of requests) {
    pages.push((await ask(server, url, headers)).body);
    await cache.settled().then(turn);
  }
  return pages;
}

const CHANGES = {
  deleted: (headers, name) => headers.delete(name),
  emptied: (headers, name) => headers.set(name, ''),
  redacted: (headers, name) => headers.set(name, 'redacted'),
};

/** Sets `x-user` by something that is not in the key, and deletes what a client has put there. */
function nameUser(headers) {
  const user = headers.get('x-request-id') === 'secret' ? 'ada' : undefined;
  if (user === undefined) headers.delete('x-user');
  else headers.set('x-user', user);
  return user;
}

for (const [name, start] of Object.entries(APPS)) {
  for (const [change, apply] of Object.entries(CHANGES)) {
    test(`${name}: a credential that is ${change} keeps its users apart`, async (t) => {
      for (const header of CREDENTIALS) {
        const hide = (headers) => {
          const user = headers.get(header);
          if (user) apply(headers, header);
          return user;
        };
        const requests = [{ [header]: 'ada' }, { [header]: 'bob' }, {}, {}];
        const pages = await pagesOf(t, start, hide, requests);
        assert.deepEqual(pages, ['ada 1', 'bob 2', 'guest 3', 'guest 3'], header);
      }
    });
  }

  test(`${name}: a header that the app has deleted does not pass for one it has set`, async (t) => {
    const ada = { 'x-request-id': 'secret' };
    const pages = await pagesOf(t, start, nameUser, [ada, { 'x-user': 'ada' }, ada]);
    assert.deepEqual(pages, ['ada 1', 'guest 2', 'ada 1']);
  });

  test(`${name}: an overwritten Host or Accept keeps tenants and versions apart`, async (t) => {
    for (const header of ['host', 'accept']) {
      const hide = (headers) => {
        const received = headers.get(header);
        headers.set(header, 'same');
        return received;
      };
      const requests = ['ada', 'bob', 'ada'].map((value) => ({ [header]: value }));
      assert.deepEqual(await pagesOf(t, start, hide, requests), ['ada 1', 'bob 2', 'ada 1']);
    }
  });

  test(`${name}: a client cannot store its page as that of an overwritten Host`, async (t) => {
    const hide = (headers) => {
      const received = headers.get('host');
      headers.set('host', 'same');
      return received;
    };
    const requests = [{ host: 'same', 'tidecache-received-host': ',;,ada' }, { host: 'ada' }];
    assert.deepEqual(await pagesOf(t, start, hide, requests), ['same 1', 'ada 2']);
  });

  test(`${name}: a normalized language or a new request id costs no hits`, async (t) => {
    const normalize = (headers) => {
      headers.set('accept-language', 'en');
      headers.set('x-request-id', `${runs}`);
    };
    const requests = ['en-GB', 'en-US'].map((it) => ({
      'accept-language': it,
      'x-request-id': it,
    }));
    assert.deepEqual(await pagesOf(t, start, normalize, requests), ['guest 1', 'guest 1']);
  });
}

for (const name of ['responseCache in Hono', 'responseCache in Fastify']) {
  test(`${name}: partition gets the headers as the app has left them`, async (t) => {
    const seen = [];
    const partition = ({ headers }) => void seen.push(headers.get('x-user'));
    const requests = [{ 'x-user': 'ada' }, { 'x-user': 'bob', 'x-request-id': 'secret' }];
    await pagesOf(t, APPS[name], nameUser, requests, { partition });
    assert.deepEqual([...new Set(seen)], [null, 'ada']);
  });

  test(`${name}: a client cannot hide a cookie from partition with the mark`, async (t) => {
    const languageOf = (headers) => /lang=(\w+)/.exec(headers.get('cookie'))?.[1] ?? 'en';
    const partition = ({ headers }) => languageOf(headers);
    const requests = ['a=,;,; lang=de', 'a=1', 'a=1'].map((cookie) => ({ cookie }));
    const pages = await pagesOf(t, APPS[name], languageOf, requests, { partition });
    assert.deepEqual(pages, ['de 1', 'en 2', 'en 2']);
  });
}

for (const name of Object.keys(APPS).filter((it) => !it.endsWith('Hono'))) {
  test(`${name}: a credential that is replaced with an object keeps its users apart`, async (t) => {
    const parse = (headers) => {
      const user = headers.get('x-api-key');
      headers.set('x-api-key', new Map([['user', user]]));
      return user;
    };
    const requests = ['ada', 'bob', 'ada'].map((user) => ({ 'x-api-key': user }));
    assert.deepEqual(await pagesOf(t, APPS[name], parse, requests), ['ada 1', 'bob 2', 'ada 1']);
  });
}

for (const name of ['routeCache in Hono', 'responseCache in Hono']) {
  test(`${name}: a deleted credential counts also if the URL was normalized`, async (t) => {
    const hide = (headers) => {
      const user = headers.get('authorization');
      headers.delete('authorization');
      return user;
    };
    const requests = [{ authorization: 'ada' }, { authorization: 'bob' }, {}, {}];
    const pages = await pagesOf(t, APPS[name], hide, requests, {}, '/?filter="new"');
    assert.deepEqual(pages, ['ada 1', 'bob 2', 'guest 3', 'guest 3']);
  });
}
