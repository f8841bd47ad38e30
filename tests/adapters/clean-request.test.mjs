/** `cleanRequest` hides from the whole app what it keeps out of the key, or else does nothing. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { describe, test } from 'node:test';

import { serveHono } from '../lib/servers/hono-server.mjs';
import { until } from '../lib/wait.mjs';
import { HONO, need } from './lib/route-apps.mjs';
import { gate, open } from './lib/route-client.mjs';
import { clientOf, SITES, visits, warnings } from './lib/visited-sites.mjs';

const { TTLCache } = need('tidecache');
const { createCache } = need('tidecache/http');
const { Hono } = need(HONO);
const [forExpress, forHono, forFastify] = ['express', 'hono', 'fastify'].map((entry) =>
  need(`tidecache/${entry}`),
);

const clean = { cookies: ['session'] };
const HOST = '127.0.0.1';
const HTML = 'text/html,application/xhtml+xml,application/xml;q=0.9';

/** Returns the headers of a visitor, whose name is in all that differs from other visitors. */
const visitor = (name) => ({
  accept: `${HTML},image/${name},*/*;q=0.8`,
  'accept-language': name,
  cookie: `_ga=${name}; consent=${name}`,
  'cf-ipcountry': name,
  'cloudfront-viewer-city': name,
  referer: name,
  'sec-ch-ua-mobile': name,
  'sec-gpc': name,
  'tidecache-kept': name,
  'user-agent': name,
  'x-requested-with': `com.${name}.app`,
});

/** Returns a request as it is in each place where an app can find it. */
function everything(view) {
  const { headers, headersDistinct, rawHeaders, url } = view.node;
  const ofNode = [headers, headersDistinct, rawHeaders, url];
  return JSON.stringify([view.headers(), view.url(), view.query(), ofNode]);
}

