/**
 * One app in each framework that has `routeCache`, on a real socket. It needs the project of
 * apps.mjs, and does not import that file, so that a second process can use it too.
 *
 * `start({ cache, options, handler, hasStack })` resolves with `{ port, stop }`; without a `cache`
 * the app has none. `handler({ url, headers, user })` resolves with `{ status, fields, body }`,
 * where `body` is text, bytes or an async iterable. The options `tags` and `varyBy` get the URL,
 * and `isAnonymous` gets the user.
 *
 * The stack has security headers, CORS, compression, sessions and a rate limit. It returns the
 * field `x-id` of a request, and after the handler adds the fields that `x-late` has as JSON.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import { pipeline, Readable } from 'node:stream';
import { pathToFileURL } from 'node:url';

import { chosenFrameworks, HONO, serveHono } from '../../lib/servers/hono-server.mjs';
import { STEERING } from './route-client.mjs';

/** Loads a package of the project. */
export const need = createRequire(new URL('../../../target/adapters/', import.meta.url));
const needModule = (name) => import(pathToFileURL(need.resolve(name)).href);

export { HONO };
/** The `x-id` of the request in whose async context a function runs. */
export const requestIds = new AsyncLocalStorage();
/** The rate limit: how many requests with the same `x-client` header are allowed. */
export const LIMIT = 1_000;

const HOST = '127.0.0.1';
const SECRET = 'a secret that has more than thirty-two characters';

const isStream = (body) => body?.[Symbol.asyncIterator] !== undefined;
const lateFields = (text = '{}') => Object.entries(JSON.parse(text));

function cacheOf(entry, { cache, options = {} }, urlOf, userOf = ({ session }) => session?.user) {
  const all = { ignoreHeaders: STEERING, ...options };
  for (const [name, read] of Object.entries({ tags: urlOf, varyBy: urlOf, isAnonymous: userOf })) {
    if (options[name]) all[name] = (request) => options[name](read(request));
  }
  return cache ? [need(`tidecache/${entry}`).routeCache(cache, all)] : [];
}

async function listening(server) {
  if (!server.listening) await once(server, 'listening');
  // If the server closed an idle connection just as a request is sent, that request would fail.
  server.keepAliveTimeout = 0;
  const stop = () => {
    server.closeAllConnections();
    server.close();
  };
  return { port: server.address().port, stop };
}

function connectStack() {
  const limit = { limit: LIMIT, keyGenerator: ({ headers }) => `${headers['x-client']}` };
  return [
    (request, response, next) => {
      const { 'x-id': id = '', 'x-late': late } = request.headers;
      const { writeHead } = response.setHeader('x-id', id);
      response.writeHead = (...given) => {
        for (const [name, value] of lateFields(late)) response.setHeader(name, value);
        return writeHead.apply(response, given);
      };
      requestIds.run(id, next);
    },
    need('helmet')(),
    need('cors')({ origin: true }),
    need('compression')(),
    need('express-session')({ secret: SECRET, resave: false, saveUninitialized: false }),
    need('express-rate-limit').rateLimit({ ...limit, validate: false }),
    (request, _, next) => {
      if (request.headers['x-login']) request.session.user = request.headers['x-login'];
      next();
    },
  ];
}

async function respondInNode({ handler }, request, response) {
  const { originalUrl: url = request.url, headers, session } = request;
  const { status = 200, fields = {}, body } = await handler({ url, headers, user: session?.user });
  const all = { 'content-type': 'text/html', ...fields };
  if (isStream(body)) {
    response.writeHead(status, all).flushHeaders();
    pipeline(body, response, () => {});
  } else if (response.send) {
    response.status(status).set(all).send(body);
  } else {
    response.writeHead(status, all).end(body);
  }
}

const middlewareOf = (given) => [
  ...(given.hasStack ? connectStack() : []),
  ...cacheOf('express', given, (request) => request.originalUrl ?? request.url),
];

function startExpress(name, given) {
  const app = need(name)().set('env', 'test');
  app.use(...middlewareOf(given), (request, response, next) => {
    respondInNode(given, request, response).catch(({ message }) => next(message));
  });
  return listening(app.listen(0, HOST));
}

async function startNest(given) {
  const { All, Controller, Module, Req, Res } = await needModule('@nestjs/common');
  const { NestFactory } = await needModule('@nestjs/core');
  class Pages {
    answer(request, response) {
      return respondInNode(given, request, response);
    }
  }
  const { prototype } = Pages;
  [Req, Res].forEach((decorator, at) => decorator()(prototype, 'answer', at));
  All('{*rest}')(prototype, 'answer', Object.getOwnPropertyDescriptor(prototype, 'answer'));
  Controller()(Pages);
  class App {
    configure(consumer) {
      consumer.apply(...middlewareOf(given)).forRoutes(Pages);
    }
  }
  Module({ controllers: [Pages] })(App);
  const app = await NestFactory.create(App, { logger: false });
  return listening(await app.listen(0, HOST));
}

