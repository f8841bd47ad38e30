/**
 * A server process for `part.mjs`. It sends its port to the parent, and replies to each message
 * with its CPU time.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

// Outside production mode, apicache adds two headers to each hit.
process.env.NODE_ENV = 'production';

const { framework, who, folder } = JSON.parse(process.argv[2]);
const require = createRequire(new URL('../../../target/adapters/', import.meta.url));
const load = (file) => import(pathToFileURL(path.join(folder, file)).href);

const ITEMS = Array.from({ length: 40 }, (_, id) => ({ id, name: `item ${id}`, price: id * 3 }));
const STORED = { 'cache-control': 'public, max-age=3600' };
const VARIED = { ...STORED, vary: 'Origin' };
/** Requests with a cookie get only such responses. */
const SHARED = { 'cache-control': 's-maxage=3600' };
const PRIVATE = { 'cache-control': 'private' };
/** A cached handler may run once per connection. More runs than this mean that nothing hits. */
const RUNS_MAX = 100;

/** The CPU time of the slow route's handler, in microseconds. */
const WORK_US = 5_000;

/** Uses `WORK_US` of CPU time, like rendering a page, regardless of the machine's load. */
function render(items) {
  const began = process.cpuUsage();
  for (let used = 0; used < WORK_US;) {
    for (let round = 0; round < 10; round++) JSON.stringify(items);
    const { user, system } = process.cpuUsage(began);
    used = user + system;
  }
  return items;
}

let runs = 0;
const stored = () => (who !== 'no cache' && ++runs > RUNS_MAX ? process.exit(1) : ITEMS);

/** Returns the middleware of a route as a list. */
async function cacheFor(entry, ofApicache) {
  if (who === 'no cache') return [];
  if (who === 'apicache') return [require('apicache').middleware('1 hour', null, ofApicache)];
  const [{ TTLCache }, { routeCache }] = await Promise.all(['index.js', entry].map(load));
  return [routeCache(new TTLCache({ maxSize: 10_000 }), { tags: () => ['items'] })];
}

const START = {
  async Express() {
    const [app, cached] = [require('express')(), await cacheFor('express.js')];
    app.get('/stored', ...cached, (_, response) => response.set(STORED).json(stored()));
    app.get('/shared', ...cached, (_, response) => response.set(SHARED).json(stored()));
    // apicache ignores `Vary`, so its users put the header into the key.
    const varied = await cacheFor('express.js', { appendKey: ({ headers }) => headers.origin });
    app.get('/varied', ...varied, (_, response) => response.set(VARIED).json(stored()));
    app.get('/slow', ...cached, (_, response) => response.set(STORED).json(render(stored())));
    app.get('/plain', ...cached, (_, response) => response.set(PRIVATE).json(ITEMS));
    return app.listen(0, '127.0.0.1');
  },

  async Hono() {
    const [app, cached] = [new (require('hono').Hono)(), await cacheFor('hono.js')];
    app.get('/stored', ...cached, (context) => context.json(stored(), 200, STORED));
    app.get('/shared', ...cached, (context) => context.json(stored(), 200, SHARED));
    app.get('/varied', ...cached, (context) => context.json(stored(), 200, VARIED));
    app.get('/slow', ...cached, (context) => context.json(render(stored()), 200, STORED));
    app.get('/plain', ...cached, (context) => context.json(ITEMS, 200, PRIVATE));
    return require('@hono/node-server').serve({ fetch: app.fetch, hostname: '127.0.0.1', port: 0 });
  },

  async Fastify() {
    const [app, preHandler] = [require('fastify')(), await cacheFor('fastify.js')];
    app.get('/stored', { preHandler }, async (_, reply) => (reply.headers(STORED), stored()));
    app.get('/shared', { preHandler }, async (_, reply) => (reply.headers(SHARED), stored()));
    app.get('/varied', { preHandler }, async (_, reply) => (reply.headers(VARIED), stored()));
    app.get('/slow', { preHandler }, async (_, reply) => (reply.headers(STORED), render(stored())));
    app.get('/plain', { preHandler }, async (_, reply) => (reply.headers(PRIVATE), ITEMS));
    await app.listen({ host: '127.0.0.1', port: 0 });
    return app.server;
  },
};

const server = await START[framework]();
if (!server.listening) await once(server, 'listening');
// Keep the connections open while the other servers are measured.
server.keepAliveTimeout = 0;
process.on('message', () => process.send(process.cpuUsage()));
process.on('disconnect', () => process.exit());
process.send(server.address().port);