for (const [name, start] of Object.entries(SITES)) {
  describe(name, () => {
    test('visitors share a page, and no code sees what differs between them', async (t) => {
      const seen = [];
      const before = (view) => seen.push(everything(view));
      const get = await start(t, { clean, before, page: everything });
      const ada = await get('/?utm_source=ada&page=2&gclid=ada', visitor('ada'));
      const bob = await get('/?page=2&fbclid=bob', visitor('bob'));
      assert.deepEqual([bob.isHit, bob.body], [true, ada.body]);
      assert.doesNotMatch([ada.body, ...seen].join(), /ada|bob/);
      assert.match(ada.body, /"\/\?page=2",\{"page":"2"\}/);
    });

    test('cookies: a listed one stays, and its request gets no page of guests', async (t) => {
      const fields = { 'cache-control': 'max-age=3600' };
      const get = await start(t, { clean, fields, page: (view) => `${view.header('cookie')}` });
      const member = { cookie: '_ga=1; session=ada; __Host-session.sig=2' };
      const bodies = await visits(get, { cookie: '_ga=1' }, member, { cookie: 'a=b' });
      assert.equal(bodies, 'undefined session=ada; __Host-session.sig=2 undefined!');
    });

    test('unknown headers and the address stay', async (t) => {
      const page = (view) => `${view.header('x-key')}/${view.header('x-requested-with')}`;
      const addresses = [];
      const before = (view) => addresses.push(view.header('x-forwarded-for'));
      const get = await start(t, { clean, before, page });
      const ada = { 'x-key': 'a', 'x-requested-with': 'fetch', 'x-forwarded-for': '10.0.0.1' };
      assert.equal(await visits(get, ada, { ...ada, 'x-key': 'b' }), 'a/fetch b/fetch');
      assert.deepEqual(addresses, ['10.0.0.1', '10.0.0.1']);
    });

    test('headers: each value has its page, also if only earlier middleware reads it', async (t) => {
      let label;
      const before = (view) => (label = view.header('user-agent') + view.header('cf-ipcountry'));
      const headers = ['User-Agent', 'cf-ip*'];
      const get = await start(t, { clean: { ...clean, headers }, before, page: () => label });
      const [ada, bob] = [visitor('a'), { ...visitor('a'), 'user-agent': 'b' }];
      const abroad = { ...ada, 'cf-ipcountry': 'c' };
      assert.equal(await visits(get, ada, bob, abroad, bob), 'aa ba ac ba!');
    });

    test('languages: Accept-Language becomes the best one, or else the first', async (t) => {
      const languages = ['en', 'pt-BR', 'pt', 'de-DE'];
      const page = (view) => view.header('accept-language');
      const get = await start(t, { clean: { ...clean, languages }, page });
      const asked = ['fr,de;q=0.5,en;q=0.4', 'PT-br', 'pt-PT', 'de;q=0,ja', 'en;q=0.1,de-CH'];
      const all = asked.map((it) => ({ 'accept-language': it }));
      assert.equal(await visits(get, ...all, {}), 'de-DE pt-BR pt en de-DE! en!');
    });

    test('query: only listed parameters stay, however their names are spelled', async (t) => {
      const page = (view) => `${view.url()}:${view.query().page}:${view.query().sort}`;
      const get = await start(t, { clean: { ...clean, query: ['page', 'by'] }, page });
      const paths = ['/?sort=a', '/?%73ort=b', '/?pag%65=2&sort=a', '/', '/?by%5Ba%5D=1&bye=2'];
      assert.deepEqual((await visits(get, ...paths.map((path) => ({ path })))).split(' '), [
        '/:undefined:undefined',
        '/:undefined:undefined!',
        '/?pag%65=2:2:undefined',
        '/:undefined:undefined!',
        '/?by%5Ba%5D=1:undefined:undefined',
      ]);
    });

    test('reading the language or the country throws an error that names the option', async (t) => {
      const reads = [
        (view, field) => view.header(field),
        (view, field) => view.headers()[field],
        (view, field) => field in view.headers() && view.headers()[field],
        (view, field) => {
          if (view.native.server) view.native.headers = { 'x-id': '1' };
          return view.header(field);
        },
      ];
      const page = (view) => {
        for (const read of reads) {
          const code = 'ERR_CACHE_INVALID_ARGUMENT';
          assert.throws(() => read(view, 'accept-language'), { code, message: /languages: \[/ });
          assert.throws(() => read(view, 'cf-ipcountry'), /headers: \['cf-ipcountry'\]/);
        }
        return `${view.header('user-agent')}`;
      };
      const get = await start(t, { clean, page });
      assert.equal(await visits(get, visitor('ada')), 'undefined');
      assert.ok(warnings.some((it) => /reads cf-ipcountry, which cleanRequest/.test(it)));
    });

    test('a response may name a removed header in Vary', async (t) => {
      const fields = {
        'cache-control': 's-maxage=3600',
        vary: 'Accept-Language, X-Vercel-IP-City',
      };
      const get = await start(t, { clean, fields, page: () => 'a' });
      assert.equal(await visits(get, visitor('ada'), visitor('bob')), 'a a!');
    });

    test('headersDistinct has each value, and keeps what the app does to it', async (t) => {
      const page = ({ node }) => {
        node.headersDistinct['x-key'].push('c');
        const before = node.headersDistinct['x-key'].join();
        node.headersDistinct = { 'x-key': ['d'] };
        return `${before},${node.headersDistinct['x-key']}`;
      };
      const get = await start(t, { clean, page });
      assert.equal(await visits(get, { ...visitor('ada'), 'X-Key': ['a', 'b'] }), 'a,b,c,d');
    });

    test('a HEAD request is cleaned, and an upgrade stays whole', async (t) => {
      const cookies = [];
      const before = (view) => cookies.push(view.header('cookie'));
      const get = await start(t, { clean, before, page: () => 'a' });
      await get('/', { cookie: 'a=1' }, 'HEAD');
      await get('/', { cookie: 'a=1', upgrade: 'other' });
      assert.deepEqual(cookies, [undefined, 'a=1']);
    });

    test("an Accept that is not a browser's stays, and so does a kept language", async (t) => {
      const own = { ...clean, headers: ['accept-language'], languages: ['en'] };
      const page = (view) => `${view.header('accept')},${view.header('accept-language')}`;
      const get = await start(t, { clean: own, page });
      assert.equal(
        await visits(get, { accept: 'text/csv', 'accept-language': 'de' }),
        'text/csv,de',
      );
    });

    test('a POST stays whole', async (t) => {
      const page = (view) => [view.url(), view.header('cookie'), view.header('dnt')].join();
      const get = await start(t, { clean, page });
      const { body } = await get('/?gclid=1', { cookie: 'a=1', dnt: '1' }, 'POST');
      assert.equal(body, '/?gclid=1,a=1,1');
    });
  });
}

test('cleanRequest throws for wrong options, and says what to pass', () => {
  for (const { cleanRequest } of [forExpress, forHono, forFastify]) {
    for (const [options, message] of [
      [undefined, /cleanRequest\(\{ cookies: \[/],
      [['session'], /cleanRequest\(\{ cookies: \[/],
      [{}, /cookies is undefined.*cleanRequest\(\{ cookies: \[/],
      [{ cookies: [''] }, /cookies\[0\] is empty/],
      [{ ...clean, header: [] }, /header/],
      [{ ...clean, headers: 'dnt' }, /headers is .*pass an array/],
      [{ ...clean, headers: ['dnt, sec-gpc'] }, /headers\[0\]/],
      [{ ...clean, languages: [] }, /languages is empty/],
      [{ ...clean, languages: ['en_US'] }, /languages\[0\].*'pt-BR'/],
      [{ ...clean, query: [1] }, /query\[0\]/],
    ]) {
      assert.throws(() => cleanRequest(options), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
    }
  }
});

const passOn = (_request, _response, next) => next();
const echo = (request, response) => response.send(request.headers.cookie ?? 'cleaned');

/** Resolves with whether an app has removed the cookie of a request for `/a`. */
async function isCleanedBy(t, server, path = '/a') {
  const { body } = await (await clientOf(t, server))(path, { cookie: 'other=1' });
  assert.match(body, /^(cleaned|other=1)$/);
  return body === 'cleaned';
}

for (const name of ['express', 'express4']) {
  test(`${name}: a request is cleaned only if no other code has seen it`, async (t) => {
    const express = need(name);
    const first = () => forExpress.cleanRequest(clean);
    const shared = first();
    const keeping = forExpress.cleanRequest({ cookies: ['other'] });
    const inOwn = (request, response, next) => shared(request, response, next);
    for (const [expected, app, path] of [
      [true, express().use('/a', first()).use(passOn)],
      [true, express().use('/b', passOn).get('/c', echo).use('/d', first()).use(first())],
      [true, express().use('/b', shared).use('/a', shared)],
      [false, express().use('/a', keeping).use(first())],
      [false, express().use(passOn, first())],
      [false, express().use('/a', passOn).use(first()), '/a#b'],
      [false, express().get('/a', passOn).use(first())],
      [false, express().use('/b', shared).use(passOn).use('/a', shared)],
      [false, express().use(inOwn)],
      [true, express().param('other', passOn).use('/:id', first())],
      [false, express().param('id', passOn).use('/:id', first())],
      [false, express().param('id', passOn).use('/:id', first()).use(first())],
      [false, express().use(express().use(first()))],
    ]) {
      assert.equal(await isCleanedBy(t, app.use(echo).listen(0, HOST), path), expected);
    }
    const app = express().use(first(), echo);
    const wrapped = http.createServer((request, response) => app(request, response));
    assert.equal(await isCleanedBy(t, wrapped.listen(0, HOST)), false);
    assert.ok(warnings.some((it) => /cleanRequest does nothing/.test(it)));
  });
}

test('Hono: a request is cleaned only if no other code has seen it', async (t) => {
  const first = () => forHono.cleanRequest(clean);
  const pass = (_, next) => next();
  const handler = (context) => context.text(context.req.header('cookie') ?? 'cleaned');
  const inner = () => new Hono().use(first()).get('*', handler);
  const { every } = need(`${HONO}/combine`);
  const shared = first();
  const signIn = (context, next) => {
    context.req.raw = new Request(context.req.url, { headers: { cookie: 'other=1' } });
    return next();
  };
  for (const [expected, app] of [
    [true, new Hono().use('/b', pass).get('/a', first(), handler)],
    [true, new Hono().route('/', inner().onError(handler))],
    [false, new Hono().use(pass, first())],
    [false, new Hono().use(shared, signIn, shared)],
    [false, new Hono().use(every(pass, first()))],
    [false, new Hono().use(every(pass, forHono.keepCookies(['session'])))],
  ]) {
    assert.equal(await isCleanedBy(t, await serveHono(app.get('*', handler))), expected);
  }
  const below = (request, env) => inner().fetch(new Request('http://shop.test/', request), env);
  assert.equal(await isCleanedBy(t, await serveHono({ fetch: below })), false);
  const listener = need('@hono/node-server').getRequestListener(inner().fetch);
  assert.equal(await isCleanedBy(t, need('express')().use(listener).listen(0, HOST)), false);
});

const FILTERS = {
  cleanRequest: () => forFastify.cleanRequest(clean),
  keepCookies: () => forFastify.keepCookies(clean.cookies),
};

for (const [name, first] of Object.entries(FILTERS)) {
  test(`Fastify: ${name} applies only as the first hook, also with OpenTelemetry`, async () => {
    const tracer = new (need('@fastify/otel').FastifyOtelInstrumentation)();
    const inner = first();
    const inOwn = (request, reply, done) => inner(request, reply, done);
    for (const isTraced of [false, true]) {
      for (const [expected, hooks] of [
        ['cleaned', [first()]],
        ['cleaned', [first(), passOn, async () => {}]],
        ['other=1', [passOn, first()]],
        ['other=1', [inOwn]],
        ['other=1', [async () => {}, passOn, first(), passOn]],
      ]) {
        const app = need('fastify')();
        if (isTraced) await app.register(tracer.plugin());
        for (const hook of hooks) app.addHook('onRequest', hook);
        app.get('/', echo);
        const body = async () => (await app.inject({ url: '/', cookies: { other: '1' } })).body;
        assert.deepEqual([await body(), await body()], [expected, expected]);
      }
    }
  });
}

test('Fastify: only the first cleanRequest applies, and none inside Express', async (t) => {
  const appWith = (...lists) => {
    const app = need('fastify')();
    for (const cookies of lists) app.addHook('onRequest', forFastify.cleanRequest({ cookies }));
    return app.get('/a', echo).ready();
  };
  const twice = await appWith(['other'], []);
  assert.equal(await isCleanedBy(t, http.createServer(twice.routing).listen(0, HOST)), false);
  const { routing } = await appWith([]);
  assert.equal(await isCleanedBy(t, http.createServer(routing).listen(0, HOST)), true);
  const outer = need('express')().use((request, response) => routing(request, response));
  assert.equal(await isCleanedBy(t, outer.listen(0, HOST)), false);
});

test('Express: a mounted app cleans nothing, also without a server', async () => {
  const express = need('express');
  const app = express().use(express().use(forExpress.cleanRequest(clean), echo));
  const event = { httpMethod: 'GET', path: '/', headers: { cookie: 'other=1' } };
  assert.equal((await need('serverless-http')(app)(event, {})).body, 'other=1');
});

test("Fastify: cleanRequest works as a route's own hook, and keeps a rewritten query", async () => {
  for (const name of ['fastify', 'fastify4']) {
    const app = need(name)({ rewriteUrl: ({ url }) => url.replace('/old?to=', '/?id=') });
    const onRequest = forFastify.cleanRequest({ ...clean, query: ['page'] });
    app.get('/', { onRequest }, async ({ originalUrl, query }) => [originalUrl, query]);
    assert.deepEqual((await app.inject('/?id=1&page=2')).json(), ['/?page=2', { page: '2' }]);
    assert.deepEqual((await app.inject('/old?to=1')).json(), ['/old?to=1', { id: '1' }]);
  }
});

test('Express: both filters find themselves first when OpenTelemetry has wrapped them', async (t) => {
  const { ExpressInstrumentation } = need('@opentelemetry/instrumentation-express');
  const express = need('express');
  const definition = new ExpressInstrumentation({ enabled: false })
    .getModuleDefinitions()
    .find((it) => it.name === 'express');
  definition.patch(express);
  t.after(() => definition.unpatch(express));
  for (const filter of [forExpress.cleanRequest(clean), forExpress.keepCookies(['session'])]) {
    const app = express().use(filter, echo);
    assert.notEqual(app.router.stack[0].handle, filter);
    assert.equal(await isCleanedBy(t, app.listen(0, HOST)), true);
  }
});

test('Express: morgan logs the removed headers, and survives a client that leaves', async (t) => {
  const [lines, entered] = [[], gate()];
  const stream = { write: (line) => lines.push(line.trim()) };
  const app = need('express')().use(forExpress.cleanRequest(clean));
  app.use(need('morgan')(':user-agent :req[cf-ipcountry] :req[cookie]', { stream }));
  app.get('/a', echo).get('/never', entered.open);
  const get = await clientOf(t, app.listen(0, HOST));
  await get('/a', visitor('ada'));
  const leaving = open(get.address, '/never', visitor('bob')).on('error', () => {});
  await entered;
  leaving.destroy();
  await until('both requests are logged', () => lines.length === 2);
  assert.deepEqual(lines, ['ada ada -', '- - -']);
});

test("Hono: a copy keeps the request's signal and symbols, and cf without the place", async () => {
  const state = Symbol.for('astro.cookies');
  const leaving = new AbortController();
  const request = new Request('http://shop.test/?gclid=1', {
    signal: leaving.signal,
    redirect: 'manual',
  });
  Object.assign(request, { [state]: 'kept', cf: { colo: 'FRA', country: 'DE', city: 'Kiel' } });
  let raw;
  const app = new Hono().use(forHono.cleanRequest({ ...clean, headers: ['cf-ipcountry'] }));
  await app.get('/', (context) => ((raw = context.req.raw), context.text('a'))).fetch(request);
  leaving.abort();
  assert.deepEqual([raw.url, raw[state], raw.signal.aborted], ['http://shop.test/', 'kept', true]);
  assert.equal(raw.redirect, 'manual');
  assert.deepEqual({ ...raw.cf }, { colo: 'FRA', country: 'DE' });
  assert.throws(() => raw.cf.city, /headers: \['cf-ipcity'\]/);
});

test("Hono: Netlify's context has only the listed cookies, and no place", async () => {
  const sent = { session: 'ada', cart: '1' };
  const context = { cookies: { get: (name) => sent[name] }, geo: { city: 'Kiel' }, ip: 'a' };
  const app = new Hono().use(forHono.cleanRequest(clean)).get('/', (it) => it.text('a'));
  await app.request('/?gclid=1', { headers: { cookie: 'cart=1; session=ada' } }, { context });
  assert.equal(context.url.href, 'http://localhost/');
  assert.deepEqual(Object.keys(sent).map(context.cookies.get), ['ada', undefined]);
  assert.throws(() => context.geo, /headers: \['x-nf-geo'\]/);
});

test('Hono: the request in the eventContext of Cloudflare Pages is the cleaned one', async () => {
  const { Hono: Hono4 } = need('hono4');
  const app = new Hono4().use(forHono.cleanRequest(clean)).get('/', (context) => {
    const { url, headers } = context.env.eventContext.request;
    return context.json([url, headers.get('cookie')]);
  });
  const request = new Request('http://shop.test/?gclid=1', { headers: visitor('ada') });
  const response = await need('hono4/cloudflare-pages').handle(app)({ request, env: {} });
  assert.deepEqual(await response.json(), ['http://shop.test/', null]);
});

test('responseCache in Hono: stores the page of a cleaned copy without Node, too', async () => {
  const cache = createCache({ shared: true, storage: 'memory' });
  const app = new Hono().use(forHono.cleanRequest(clean));
  app.use(forHono.responseCache(app, cache));
  app.get('/', (context) => context.text('a', 200, { 'cache-control': 's-maxage=3600' }));
  await (await app.request('/?gclid=1')).text();
  await cache.settled();
  assert.match((await app.request('/?gclid=2')).headers.get('cache-status'), /;hit/);
});

test('Hono on srvx: visitors share a page, and the handler still finds the address', async (t) => {
  const addresses = [];
  const app = new Hono().use(forHono.cleanRequest(clean), (context, next) => {
    addresses.push(context.req.raw.ip);
    return next();
  });
  const cached = forHono.routeCache(new TTLCache(), { ttl: '1h' });
  app.get('/', cached, (context) => context.text(`${context.req.header('cookie')}`));
  const get = await clientOf(t, await serveHono(app, 'srvx'));
  const ada = { ...visitor('ada'), path: '/?gclid=1' };
  assert.equal(await visits(get, ada, visitor('bob')), 'undefined undefined!');
  assert.deepEqual(addresses, [HOST, HOST]);
});

test("Hono on srvx: Node's request is cleaned too", async (t) => {
  const app = new Hono().use(forHono.cleanRequest(clean)).get('/', (context) => {
    const { headers, rawHeaders, url } = context.req.raw.runtime.node.req;
    return context.json([headers, rawHeaders, url]);
  });
  const get = await clientOf(t, await serveHono(app, 'srvx'));
  for (const path of ['/', '/?gclid=ada']) {
    const { status, body } = await get(path, visitor('ada'));
    assert.equal(status, 200);
    assert.doesNotMatch(body, /ada/);
  }
});
