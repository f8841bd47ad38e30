/**
 * A Fastify app with common plugins sends the same responses with and without the response cache.
 */
import { Readable } from 'node:stream';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { write } from '../../lib/projects/project.mjs';
import { load, project } from '../lib/apps.mjs';
import { compare, FILLER, KEEP, PUBLIC, ROOT, SECRET } from '../lib/comparison.mjs';

const NAMES =
  'compress cookie cors csrf-protection etag helmet jwt rate-limit secure-session session static';
await write(project, {
  'fastify-plugins.mjs': [
    "export { default as fastify } from 'fastify';",
    ...NAMES.split(' ').map((name) => `export { default as '${name}' } from '@fastify/${name}';`),
  ].join('\n'),
});
const { fastify, ...real } = await load('./fastify-plugins.mjs');
const { responseCache } = await load('tidecache/fastify');

const nameOf = (request) => request.headers['x-visitor'];

/** Registers a plugin, after @fastify/cookie if that is not registered yet. */
async function withCookies(app, plugin, options) {
  if (!app.hasPlugin('@fastify/cookie')) await app.register(real.cookie);
  if (plugin) await app.register(plugin, options);
}

const PLUGINS = {
  cookie: (app) => withCookies(app),
  session: (app) =>
    withCookies(app, real.session, {
      secret: SECRET,
      cookie: { secure: false },
      saveUninitialized: false,
      rolling: false,
    }),
  secureSession: (app) =>
    withCookies(app, real['secure-session'], { key: Buffer.alloc(32, 7), sessionName: 'sealed' }),
  csrf: (app) => withCookies(app, real['csrf-protection']),
  helmet: (app) => app.register(real.helmet, { enableCSPNonces: true }),
  cors: (app) => app.register(real.cors, { origin: ['https://ada.example'], credentials: true }),
  compress: (app) => app.register(real.compress),
  etag: (app) => app.register(real.etag),
  jwt: (app) => app.register(real.jwt, { secret: SECRET }),
  static: (app) => app.register(real.static, { root: ROOT, maxAge: 60_000 }),
  limit: (app) =>
    app.register(real['rate-limit'], {
      hook: 'preHandler',
      keyGenerator: (request) => request.headers['x-request-id'],
      max: (request) => (request.headers['x-limited'] ? 0 : 10),
      addHeaders: { 'x-ratelimit-reset': false, 'retry-after': false },
      addHeadersOnExceeding: { 'x-ratelimit-reset': false },
    }),
  // Simulates a plugin that adds visitor-specific content to each page.
  greeting: (app) =>
    app.addHook('onSend', async (request, reply, payload) => {
      reply.raw.setHeader('x-greeted', nameOf(request));
      const isText = typeof payload === 'string' && payload.startsWith('text');
      return isText ? `${payload} for ${nameOf(request)}` : payload;
    }),
};

function addShared(app) {
  const versions = { '/list': 0, '/tagged': 0 };
  const preSerialization = async (_, reply, { rows, total }) => {
    reply.header('x-total-count', total);
    return rows ?? {};
  };
  app.get('/list', { preSerialization }, async (_, reply) => {
    reply.header('cache-control', PUBLIC);
    return { rows: [versions['/list'], FILLER], total: 40 };
  });
  app.get('/text', (_, reply) => {
    reply.raw.setHeader('cache-control', PUBLIC);
    reply.removeHeader('x-frame-options').header('x-dns-prefetch-control', 'on').send('text é');
  });
  app.get('/stream', (_, reply) => {
    const body = Readable.from(['a stream', Buffer.from(FILLER)]);
    reply.header('cache-control', PUBLIC).header('etag', '"stream"').send(body);
  });
  app.get('/tagged', (request, reply) => {
    const etag = `"${versions['/tagged']}"`;
    reply.header('cache-control', PUBLIC).header('etag', etag);
    return request.headers['if-none-match'] === etag ? reply.code(304).send() : `text ${etag}`;
  });
  app.get('/language', (request, reply) => {
    reply.header('cache-control', PUBLIC).header('vary', 'Accept-Language');
    return request.headers['accept-language'] + FILLER;
  });
  const body = { type: 'object', properties: { note: { type: 'string', minLength: 2 } } };
  for (const url of Object.keys(versions)) {
    app.post(url, { schema: { body }, bodyLimit: 1000 }, async (request) => {
      return `${request.body.note} ${(versions[url] += 1)}`;
    });
  }
}

