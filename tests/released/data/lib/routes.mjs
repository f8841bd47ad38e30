/** The responses of `routeCache`: the same routes in Express, Hono and Fastify. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { mock } from 'node:test';

import { root } from '../../../lib/releases/packages.mjs';
import { loadToday } from '../../../lib/releases/releases.mjs';
import { until } from '../../../lib/wait.mjs';

const require = createRequire(path.join(root, 'target/adapters/package.json'));

/** A response lives for a year at most, so it is written and read with the clock set to this. */
const WRITTEN = Date.UTC(2026, 11, 30);
const PUBLIC = { 'cache-control': 'public, max-age=3600' };
const VARIES = { ...PUBLIC, vary: 'accept-language' };
const DOWN = [503, {}, 'the handler has run'];
const OPTIONS = { ttl: '1h', tags: ['all'] };

/** The path and the headers of a request; the status, the headers and the body of its response. */
const EXCHANGES = [
  ['text', {}, 200, { ...PUBLIC, etag: '"t"', 'cache-tag': 'late' }, 'grüner Tee'],
  ['bytes', {}, 200, { ...PUBLIC, 'content-type': 'image/gif' }, Buffer.of(255, 0, 10)],
  ['moved', {}, 308, { ...PUBLIC, location: '/text' }, ''],
  ['anonymous', {}, 200, {}, 'by the option ttl'],
  [`hashed?${'q'.repeat(300)}`, {}, 200, PUBLIC, 'a long URL'],
  ['varies', { 'accept-language': 'en' }, 200, VARIES, 'tea'],
  ['varies', { 'accept-language': 'fr' }, 200, VARIES, 'thé'],
];

/** Each resolves with a server whose route runs the middleware `cached`, and then `answer()`. */
const SERVERS = {
  async express(cached, answer) {
    const app = require('express')().get('/express/:name', cached, (_, response) => {
      const [status, headers, body] = answer();
      response.status(status).set(headers).end(body);
    });
    return app.listen(0, '127.0.0.1');
  },
  async hono(cached, answer) {
    const app = new (require('hono').Hono)().get('/hono/:name', ...cached, (context) => {
      const [status, headers, body] = answer();
      return context.body(body, status, headers);
    });
    const { serve } = require('@hono/node-server');
    return serve({ ...app, port: 0, hostname: '127.0.0.1', overrideGlobalObjects: false });
  },
  async fastify(cached, answer) {
    const app = require('fastify')({ routerOptions: { maxParamLength: 1000 } });
    app.get('/fastify/:name', { preHandler: cached }, (_, reply) => {
      const [status, headers, body] = answer();
      return reply.code(status).headers(headers).send(body);
    });
    return (await app.ready()).server.listen(0, '127.0.0.1');
  },
};

/** Calls `work(ask)` for each framework. `ask(exchange, answer)` resolves with the response. */
async function inEach(cache, work, chain = [OPTIONS]) {
  for (const [framework, start] of Object.entries(SERVERS)) {
    let next;
    const { routeCache } = await loadToday(framework);
    const cached = chain.map((options) => routeCache(cache, options));
    const server = await start(cached, () => next);
    if (!server.listening) await once(server, 'listening');
    const ask = async ([name, given], answer) => {
      next = answer;
      const url = `http://127.0.0.1:${server.address().port}/${framework}/${name}`;
      const options = { headers: { ...given, host: 'shop.example' }, agent: false };
      const [response] = await once(get(url, options), 'response');
      return [response.statusCode, response.headers, await buffer(response)];
    };
    await work(ask).finally(() => server.close());
  }
}

/** Calls `work` with a cache on a file, with the clock at `ms` milliseconds after `WRITTEN`. */
export async function withRoutesFile(name, ms, work) {
  const [{ TTLCache }, { file }] = [await loadToday('index'), await loadToday('persist')];
  const now = mock.method(Date, 'now', () => WRITTEN + ms);
  const clock = { now: () => WRITTEN + ms };
  const cache = new TTLCache({ maxSize: 100, clock, persist: file(name) });
  try {
    await work(cache);
  } finally {
    await cache.close();
    now.mock.restore();
  }
}

/** Stores the responses. */
export const fillRoutes = (cache) =>
  inEach(cache, async (ask) => {
    for (const exchange of EXCHANGES) {
      const { size } = cache;
      await ask(exchange, exchange.slice(2));
      await until('the response is stored', () => cache.size > size);
    }
  });

/** Compares a cache with what {@link fillRoutes} has stored a minute before, and changes that. */
export async function compareRoutes(cache) {
  await inEach(cache, async (ask) => {
    for (const exchange of EXCHANGES) {
      const [name, , status, headers, body] = exchange;
      const found = await ask(exchange, DOWN);
      assert.deepEqual(found, [status, { ...found[1], ...headers }, Buffer.from(body)], name);
    }
    assert.equal((await ask(['anonymous', { cookie: 'user=ada' }], DOWN))[0], 503);
  });
  const frameworks = Object.keys(SERVERS).length;
  assert.equal(await cache.invalidateTags('late'), frameworks);
  assert.equal(await cache.invalidateTags('all'), frameworks * (EXCHANGES.length - 1));
}

