/** A response varies by what code after the cache reads of the visitor, and by nothing else. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http2 from 'node:http2';
import { text } from 'node:stream/consumers';
import { describe, test } from 'node:test';
import { inspect } from 'node:util';

import { serveHono } from '../lib/servers/hono-server.mjs';
import { turn } from '../lib/tools.mjs';
import { HONO, need } from './lib/route-apps.mjs';
import { gate } from './lib/route-client.mjs';
import { clientOf, SITES, visits, warnings } from './lib/visited-sites.mjs';

const { TTLCache } = need('tidecache');
const { createCache } = need('tidecache/http');
const { Hono } = need(HONO);

const COMMON = { accept: '*/*', 'x-forwarded-proto': 'https', 'x-forwarded-host': 'shop.test' };
const PHONE = { 'user-agent': 'phone', ...COMMON, 'x-forwarded-for': '10.0.0.1' };
const LAPTOP = { 'user-agent': 'laptop', ...COMMON, 'x-forwarded-for': '10.0.0.2' };
const BOTH_TWICE = [PHONE, LAPTOP, PHONE, LAPTOP];
const SHARED = { 'cache-control': 's-maxage=3600' };

/** Ways to read `User-Agent`. */
const READS = {
  'by its name': (view) => view.header('user-agent'),
  'from all headers': (view) => view.headers()['user-agent'],
  "from Node's request": (view) => view.node.headers['user-agent'],
  'from headersDistinct': (view) => view.node.headersDistinct['user-agent'][0],
  'from rawHeaders': ({ node: { rawHeaders } }) => rawHeaders[rawHeaders.indexOf('user-agent') + 1],
  'before a copy': (view) => [view.header('user-agent'), { ...view.headers() }][0],
  'after a copy': (view) => [{ ...view.headers() }, view.header('user-agent')][1],
  'after the request was replaced': ({ native, header }) => {
    if (native.req?.raw) native.req.raw = new Request(native.req.raw);
    else native.headers = { ...native.headers };
    return header('user-agent');
  },
};

/** Ways to copy all headers. */
const COPIES = [
  (all) => ({ ...all }),
  (all) => new Headers(all),
  (all) => JSON.stringify(all),
  (all) => structuredClone(all),
  (all) => Object.keys(all).map((name) => all[name] !== undefined && all[name]),
];

/** What a stream reads, and the bodies for a phone and twice for a laptop. */
const LATE_READS = [
  ['a header', (view) => view.header('user-agent'), ['for phone', 'for laptop', 'for laptop!']],
  ['the address', (view) => view.node.socket.remoteAddress && 'a', ['for a', 'for a', 'for a']],
];