function addOthers(app) {
  // The HEAD route that Fastify adds cannot send a `Response`.
  app.get('/response', { exposeHeadRoute: false }, async () => {
    const headers = { 'cache-control': KEEP, etag: '"response"' };
    return new Response(`a response${FILLER}`, { status: 203, headers });
  });
  app.get('/moved', (_, reply) => reply.header('cache-control', KEEP).redirect('/list', 301));
  const querystring = { type: 'object', properties: { n: { type: 'integer' } } };
  app.get('/search', { schema: { querystring } }, (request, reply) => {
    reply.header('cache-control', KEEP).send(request.query);
  });
  app.get('/broken', async (request, reply) => {
    reply.header('cache-control', KEEP);
    throw new Error(`broken for ${nameOf(request)}`);
  });
  app.get('/raw', (request, reply) => {
    reply.hijack().raw.writeHead(200, { 'cache-control': KEEP }).end(nameOf(request));
  });
}

function addPersonal(app) {
  const kept = (reply, isKept) => reply.header('cache-control', isKept ? KEEP : 'no-store');
  app.get('/cart', (request, reply) => {
    if (reply.setCookie) reply.setCookie('cart', nameOf(request));
    else reply.header('set-cookie', `cart=${nameOf(request)}`);
    kept(reply, true).send(`cart of ${nameOf(request)}`);
  });
  app.get('/visits', (request, reply) => {
    const session = request.sealed ?? request.session;
    session?.set('visits', (session.get('visits') ?? 0) + 1);
    kept(reply, session).send(`${nameOf(request)}: ${session?.get('visits')}`);
  });
  app.get('/form', (request, reply) => {
    const isNew = reply.generateCsrf && !request.cookies._csrf;
    request.session?.set('form', request.id);
    const isKept = isNew || request.session;
    kept(reply, isKept).send(`${nameOf(request)}: token ${reply.generateCsrf?.()}`);
  });
  app.get('/page', (_, reply) => {
    kept(reply, true).type('text/html').send(`<script nonce="${reply.cspNonce?.script}">`);
  });
  const onRequest = async (request) => void (await request.jwtVerify?.());
  app.get('/me', { onRequest }, (request, reply) => {
    kept(reply, request.user).send(`${request.user?.sub}`);
  });
  app.get('/private', (request, reply) => {
    reply.header('cache-control', 'private, max-age=60');
    return `${nameOf(request)} is ${request.session?.get('user')} ${request.sealed?.get('user')}`;
  });
  app.post('/sign-in', { onRequest: app.csrfProtection ?? [] }, (request, reply) => {
    request.session?.set('user', nameOf(request));
    request.sealed?.set('user', nameOf(request));
    reply.redirect('/private');
  });
  app.post('/sign-out', async (request, reply) => {
    await request.session?.destroy();
    request.sealed?.delete();
    reply.clearCookie?.('cart');
    return 'bye';
  });
}

async function start(order, cache) {
  const app = fastify();
  for (const name of order) {
    if (name !== 'cache') await PLUGINS[name](app);
    else if (cache) await app.register(responseCache, { cache });
  }
  addShared(app);
  // Register these routes in an encapsulated context, as most apps do.
  await app.register(async (inner) => [addOthers, addPersonal].forEach((add) => add(inner)));
  await app.listen({ host: '127.0.0.1', port: 0 });
  return app.server;
}

test('two visitors get the same answers with and without the cache', async (context) => {
  const counts = await compare({ plugins: Object.keys(PLUGINS), start, mayDiffer: () => [] });
  context.diagnostic(JSON.stringify(counts));
});
