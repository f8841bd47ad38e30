/**
 * A Hono app with common middleware sends the same responses with and without the response cache.
 */
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../lib/apps.mjs';
import { compare, FILLER, KEEP, PUBLIC, ROOT, SECRET } from '../lib/comparison.mjs';
import { serveHono } from '../../lib/servers/hono-server.mjs';

const { responseCache } = await load('tidecache/hono');
const { Hono } = await load('hono');
const { serveStatic } = await load('@hono/node-server/serve-static');
const { CookieStore, MemoryStore, sessionMiddleware } = await load('hono-sessions');
const { bodyLimit } = await load('hono/body-limit');
const { compress } = await load('hono/compress');
const { deleteCookie, setCookie } = await load('hono/cookie');
const { cors } = await load('hono/cors');
const { csrf } = await load('hono/csrf');
const { etag } = await load('hono/etag');
const { jwt } = await load('hono/jwt');
const { requestId } = await load('hono/request-id');
const { NONCE, secureHeaders } = await load('hono/secure-headers');
const { stream } = await load('hono/streaming');
const { validator } = await load('hono/validator');

const nameOf = (context) => context.req.header('x-visitor');

/** Sessions renew their cookie with each response, so they are only on the paths that need them. */
function useSessions(app, paths, store) {
  const sessionCookieName = store.constructor.name;
  const sessions = sessionMiddleware({ store, encryptionKey: SECRET, sessionCookieName });
  for (const path of paths) app.use(path, sessions);
}

const MIDDLEWARE = {
  cookieSession: (app) => useSessions(app, ['/visits'], new CookieStore()),
  storedSession: (app) =>
    useSessions(app, ['/form', '/private', '/sign-in', '/sign-out'], new MemoryStore()),
  csrf: (app) => app.use(csrf({ origin: 'https://ada.example' })),
  nonce: (app) => app.use(secureHeaders({ contentSecurityPolicy: { scriptSrc: [NONCE] } })),
  cors: (app) => app.use(cors({ origin: ['https://ada.example'], credentials: true })),
  compress: (app) => app.use(compress()),
  etag: (app) => app.use(etag()),
  jwt: (app) => app.use('/me', jwt({ secret: SECRET, alg: 'HS256' })),
  id: (app) => app.use(requestId()),
  bodyLimit: (app) => app.use(bodyLimit({ maxSize: 1000 })),
  static: (app) =>
    app.use(
      '/files/*',
      (context, next) => (context.header('Cache-Control', KEEP), next()),
      serveStatic({ root: ROOT }),
    ),
  validator: (app) =>
    app.post(
      '*',
      validator('json', (body, context) =>
        typeof body.note === 'string' ? body : context.text('no note', 400),
      ),
    ),
  // A rate limiter after the cache does not run for hits, so there it only rejects writes.
  limit: (app, isBefore) =>
    app.use(async (context, next) => {
      const isLimited = context.req.header('x-limited') && (isBefore || context.req.raw.body);
      return isLimited ? context.text('too many requests', 429) : next();
    }),
};

function addShared(app) {
  const versions = { '/list': 0, '/tagged': 0 };
  const headers = { 'Cache-Control': PUBLIC };
  app.get('/list', (context) => context.json([versions['/list'], FILLER], 200, headers));
  app.get('/text', (context) => {
    context.header('X-Request-Id', undefined);
    return context.text('text é', 200, headers);
  });
  app.get('/stream', (context) => {
    context.header('Cache-Control', PUBLIC);
    context.header('Content-Type', 'text/plain');
    return stream(context, async (writer) => {
      await writer.write('a stream');
      await writer.write(FILLER);
    });
  });
  app.get('/tagged', (context) => {
    const ETag = `"${versions['/tagged']}"`;
    return context.req.header('if-none-match') === ETag
      ? context.body(null, 304, { ...headers, ETag })
      : context.text(`text ${ETag}`, 200, { ...headers, ETag });
  });
  app.get('/language', (context) => {
    context.header('Vary', 'Accept-Language', { append: true });
    return context.text(context.req.header('accept-language') + FILLER, 200, headers);
  });
  app.on('POST', Object.keys(versions), async (context) => {
    const { note } = await context.req.json();
    return context.text(`${note} ${(versions[context.req.path] += 1)}`);
  });
}

function addOthers(app) {
  const headers = { 'Cache-Control': KEEP };
  const init = { status: 203, headers: { ...headers, 'Content-Type': 'text/plain' } };
  app.get('/response', () => new Response(`a response${FILLER}`, init));
  app.get('/moved', (context) => {
    context.header('Cache-Control', KEEP);
    return context.redirect('/list', 301);
  });
  const query = validator('query', ({ n }, context) => Number(n) || context.text('no n', 400));
  app.get('/search', query, (context) => context.json(context.req.valid('query'), 200, headers));
  app.get('/broken', (context) => {
    context.header('Cache-Control', KEEP);
    throw new Error(`broken for ${nameOf(context)}`);
  });
  app.get('/raw', (context) => {
    context.env.outgoing.setHeader('set-cookie', `raw=${nameOf(context)}`);
    return context.text(nameOf(context), 200, headers);
  });
}

function addPersonal(app) {
  const kept = (isKept) => ({ 'Cache-Control': isKept ? KEEP : 'no-store' });
  app.get('/cart', (context) => {
    setCookie(context, 'cart', nameOf(context));
    return context.text(`cart of ${nameOf(context)}`, 200, kept(true));
  });
  app.on('GET', ['/visits', '/form'], (context) => {
    const { session } = context.var;
    session?.set('visits', (session.get('visits') ?? 0) + 1);
    return context.text(`${nameOf(context)}: ${session?.get('visits')}`, 200, kept(session));
  });
  app.get('/page', (context) =>
    context.html(`<script nonce="${context.get('secureHeadersNonce')}">`, 200, kept(true)),
  );
  app.get('/me', (context) => {
    const { jwtPayload } = context.var;
    return context.text(`${jwtPayload?.sub}`, 200, kept(jwtPayload));
  });
  app.get('/private', (context) => {
    context.header('Cache-Control', 'private, max-age=60');
    return context.text(`${nameOf(context)} is ${context.get('session')?.get('user')}`);
  });
  app.post('/sign-in', (context) => {
    context.get('session')?.set('user', nameOf(context));
    return context.redirect('/private');
  });
  app.post('/sign-out', (context) => {
    context.get('session')?.deleteSession();
    deleteCookie(context, 'cart');
    return context.text('bye');
  });
}

async function start(order, cache) {
  const app = new Hono();
  app.onError((error, context) => error.getResponse?.() ?? context.text(error.message, 500));
  for (const [at, name] of order.entries()) {
    if (name !== 'cache') MIDDLEWARE[name](app, at < order.indexOf('cache'));
    else if (cache) app.use(responseCache(app, cache));
  }
  addShared(app);
  const inner = new Hono();
  [addOthers, addPersonal].forEach((add) => add(inner));
  app.route('/', inner);
  return serveHono(app);
}

function mayDiffer(order, isHit) {
  // The server only knows the length of a body if the body ends soon enough.
  const names = ['content-length', 'transfer-encoding'];
  // Headers that middleware after the cache sets are stored like the handler's own.
  const isIdStored = isHit && order.indexOf('id') > order.indexOf('cache');
  return isIdStored ? [...names, 'x-request-id'] : names;
}

test('two visitors get the same answers with and without the cache', async (context) => {
  const counts = await compare({ plugins: Object.keys(MIDDLEWARE), start, mayDiffer });
  context.diagnostic(JSON.stringify(counts));
});