for (const [name, start] of Object.entries(SITES)) {
  describe(name, () => {
    for (const [how, page] of Object.entries(READS)) {
      test(`each device gets its page, and then a hit, if the handler reads it ${how}`, async (t) => {
        const get = await start(t, { page });
        assert.equal(await visits(get, ...BOTH_TWICE), 'phone laptop phone! laptop!');
      });
    }

    test('a page varies by Referer, address and city, also if they were absent', async (t) => {
      const get = await start(t, { page: (view) => view.header(view.query().name) ?? 'none' });
      for (const field of ['referer', 'x-forwarded-for', 'cf-connecting-ip', 'x-vercel-ip-city']) {
        const without = { path: `/?name=${field}` };
        const [one, other] = ['a', 'b'].map((value) => ({ ...without, [field]: value }));
        assert.equal(await visits(get, without, one, other, one, without), 'none a b a! none!');
      }
    });

    test('a page varies by the address in Forwarded', async (t) => {
      const get = await start(t, { page: (view) => view.header('forwarded') });
      const [one, other] = ['for=a', 'for=b'].map((forwarded) => ({ forwarded }));
      assert.equal(await visits(get, one, other, one), 'for=a for=b for=a!');
    });

    test('frozen headers count as read, since their reads cannot be seen', async (t) => {
      const before = ({ node }) => Object.freeze(node.headers);
      const get = await start(t, { before, page: ({ node }) => node.headers['user-agent'] });
      assert.equal(await visits(get, PHONE, LAPTOP), 'phone laptop');
    });

    test('reading each of two headers is no copy', async (t) => {
      const before = ({ node: { headers } }) => {
        delete headers.connection;
      };
      const page = ({ node }) => Object.values(node.headers).find((it) => /^[a-z]+$/.test(it));
      const get = await start(t, { before, page });
      const [one, other] = ['phone', 'laptop'].map((it) => ({ 'user-agent': it }));
      assert.equal(await visits(get, one, other), 'phone laptop');
    });

    test('asking whether a header is there counts as a read', async (t) => {
      const get = await start(t, { page: (view) => `${'referer' in view.headers()}` });
      assert.equal(await visits(get, PHONE, { ...PHONE, referer: 'a' }), 'false true');
    });

    test('Cache-Status and one warning name the header, and Vary stays', async (t) => {
      const get = await start(t, { page: (view) => view.header('user-agent') });
      const { said, fields } = await get('/', PHONE);
      assert.match(said, /;stored;detail=reads-user-agent$/);
      assert.deepEqual([fields.vary, (await get('/', PHONE)).fields.vary], [undefined, undefined]);
      const beginning = `tidecache: ${name.split(' ')[0]} keeps a response for each user-agent`;
      const { length } = warnings;
      assert.ok(warnings.some((it) => it.startsWith(beginning)));
      await get('/', LAPTOP);
      assert.equal(warnings.length, length);
    });

    test('a header that Vary names, or that is absent, is not reported', async (t) => {
      const page = (view) => `${view.header('user-agent')} ${view.header('referer')}`;
      const get = await start(t, { page, fields: { ...SHARED, vary: 'User-Agent' } });
      assert.match((await get('/', PHONE)).said, /;stored$/);
    });

    test("nothing is stored if the handler reads the socket's address", async (t) => {
      const get = await start(t, { page: (view) => view.address() });
      for (const visitor of [PHONE, PHONE, PHONE]) {
        assert.match((await get('/', visitor)).said, /fwd=[^,]*(miss|200);detail=reads-address$/);
      }
      assert.ok(warnings.some((it) => /address.*ignoreHeaders: \['x-forwarded-for'\]/.test(it)));
    });

    test('ignoreHeaders exempts a header, and x-forwarded-for the address', async (t) => {
      const page = (view) => view.address() && view.header('user-agent');
      const options = { ignoreHeaders: ['User-Agent', 'x-forwarded-for'] };
      assert.equal(await visits(await start(t, { page, options }), PHONE, LAPTOP), 'phone phone!');
    });

    test('a copy of all headers is no read', async (t) => {
      const get = await start(t, {
        page: (view) => COPIES[view.query().at](view.headers()) && 'a',
      });
      for (const at of COPIES.keys()) {
        const path = `/?at=${at}`;
        assert.equal(await visits(get, { path, ...PHONE }, { path, ...LAPTOP }), 'a a!', path);
      }
    });

    test('a copy is no read after the handler has deleted the first headers', async (t) => {
      const page = ({ node: { headers } }) => {
        for (const name of Object.keys(headers).slice(0, 2)) delete headers[name];
        return 'x-first' in { ...headers } ? 'kept' : 'a';
      };
      const first = { 'x-first': '1', 'x-second': '2', 'x-third': '3' };
      const visitors = [PHONE, LAPTOP].map((visitor) => ({ ...first, ...visitor }));
      assert.equal(await visits(await start(t, { page }), ...visitors), 'a a!');
    });

    test('reading some headers through their copied accessors is no copy', async (t) => {
      const page = ({ node: { headers } }) => {
        const all = Object.entries(Object.getOwnPropertyDescriptors(headers)).slice(0, 3);
        return { ...Object.defineProperties({}, Object.fromEntries(all)) }['user-agent'];
      };
      assert.equal(await visits(await start(t, { page }), PHONE, LAPTOP), 'phone laptop');
    });

    test('reading all headers but one is no copy', async (t) => {
      const page = ({ node: { headers } }) => {
        const names = Object.keys(headers).filter((name) => name !== 'x-forwarded-proto');
        return Object.fromEntries(names.map((name) => [name, headers[name]]))['user-agent'];
      };
      assert.equal(await visits(await start(t, { page }), PHONE, LAPTOP), 'phone laptop');
    });

    test('a copy of rawHeaders is no read, and they look as they did', async (t) => {
      const page = ({ node: { rawHeaders } }) => {
        for (let at = 0; at < rawHeaders.length; at += 2) assert.ok(rawHeaders[at + 1]);
        assert.deepEqual(structuredClone(rawHeaders), rawHeaders.slice());
        return /Getter/.test(inspect(rawHeaders)) ? 'getters' : 'a';
      };
      assert.equal(await visits(await start(t, { page }), PHONE, LAPTOP), 'a a!');
    });

    test('a search in rawHeaders reads only what it finds, also in the last place', async (t) => {
      const before = ({ node: { headers, rawHeaders } }) => {
        rawHeaders.push('X-Real-IP', (headers['x-real-ip'] = headers['user-agent']));
      };
      const searches = [
        [(raw) => raw[raw.indexOf('X-Real-IP') + 1], 'phone laptop'],
        [(raw) => raw[raw.findIndex((it) => it === 'accept') + 1], '*/* */*!'],
        [(raw) => `${raw.indexOf('phone') >= 0}`, 'true false'],
      ];
      for (const [search, expected] of searches) {
        const get = await start(t, { before, page: ({ node }) => search(node.rawHeaders) });
        assert.equal(await visits(get, PHONE, LAPTOP), expected);
      }
    });

    test('the protocol and the host are no read of the address', async (t) => {
      const page = ({ native }) => [native.protocol, native.secure, native.hostname] && 'a';
      assert.equal(await visits(await start(t, { page }), PHONE, LAPTOP), 'a a!');
    });

    test('what earlier middleware reads, before or after the handler, does not count', async (t) => {
      const lines = [];
      const log = (view) => lines.push(view.header('user-agent'), view.address());
      const get = await start(t, { before: log, after: log, page: () => 'a' });
      assert.equal(await visits(get, PHONE, LAPTOP), 'a a!');
      assert.equal(lines.length, 8);
    });

    for (const [what, read, expected] of LATE_READS) {
      test(`a stream that reads ${what} after its head is not shared`, async (t) => {
        let headSeen;
        async function* page(view) {
          yield 'for ';
          await headSeen;
          yield read(view);
        }
        const get = await start(t, { page });
        const { port } = get.address;
        const streamed = async (headers) => {
          headSeen = gate();
          const response = await fetch(`http://127.0.0.1:${port}/`, { headers });
          headSeen.open();
          const body = await response.text();
          // The cache has settled after a further request.
          await get('/', {}, 'OPTIONS');
          return /;hit/.test(response.headers.get('cache-status')) ? `${body}!` : body;
        };
        const bodies = [];
        for (const visitor of [PHONE, LAPTOP, LAPTOP]) bodies.push(await streamed(visitor));
        assert.deepEqual(bodies, expected);
      });
    }

    test('the handler sees the headers as it would without the cache', async (t) => {
      const page = ({ node: { headers } }) => {
        headers['user-agent'] += '/2';
        delete headers.accept;
        const seen = [headers['user-agent'], 'accept' in headers, 'referer' in headers];
        return [...seen, /Getter/.test(inspect(headers))].join();
      };
      assert.equal(await visits(await start(t, { page }), PHONE), 'phone/2,false,false,false');
    });
  });
}

