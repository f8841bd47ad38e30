/** What docs/guides/routes.md promises: its examples, its table, and what following it saves. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { until } from '../lib/wait.mjs';
import { exampleModules } from '../package/lib/manual.mjs';
import { inRoot, write } from '../package/lib/project.mjs';
import { load, project } from './lib/apps.mjs';
import { need } from './lib/route-apps.mjs';
import { CHAINS } from './lib/route-chains.mjs';
import { ask, gate, open } from './lib/route-client.mjs';

const { TTLCache } = need('tidecache');

const guide = await readFile(inRoot('docs/guides/routes.md'), 'utf8');
const examples = await exampleModules('guides/routes.md');
const userOf = (cookie) => /user=(\w+)/.exec(cookie)?.[1];

async function imported(name, code) {
  await write(project, { [`guide/${name}.mjs`]: code });
  return import(pathToFileURL(path.join(project, `guide/${name}.mjs`)).href);
}

/** Starts the example that needs this. `server` is an expression for its server. */
async function started(t, needed, server) {
  const { line, code } = examples.find(({ reason }) => reason === `needs ${needed}`);
  const exported = `export { app, cache };\nexport const server = ${server};`;
  const example = await imported(line, `${code}\n${exported}\n`);
  t.after(() => example.server.close().closeAllConnections());
  await until('the server listens', () => example.server.listening);
  return { ...example, at: example.server.address() };
}

const SERVERS = {
  express: `app.listen(0, '127.0.0.1')`,
  hono: `(await import('@hono/node-server')).createAdaptorServer(app).listen(0, '127.0.0.1')`,
  fastify: `(await app.listen({ host: '127.0.0.1', port: 0 }), app.server)`,
};

await imported(
  'users',
  `export const findUser = async (text) => /user=ada/.test(text) ? { name: 'Ada' } : undefined;`,
);

for (const [name, server] of Object.entries(SERVERS)) {
  test(`isAnonymous: the example for ${name} caches only for anonymous visitors`, async (t) => {
    const { at } = await started(t, `${name} and your authentication`, server);
    const seen = [];
    for (const cookie of ['user=ada', '_ga=1', '_ga=2', '_ga=2; user=ada']) {
      const { body, isHit } = await ask(at, '/', { cookie });
      seen.push(`${body}${isHit ? ' (hit)' : ''}`);
    }
    assert.deepEqual(seen, [
      'Hello, Ada',
      'Hello, stranger',
      'Hello, stranger (hit)',
      'Hello, Ada',
    ]);
  });
}

test('routeCache: the recipe for Koa has hits, and stores no error or broken stream', async (t) => {
  const { app, at, cache } = await started(t, 'koa', SERVERS.express);
  const [errors, end, breaks] = [[], gate(), gate()];
  let runs = 0;
  const chunks = async function* (isBroken) {
    yield 'a';
    if (isBroken) throw await breaks;
    yield 'b';
  };
  app.on('error', ({ message }) => errors.push(message));
  // Koa's middleware list is composed at `listen`, but read at each request.
  app.use(async (context) => {
    const run = ++runs;
    await end;
    if (context.path === '/fails') throw new Error('no database');
    context.body =
      context.path === '/' ? { run } : Readable.from(chunks(context.headers['x-break']));
  });
  const burst = [ask(at, '/'), ask(at, '/'), ask(at, '/')];
  await until('the requests have joined', () => cache.getStats().coalesced === 2);
  end.open();
  for (const answer of [...burst, ask(at, '/')]) assert.equal((await answer).body, '{"run":1}');
  await cache.invalidateTags('products');
  assert.equal((await ask(at, '/')).body, '{"run":2}');
  assert.deepEqual(
    [(await ask(at, '/fails')).status, (await ask(at, '/fails')).status],
    [500, 500],
  );
  assert.deepEqual(errors, ['no database', 'no database']);
  const [broken] = await once(open(at, '/stream', { 'x-break': 'yes' }), 'response');
  breaks.open(new Error('no more'));
  await assert.rejects(once(broken.resume(), 'end'));
  const [miss, hit] = [await ask(at, '/stream'), await ask(at, '/stream')];
  assert.deepEqual([miss.isHit, miss.body, hit.isHit, hit.body], [false, 'ab', true, 'ab']);
});

const SHARED = { 'cache-control': 's-maxage=60' };
const twice = async (site, made, between = {}) => {
  site.made = { fields: SHARED, ...made };
  await site.send();
  if (between.method) await site.send(between);
  const before = site.runs;
  await site.send({ headers: between.headers });
  return site.runs === before;
};