const by = (text) => ({ varyBy: () => text });

/** The options of the `routeCache`s that one request passes, by the name of the route. */
const CHAINS = {
  two: [OPTIONS, OPTIONS],
  three: [OPTIONS, {}, {}],
  by: [{ ...OPTIONS, ...by('grün') }],
  'by-first': [{ ...OPTIONS, ...by('a') }, {}],
  'by-last': [OPTIONS, { ...OPTIONS, ...by('b') }],
  'by-both': [{ ...OPTIONS, ...by('a') }, by('b')],
  anonymous: [{ ...OPTIONS, isAnonymous: () => true }, {}],
};

/** Calls `work(ask, target)` for a short and for a hashed URL of each chain in each framework. */
async function inEachChain(cache, work) {
  for (const [name, chain] of Object.entries(CHAINS)) {
    const both = async (ask) => {
      await work(ask, `${name}?page=2`);
      await work(ask, `${name}-${'x'.repeat(300)}`);
    };
    await inEach(cache, both, chain);
  }
}

/** Stores responses with `varyBy`, and of several caches in one request. */
export const fillChains = (cache) =>
  inEachChain(cache, async (ask, target) => {
    const { size } = cache;
    await ask([target], [200, {}, target]);
    await until('the response is stored', () => cache.size > size);
  });

/** Compares a cache with what {@link fillChains} has stored a minute before, and changes that. */
export async function compareChains(cache) {
  let count = 0;
  await inEachChain(cache, async (ask, target) => {
    const [status, , body] = await ask([target], DOWN);
    assert.deepEqual([status, String(body)], [200, target]);
    count++;
  });
  assert.equal(await cache.invalidateTags('all'), count);
}

/** Values of `X-Forwarded-Host`. Each has its own response. */
const HOSTS = ['tea.example', 'tea.example:8443', 'coffee.example, proxy'];

/** Calls `work(ask, exchange, body)` for a short and a hashed URL of each host in each framework. */
const inEachHost = (cache, work) =>
  inEach(cache, async (ask) => {
    for (const host of HOSTS) {
      for (const name of ['short', 'x'.repeat(300)]) {
        await work(ask, [name, { 'x-forwarded-host': host }], `${name} of ${host}`);
      }
    }
  });

/** Stores responses for forwarded hosts. */
export const fillHosts = (cache) =>
  inEachHost(cache, async (ask, exchange, body) => {
    const { size } = cache;
    await ask(exchange, [200, {}, body]);
    await until('the response is stored', () => cache.size > size);
  });

/** Compares a cache with what {@link fillHosts} has stored a minute before. */
export const compareHosts = (cache) =>
  inEachHost(cache, async (ask, exchange, body) => {
    const [status, , found] = await ask(exchange, DOWN);
    assert.deepEqual([status, String(found)], [200, body]);
    assert.equal((await ask([exchange[0]], DOWN))[0], 503, 'another host has no response');
  });

/**
 * Checks a cache with pages whose keys lack the request's headers. They may be somebody's own, so
 * they answer no request, but their tags still remove them.
 */
export async function compareUnkeyed(cache) {
  const assertMiss = async (ask, exchange) => assert.equal((await ask(exchange, DOWN))[0], 503);
  await inEach(cache, async (ask) => {
    for (const exchange of EXCHANGES) await assertMiss(ask, exchange);
  });
  await inEachChain(cache, (ask, target) => assertMiss(ask, [target]));
  await inEachHost(cache, assertMiss);
  assert.ok((await cache.invalidateTags('all')) > 0);
  assert.equal(cache.size, 0);
}

/** The option `user` takes its result from `X-User`, as if middleware had signed that user in. */
const FOR_USERS = [
  {
    ...OPTIONS,
    ignoreHeaders: ['x-user'],
    user: (request) => {
      const id = request.headers?.['x-user'] ?? request.req?.header?.('x-user');
      return id && { id, roles: new Set(['grün']) };
    },
  },
];

const MEMBERS = [
  { 'x-user': 'ada', cookie: 'sid=1; theme=dark' },
  { 'x-user': 'ada', authorization: 'Bearer 2' },
  { 'x-user': 'bob', cookie: 'sid=1; theme=dark' },
];

/** Stores responses for signed-in users. */
export const fillMembers = (cache) => {
  const store = async (ask) => {
    for (const [at, headers] of MEMBERS.entries()) {
      const { size } = cache;
      await ask(['account', headers], [200, {}, `member ${at}`]);
      await until('the response is stored', () => cache.size > size);
    }
  };
  return inEach(cache, store, FOR_USERS);
};

/** Compares a cache with what {@link fillMembers} has stored a minute before. */
export const compareMembers = (cache) => {
  const check = async (ask) => {
    for (const [at, headers] of MEMBERS.entries()) {
      const [status, head, body] = await ask(['account', headers], DOWN);
      assert.deepEqual([status, String(body)], [200, `member ${at}`]);
      assert.match(head['cache-control'], /private/);
    }
    assert.equal((await ask(['account', {}], DOWN))[0], 503, 'a guest has no response');
  };
  return inEach(cache, check, FOR_USERS);
};