test('Express: a hook of later middleware counts as the handler', async (t) => {
  const cached = need('tidecache/express').routeCache(new TTLCache(), { ttl: '1h' });
  const app = need('express')().use(cached, (request, response) => {
    need('on-headers')(response, () => response.set('x-device', request.get('user-agent')));
    response.send('a');
  });
  const get = await clientOf(t, app.listen(0, '127.0.0.1'));
  await get('/', PHONE);
  assert.equal((await get('/', LAPTOP)).fields['x-device'], 'laptop');
});

test('Express: a second cache sees reads through a Proxy of rawHeaders', async (t) => {
  const cached = () => need('tidecache/express').routeCache(new TTLCache(), { ttl: '1h' });
  const wrap = (request, _, next) => {
    request.rawHeaders = new Proxy(request.rawHeaders, {});
    next();
  };
  const app = need('express')().use(cached(), wrap, cached(), ({ rawHeaders }, response) => {
    response.send(rawHeaders[rawHeaders.indexOf('user-agent') + 1]);
  });
  const get = await clientOf(t, app.listen(0, '127.0.0.1'));
  assert.equal(await visits(get, ...BOTH_TWICE), 'phone laptop phone! laptop!');
});

test('Express: an object that inherits from the request or its headers has its own', async (t) => {
  const page = ({ node }) => {
    const [part, fields] = [Object.create(node), Object.create(node.headers)];
    part.headers = { accept: 'part' };
    fields.accept = 'fields';
    return [part.headers.accept, fields.accept, node.headers.accept].join();
  };
  const get = await SITES['routeCache in Express'](t, { page });
  assert.equal(await visits(get, PHONE), 'part,fields,*/*');
});

