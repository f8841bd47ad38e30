/** Hono on servers that do not replace the global `Request`, and pass a lookalike to the app. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { run } from '../../lib/projects/project.mjs';
import { longer } from '../../lib/random.mjs';
import { load } from '../lib/apps.mjs';
import { serveHono } from '../../lib/servers/hono-server.mjs';
import { ask } from '../lib/route-client.mjs';

const { TTLCache } = await load('tidecache');
const { responseCache, routeCache } = await load('tidecache/hono');
const { createCache } = await load('tidecache/http');
const { Hono } = await load('hono');
const { etag } = await load('hono/etag');

const SHARED = { 'cache-control': 's-maxage=60', etag: '"a"' };

async function start(t, name, app) {
  const server = await serveHono(app, name);
  t.after(() => server.close().closeAllConnections());
  return server.address();
}

for (const name of ['native-request', 'srvx']) {
  test(`routeCache on ${name}: a refill gets the request without its validators`, async (t) => {
    const seen = [];
    // The handler only notes the address.
    const cached = routeCache(new TTLCache(), { ignoreHeaders: ['x-forwarded-for'] });
    const app = new Hono().get('/', cached, etag(), (context) => {
      const { ip, runtime, headers } = context.req.raw;
      seen.push([headers.get('if-none-match'), headers.get('dnt'), ip, runtime?.name]);
      return context.text('tides', 200, SHARED);
    });
    const server = await start(t, name, app);
    const poll = async () => (await ask(server, '/', { 'if-none-match': '"a"', dnt: '1' })).status;
    assert.deepEqual([await poll(), await poll(), await poll()], [304, 200, 304]);
    const ofServer = name === 'srvx' ? ['127.0.0.1', 'node'] : [undefined, undefined];
    assert.deepEqual(seen, [
      ['"a"', '1', ...ofServer],
      [null, '1', ...ofServer],
    ]);
  });

  test(`responseCache on ${name}: stores, serves and refills`, async (t) => {
    let now = Date.now();
    const conditions = [];
    const cache = createCache({ shared: true, storage: 'memory', clock: { now: () => now } });
    const app = new Hono();
    app.use(responseCache(app, cache)).get('/', (context) => {
      const condition = context.req.header('if-none-match');
      conditions.push(condition);
      return condition ? context.body(null, 304, SHARED) : context.text('tides', 200, SHARED);
    });
    const server = await start(t, name, app);
    const statuses = [];
    for (const laterMs of [0, 0, 0, 61_000]) {
      now += laterMs;
      statuses.push((await ask(server, '/', { 'if-none-match': '"a"' })).status);
      await cache.settled();
    }
    assert.deepEqual(statuses, [304, 200, 304, 304]);
    assert.deepEqual(conditions, ['"a"', undefined, '"a"']);
  });

  test(`cache.fetch on ${name}: caches a server's requests, and passes bodies on`, async (t) => {
    let runs = 0;
    const cache = createCache({ shared: true, storage: 'memory' });
    const cachedFetch = cache.fetch(
      async (request) => new Response(`${++runs}${await request.text()}`, { headers: SHARED }),
    );
    const { port } = await start(t, name, { fetch: (request) => cachedFetch(request) });
    const bodies = [];
    for (const init of [{}, {}, { method: 'POST', body: ' posted' }, {}]) {
      bodies.push(await (await fetch(`http://127.0.0.1:${port}/`, init)).text());
      await cache.settled();
    }
    assert.deepEqual(bodies, ['1', '1', '2 posted', '3']);
  });
}

/** The other test files that start a Hono app on a socket. They run again here on other servers. */
const ON_SOCKETS = [
  'response-cache/hono-middleware',
  'route-cache/routes-browsers',
  'route-cache/routes',
  'route-cache/routes-order',
];
const REPEATED = {
  'native-request': longer(ON_SOCKETS.slice(0, 2), ON_SOCKETS),
  // One route of hono-middleware uses the bindings of `@hono/node-server`.
  srvx: longer([], ON_SOCKETS.slice(1)),
};

for (const [name, files] of Object.entries(REPEATED)) {
  for (const file of files) {
    test(`${file}.test.mjs passes with Hono on ${name}`, async () => {
      const words = ['--test-reporter=tap', `tests/adapters/${file}.test.mjs`];
      const env = { HONO_SERVER: name, ...longer({ SEEDS: '1' }, {}) };
      const printed = await run(process.execPath, words, { env });
      assert.match(printed, /^# pass [1-9]\d*\n# fail 0$/m);
    });
  }
}
