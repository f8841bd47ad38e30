/**
 * A server process for `part.mjs`. It sends its port to the parent, and replies to each message
 * with its CPU time.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** `folder` holds a build of the package. Without it, the app has no cache. */
const { framework, folder } = JSON.parse(process.argv[2]);
const require = createRequire(new URL('../../../target/adapters/', import.meta.url));
const load = (file) => import(pathToFileURL(path.join(folder, file)).href);

const ITEMS = Array.from({ length: 40 }, (_, id) => ({ id, name: `item ${id}`, price: id * 3 }));
const STORED = { 'cache-control': 's-maxage=3600' };
const cache = folder && (await load('http.js')).createCache({ shared: true, storage: 'memory' });

const START = {
  async Hono() {
    const app = new (require('hono').Hono)();
    if (cache) app.use((await load('hono.js')).responseCache(app, cache));
    app.get('/stored', (context) => context.json(ITEMS, 200, STORED));
    app.get('/plain', (context) => context.json(ITEMS));
    const { serve } = require('@hono/node-server');
    const server = serve({ fetch: app.fetch, hostname: '127.0.0.1', port: 0 });
    await once(server, 'listening');
    return server;
  },

  async Fastify() {
    const app = require('fastify')();
    if (cache) await app.register((await load('fastify.js')).responseCache, { cache });
    app.get('/stored', async (_, reply) => (reply.headers(STORED), ITEMS));
    app.get('/plain', async () => ITEMS);
    await app.listen({ host: '127.0.0.1', port: 0 });
    return app.server;
  },
};

const server = await START[framework]();
// Keep the connections open while the other servers are measured.
server.keepAliveTimeout = 0;
process.on('message', () => process.send(process.cpuUsage()));
process.on('disconnect', () => process.exit());
process.send(server.address().port);