test('Fastify: the address counts with HTTP/2, but not for other requests of the socket', async (t) => {
  const app = need('fastify')({ http2: true });
  const preHandler = need('tidecache/fastify').routeCache(new TTLCache(), { ttl: '1h' });
  const [entered, release] = [gate(), gate()];
  app.get('/address', { preHandler }, async ({ ip }) => ip);
  app.get('/slow', { preHandler }, async () => (entered.open(), await release, 'a'));
  const session = http2.connect(await app.listen({ host: '127.0.0.1', port: 0 }));
  t.after(() => (session.destroy(), app.close()));
  const saidFor = async (path) => {
    const stream = session.request({ ':path': path });
    const [[fields]] = await Promise.all([once(stream, 'response'), text(stream)]);
    return fields['cache-status'];
  };
  const slow = saidFor('/slow');
  await entered;
  assert.equal(await saidFor('/address'), 'tidecache;fwd=miss;detail=reads-address');
  release.open();
  assert.equal(await slow, 'tidecache;fwd=miss;stored');
});

test("responseCache in Hono: a read by the callback of Hono's stream helper counts", async () => {
  const cache = createCache({ shared: true, storage: 'memory' });
  let hasRead;
  // Outer middleware is still running when the stream reads the header.
  const app = new Hono().use(async (context, next) => {
    await next();
    hasRead.open();
    await turn();
  });
  app.use(need('tidecache/hono').responseCache(app, cache)).get('/', (context) => {
    context.header('cache-control', 's-maxage=3600');
    return need(`${HONO}/streaming`).stream(context, async (stream) => {
      await hasRead;
      await stream.write(context.req.header('user-agent'));
    });
  });
  for (const headers of [PHONE, LAPTOP]) {
    hasRead = gate();
    assert.equal(await (await app.request('/', { headers })).text(), headers['user-agent']);
    await cache.settled();
  }
});

test('Hono: a cache around routeCache varies by what the handler of a hit had read', async (t) => {
  const { responseCache, routeCache } = need('tidecache/hono');
  const cache = createCache({ shared: true, storage: 'memory' });
  const app = new Hono();
  app.use(responseCache(app, cache), routeCache(new TTLCache()));
  app.get('/', (context) => context.text(context.req.header('user-agent'), 200, SHARED));
  const get = await clientOf(t, await serveHono(app), cache);
  await get('/', PHONE);
  await cache.clear();
  assert.equal(await visits(get, PHONE, LAPTOP), 'phone! laptop');
});

