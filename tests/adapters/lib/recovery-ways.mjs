/**
 * All APIs that load through a cache, wrapped for the simulation in `tests/lib/pressure`.
 * `load(entry)` imports the package under test. Each "way" is a function `(load, settings) =>
 * open`, where `open` is the argument of `simulate`.
 */
import http from 'node:http';
import { Duplex } from 'node:stream';

import { MapRows } from '../../lib/cluster/map-rows.mjs';
import { mapOfPromises } from '../../lib/pressure/simulation.mjs';
import { HONO, need } from './route-apps.mjs';

const ORIGIN = 'http://shop.test';
const ignore = () => undefined;

/** Each resolves with the caches of an application's processes. */
const PLACES = {
  async 'in memory'(load, ttl) {
    const { TTLCache } = await load('index');
    const clock = { now: () => Date.now() };
    return [new TTLCache({ maxSize: 50_000, defaultTtl: ttl, jitter: 0.1, clock })];
  },
  async 'from four clients'(load, ttl) {
    const { DistributedCache } = await load('cluster');
    const { customEngine } = await load('engine');
    const rows = new MapRows();
    return Array.from({ length: 4 }, () => {
      const engine = customEngine(rows.driver());
      const cache = new DistributedCache({ engine, whenUnavailable: 'load', jitter: 0.1 });
      return cache.namespace('users', { ttl });
    });
  },
};

/** Each returns `get(key, signal)` on one cache. A cached function takes no signal. */
const CALLS = {
  getOrSet: (cache, query, options) => (key, signal) =>
    cache.getOrSet(key, query, { ...options, signal }),
  getOrSetMany(cache, query, options) {
    const queryAll = (keys) => query().then((value) => keys.map((key) => [key, value]));
    return async (key, signal) =>
      (await cache.getOrSetMany([key, `${key}b`], queryAll, { ...options, signal })).get(key);
  },
  async withCache(cache, query, options, load) {
    const { withCache } = await load('index');
    const cached = withCache(cache, (key) => query(key), { keyPrefix: 'query', ...options });
    return (key) => cached(key);
  },
};

/** Each returns `get(key, signal)` for an app with one route. `mount(app)` adds the cache. */
const APPS = {
  express(mount, { body, headers }) {
    const app = need('express')();
    mount(app);
    app.get('/:key', (request, response) =>
      body().then(
        (text) => response.set(headers).send(text),
        () => response.status(503).send('failed'),
      ),
    );
    return clientOf(http.createServer(app));
  },
  hono(mount, { body, headers }) {
    const app = new (need(HONO).Hono)();
    mount(app);
    app.get('/:key', async (context) => context.text(await body(), 200, headers));
    app.onError((_, context) => context.text('failed', 503));
    return fetching((url, init) => app.fetch(new Request(url, init)));
  },
  async fastify(mount, { body, headers }) {
    const app = need('fastify')();
    await mount(app);
    app.get('/:key', async (request, reply) => {
      const text = await body();
      return reply.headers(headers).send(text);
    });
    await app.ready();
    return clientOf(app.server);
  },
};

function fetching(fetch) {
  return async (key, signal) => Number(await (await fetch(`${ORIGIN}/${key}`, { signal })).text());
}

/** Sends each request over its own connection in memory, which closes when the client leaves. */
function clientOf(server) {
  return (key, signal) =>
    new Promise((resolve) => {
      let received = '';
      const write = (chunk, _, done) => {
        received += chunk;
        done();
      };
      const socket = new Duplex({ read: ignore, write });
      socket.on('finish', () => socket.destroy());
      socket.on('close', () => resolve(parseFloat(received.split('\r\n\r\n')[1])));
      signal.addEventListener('abort', () => socket.destroy());
      server.emit('connection', socket);
      socket.push(`GET /${key} HTTP/1.0\r\nHost: shop.test\r\n\r\n`);
    });
}

/** Returns the route of an origin, and sets the origin's limit on the wait for a connection. */
function routeOn(database, ttl, { connectionTimeoutMillis = Infinity, staleWindows }) {
  database.connectionTimeoutMillis = connectionTimeoutMillis;
  const control = [`s-maxage=${ttl / 1000}`, staleWindows].filter(Boolean).join(', ');
  return { body: () => database.query().then(String), headers: { 'cache-control': control } };
}

/** Resolves with a `get` that sends each request to one of the processes. */
async function balanced(caches, serve) {
  for (const cache of caches) cache.on('error', ignore);
  const processes = await Promise.all(caches.map(serve));
  return (key, signal) => processes[Math.floor(Math.random() * processes.length)](key, signal);
}

const loading = (call, place) => (load, options) => async (database, ttl) =>
  balanced(await place(load, ttl), (cache) => call(cache, database.query, options, load));

const cachedRoutes = (framework, place) => (load, settings) => async (database, ttl) => {
  const { routeCache } = await load(framework);
  return balanced(await place(load, ttl), (cache) => {
    const cached = routeCache(cache, { ttl });
    const mount = (app) =>
      framework === 'fastify' ? app.addHook('preHandler', cached) : app.use(cached);
    return APPS[framework](mount, routeOn(database, ttl, settings));
  });
};

async function httpCache(load) {
  return (await load('http')).createCache({ shared: true, storage: 'memory', on: ignore });
}

const cachedResponses = (framework) => (load, settings) => async (database, ttl) => {
  const { responseCache } = await load(framework);
  const cache = await httpCache(load);
  const mount = (app) =>
    framework === 'fastify'
      ? app.register(responseCache, { cache })
      : app.use(responseCache(app, cache));
  return APPS[framework](mount, routeOn(database, ttl, settings));
};

const cachedFetch = (load, settings) => async (database, ttl) => {
  const { body, headers } = routeOn(database, ttl, settings);
  const respond = () =>
    body().then(
      (text) => new Response(text, { headers: { ...headers, 'content-length': text.length } }),
      () => new Response('failed', { status: 503 }),
    );
  // Like fetch, it rejects at an abort, while the origin's query goes on.
  const origin = (request) =>
    new Promise((resolve, reject) => {
      request.signal.addEventListener('abort', () => reject(request.signal.reason));
      respond().then(resolve);
    });
  return fetching((await httpCache(load)).fetch(origin));
};

/** The loading APIs, whose `settings` are options of each call. */
export const LOADING_WAYS = {};

/** The HTTP caches, whose `settings` configure the origin: its pool timeout and stale windows. */
export const HTTP_WAYS = {
  'cache.fetch': cachedFetch,
  'responseCache of hono': cachedResponses('hono'),
  'responseCache of fastify': cachedResponses('fastify'),
};

for (const [where, place] of Object.entries(PLACES)) {
  for (const [name, call] of Object.entries(CALLS)) {
    LOADING_WAYS[`${name} ${where}`] = loading(call, place);
  }
  for (const framework of Object.keys(APPS)) {
    HTTP_WAYS[`routeCache of ${framework} ${where}`] = cachedRoutes(framework, place);
  }
}

function patientBatches(cache, query) {
  const get = CALLS.getOrSetMany(cache, query, {});
  return (key) => get(key);
}

export const WAYS = {
  ...LOADING_WAYS,
  ...HTTP_WAYS,
  'a map of Promises': () => mapOfPromises,
  'batches that nobody leaves': loading(patientBatches, PLACES['in memory']),
};