function startNode(given) {
  const all = middlewareOf(given);
  const server = http.createServer((request, response) => {
    const fail = () => response.writeHead(500).end('failed');
    const step = (at) =>
      at < all.length
        ? all[at](request, response, () => step(at + 1))
        : respondInNode(given, request, response).catch(fail);
    step(0);
  });
  return listening(server.listen(0, HOST));
}

async function useHonoStack(app) {
  const { MemoryStore, sessionMiddleware } = await needModule('hono-sessions');
  const sessions = sessionMiddleware({ store: new MemoryStore() });
  const counts = new Map();
  app.use(async (context, next) => {
    const { 'x-id': id = '', 'x-late': late, 'x-client': client } = context.req.header();
    counts.set(client, (counts.get(client) ?? 0) + 1);
    context.header('x-id', id);
    context.header('x-ratelimit-remaining', String(LIMIT - counts.get(client)));
    await requestIds.run(id, next);
    // Outer middleware may read the response and then take its time.
    void (context.finalized && context.res);
    await new Promise(setImmediate);
    for (const [name, value] of lateFields(late)) context.header(name, value);
  });
  app.use(need(`${HONO}/secure-headers`).secureHeaders());
  app.use(need(`${HONO}/cors`).cors({ origin: (origin) => origin }));
  app.use(need(`${HONO}/compress`).compress());
  app.use(async (context, next) => {
    const { cookie, 'x-login': user } = context.req.header();
    if (!cookie?.includes('session=') && !user) return next();
    return sessions(context, () => (user && context.get('session').set('user', user), next()));
  });
}

async function startHono(given) {
  const app = new (need(HONO).Hono)().onError((_, context) => context.text('failed', 500));
  const urlOf = ({ req }) => req.url.replace(/^http:\/\/[^/]*/, '');
  if (given.hasStack) await useHonoStack(app);
  const userOf = (context) => context.get('session')?.get('user') ?? undefined;
  app.all('*', ...cacheOf('hono', given, urlOf, userOf), async (context) => {
    const user = userOf(context);
    const made = await given.handler({ url: urlOf(context), headers: context.req.header(), user });
    const { status = 200, fields, body = null } = made;
    const sent = isStream(body) ? Readable.toWeb(Readable.from(body, { objectMode: false })) : body;
    return context.body(sent, status, { 'content-type': 'text/html', ...fields });
  });
  return listening(await serveHono(app));
}

async function useFastifyStack(app) {
  const cookie = { secure: false };
  const keyGenerator = ({ headers }) => `${headers['x-client']}`;
  app.addHook('onRequest', ({ headers }, _, done) => requestIds.run(headers['x-id'] ?? '', done));
  app.addHook('onSend', ({ headers }, reply, payload, done) => {
    reply.header('x-id', headers['x-id'] ?? '');
    for (const [name, value] of lateFields(headers['x-late'])) reply.header(name, value);
    done(null, payload);
  });
  await app.register(need('@fastify/helmet'));
  await app.register(need('@fastify/cors'), { origin: true });
  await app.register(need('@fastify/compress'));
  await app.register(need('@fastify/cookie'));
  const sessions = { secret: SECRET, cookie, saveUninitialized: false, rolling: false };
  await app.register(need('@fastify/session'), sessions);
  await app.register(need('@fastify/rate-limit'), { max: LIMIT, keyGenerator });
  app.addHook('preHandler', async ({ headers, session }) => {
    if (headers['x-login']) session.user = headers['x-login'];
  });
}

async function startFastify(given) {
  const app = need('fastify')();
  if (given.hasStack) await useFastifyStack(app);
  const preHandler = cacheOf('fastify', given, ({ url }) => url);
  app.get('*', { preHandler }, async ({ url, headers, session }, reply) => {
    const {
      status = 200,
      fields,
      body,
    } = await given.handler({ url, headers, user: session?.user });
    reply.code(status).headers({ 'content-type': 'text/html', ...fields });
    return reply.send(isStream(body) ? Readable.from(body, { objectMode: false }) : body);
  });
  await app.listen({ host: HOST, port: 0 });
  return listening(app.server);
}

/** The `start` function of each framework. */
export const ROUTE_APPS = chosenFrameworks({
  'Express 5': (given) => startExpress('express', given),
  'Express 4': (given) => startExpress('express4', given),
  NestJS: startNest,
  'node:http': startNode,
  Hono: startHono,
  Fastify: startFastify,
});