test('Fastify: a cache around routeCache varies by what the handler of a hit had read', async (t) => {
  const { responseCache, routeCache } = need('tidecache/fastify');
  const cache = createCache({ shared: true, storage: 'memory' });
  const app = await need('fastify')().register(responseCache, { cache });
  app.get('/', { preHandler: routeCache(new TTLCache()) }, async (request, reply) => {
    reply.headers(SHARED);
    return request.headers['user-agent'] ?? 'none';
  });
  await app.listen({ host: '127.0.0.1', port: 0 });
  const get = await clientOf(t, app.server, cache);
  await get('/', COMMON);
  await cache.clear();
  assert.equal(await visits(get, COMMON, LAPTOP), 'none! laptop');
});

test("Hono: the address counts in the event of Lambda's adapter", async () => {
  const event = { headers: {}, requestContext: { http: { sourceIp: '10.0.0.1' } } };
  const cached = need('tidecache/hono').routeCache(new TTLCache(), { ttl: '1h' });
  const app = new Hono().get('/', cached, (context) =>
    context.text(context.env.event.requestContext.http.sourceIp),
  );
  const { headers } = await app.request('/', {}, { event });
  assert.equal(headers.get('cache-status'), 'tidecache;fwd=miss;detail=reads-address');
});

test('Hono: the address counts on Deno, Netlify and Lambda@Edge, and so does the place', async () => {
  const netlify = () => ({ context: { cookies: { get() {} }, geo: { city: 'Kiel' }, ip: 'a' } });
  const edge = () => ({ event: { Records: [{ cf: { request: { clientIp: 'a' } } }] } });
  for (const [env, read, said] of [
    [{ remoteAddr: { hostname: 'a' } }, (it) => it.remoteAddr.hostname, 'detail=reads-address'],
    [netlify(), () => 'a', 'stored'],
    [netlify(), ({ context }) => context.ip, 'detail=reads-address'],
    [netlify(), ({ context }) => context.geo.city, 'detail=reads-address'],
    [edge(), ({ event }) => event.Records[0].cf.request.clientIp, 'detail=reads-address'],
  ]) {
    const cached = need('tidecache/hono').routeCache(new TTLCache(), { ttl: '1h' });
    const app = new Hono().get('/', cached, (context) => context.text(read(context.env)));
    const { headers } = await app.request('/', {}, env);
    assert.equal(headers.get('cache-status'), `tidecache;fwd=miss;${said}`);
  }
});

test('Hono on srvx: the address counts, but not for the copy that a refill makes', async (t) => {
  const cached = need('tidecache/hono').routeCache(new TTLCache());
  const app = new Hono().use(cached, need(`${HONO}/etag`).etag());
  const fields = { ...SHARED, etag: '"a"' };
  app.get('/', (context) => context.text('a', 200, fields));
  app.get('/address', (context) => context.text(context.req.raw.ip, 200, fields));
  const get = await clientOf(t, await serveHono(app, 'srvx'));
  for (const [path, said] of [
    ['/', /;stored$/],
    ['/address', /;detail=reads-address$/],
  ]) {
    assert.equal((await get(path, { 'if-none-match': '"a"' })).status, 304);
    assert.match((await get(path, { 'if-none-match': '"a"' })).said, said);
  }
});

test("Hono on srvx: a read of Node's request counts", async (t) => {
  const cached = need('tidecache/hono').routeCache(new TTLCache(), { ttl: '1h' });
  const app = new Hono().get('/', cached, (context) =>
    context.text(context.req.raw.runtime.node.req.headers['user-agent']),
  );
  const get = await clientOf(t, await serveHono(app, 'srvx'));
  assert.equal(await visits(get, ...BOTH_TWICE), 'phone laptop phone! laptop!');
});