/** By the rows of the table: whether a cache does that. `fresh` returns a new app. */
const PROBES = {
  'stores a 400, 401, 403 or 429 with `s-maxage`': async (fresh) => {
    const all = new Set();
    for (const status of [400, 401, 403, 429]) all.add(await twice(fresh(), { status }));
    return all.size === 1 ? [...all][0] : 'some';
  },
  'stores a body above 1 MB': (fresh) => twice(fresh(), { body: 'a'.repeat(1_100_000) }),
  'stores a response with `private="set-cookie"`': (fresh) =>
    twice(fresh(), { fields: { 'cache-control': 's-maxage=60, private="set-cookie"' } }),
  'answers `Range` requests': (fresh) => twice(fresh(), {}, { headers: { range: 'bytes=0-1' } }),
  "obeys a client's `no-cache`": async (fresh) =>
    !(await twice(fresh(), {}, { headers: { 'cache-control': 'no-cache' } })),
  'removes a response after a POST to its URL': async (fresh) =>
    !(await twice(fresh(), {}, { method: 'POST' })),
  'counts an old `Date` toward `max-age`': async (fresh) => {
    const date = new Date(Date.now() - 120_000).toUTCString();
    return !(await twice(fresh(), { fields: { 'cache-control': 'max-age=60', date } }));
  },
};

test('routeCache and responseCache differ as the table says', async () => {
  const { Hono } = await load('hono');
  const { createCache } = await load('tidecache/http');
  const { responseCache, routeCache } = await load('tidecache/hono');
  const middlewares = [
    () => routeCache(new TTLCache()),
    (app) => responseCache(app, createCache({ shared: true, storage: 'memory' })),
  ];
  const siteWith = (middleware) => () => {
    const app = new Hono();
    const site = { runs: 0, send: async (init) => (await app.request('/', init)).text() };
    app.use(middleware(app)).all('/', (context) => {
      site.runs++;
      return context.text(site.made.body ?? 'tides', site.made.status, site.made.fields);
    });
    return site;
  };
  const rows = [];
  for (const [title, probe] of Object.entries(PROBES)) {
    const results = await Promise.all(middlewares.map((one) => probe(siteWith(one))));
    rows.push(
      `| ${title} | ${results.map((it) => ({ true: 'yes', false: 'no' })[it]).join(' | ')} |`,
    );
  }
  assert.deepEqual(rows, guide.match(/^\|.*\| (yes|no) \|$/gm));
});

const [QUERY_OF] = /^const TRACKING[^]*?^};$/m.exec(guide);
const { queryOf } = await imported('query', `${QUERY_OF}\nexport { queryOf };\n`);
const SEED = Number(process.env.SEED ?? 1);

/** A browser views five of twenty URLs, and keeps their ETags. Resolves with its requests. */
async function browse(server, number, random) {
  const user = number % 10 === 0 ? `user${number}` : undefined;
  const cookie = `_ga=GA1.${number}; session=${number}${user ? `; user=${user}` : ''}`;
  const kept = new Map();
  for (let view = 0; view < 5; view++) {
    // Browsers return to pages.
    const page = view === 4 ? [...kept.keys()][0].split('?')[0] : `/${Math.floor(random() * 20)}`;
    const url = random() < 0.3 ? `${page}?utm_source=ad&gclid=${number}.${view}` : page;
    const validator = kept.has(url) && { 'if-none-match': kept.get(url).fields.etag };
    const answer = await ask(server, url, { cookie, ...validator });
    if (answer.status !== 304) kept.set(url, answer);
    assert.equal(kept.get(url).body, `${page} for ${user}`);
    assert.ok(!(user && answer.isHit));
  }
  return user ? 0 : 5;
}

for (const [name, start] of Object.entries(CHAINS)) {
  test(`${name}: following the guide saves 95 % of the anonymous runs, SEED=${SEED}`, async (t) => {
    let [state, runs, requests] = [SEED, 0, 0];
    const random = () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
    const steps = [
      (request) => void (request.user = userOf(request.headers.cookie)),
      {
        cache: new TTLCache({ maxWeight: 100_000_000, weigh: (bytes) => bytes.length }),
        ttl: '5m',
        isAnonymous: (request) => !request.user,
        varyBy: (request) => queryOf(request.url),
      },
    ];
    const handler = ({ url, user }) => {
      if (!user) runs++;
      return { body: `${url.split('?')[0]} for ${user}` };
    };
    const server = await start(t, steps, handler, true);
    for (let first = 0; first < 200; first += 10) {
      const group = Array.from({ length: 10 }, (_, at) => browse(server, first + at, random));
      for (const count of await Promise.all(group)) requests += count;
    }
    // One run for each URL is 2.2 % of the anonymous requests.
    assert.deepEqual([requests, runs], [900, 20]);
  });
}
