/** A Fastify app's hooks and per-client behaviour still apply behind the response cache. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http, { ServerResponse } from 'node:http';
import net from 'node:net';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';

import { writeWhole } from '../../lib/projects/project.mjs';
import { until } from '../../lib/wait.mjs';
import { load, project } from '../lib/apps.mjs';
import { need } from '../lib/route-apps.mjs';

await writeWhole(project, { 'fastify.mjs': "export { default as fastify } from 'fastify';\n" });
const { createCache } = await load('tidecache/http');
const { responseCache } = await load('tidecache/fastify');
const { fastify } = await load('./fastify.mjs');

const apps = [];
after(() => Promise.all(apps.map((app) => app.close())));

/** A key with these headers would hide whether a response that depends on them is shared. */
const ignoreHeaders = ['user', 'user id', 'x-user', 'x-name', 'id'];

/** Starts an app behind the cache, with the routes that `add` registers. `ask` sends a request. */
async function setUp(add, { before, ...options } = {}) {
  let now = Date.now();
  const clock = { now: () => now };
  const cache = createCache({ shared: true, storage: 'memory', clock, ignoreHeaders });
  const app = fastify(options);
  apps.push(app);
  await before?.(app);
  await app.register(responseCache, { cache });
  await add(app);
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const { port } = new URL(url);
  /**
   * Resolves with the status, body and headers of a response. `from` is the client's IP address.
   */
  const ask = async (path, { from = '127.0.0.1', ...options } = {}) => {
    const request = http.request({ host: '127.0.0.1', port, path, localAddress: from, ...options });
    const [response] = await once(request.end(), 'response');
    const { statusCode: status, headers } = response;
    return { status, headers, body: await text(response) };
  };
  return { app, ask, cache, port, advance: (ms) => void (now += ms) };
}

/** Returns a handler that counts its calls. By default, its response is fresh for a minute. */
function counting(control = 'max-age=60') {
  const handler = (_, reply) => {
    handler.calls += 1;
    reply.header('cache-control', `${control}, stale-while-revalidate=600`);
    return `call ${handler.calls}`;
  };
  return Object.assign(handler, { calls: 0 });
}

test('a route knows the address of its client, whether its response is stored or not', async () => {
  const handler = counting();
  const onRequest = async (request, reply) => {
    if (request.ip !== '127.0.0.1') return reply.code(403).send('no');
  };
  const { ask } = await setUp((app) => app.get('/secret', { onRequest }, handler));
  assert.equal((await ask('/secret', { from: '127.0.0.2' })).status, 403);
  assert.equal((await ask('/secret')).body, 'call 1');
  assert.equal((await ask('/secret')).body, 'call 1');
  assert.deepEqual((await ask('/secret', { from: '127.0.0.2' })).body, 'no');
});

test('every hook before the handler runs once for each request', async () => {
  const seen = [];
  const hook = (name) => async () => void seen.push(name);
  const { ask } = await setUp((app) => {
    app.addHook('onRequest', hook('onRequest'));
    app.get('/', { preHandler: hook('preHandler') }, counting());
  });
  for (let time = 0; time < 2; time++) assert.equal((await ask('/')).body, 'call 1');
  assert.deepEqual(seen, ['onRequest', 'preHandler', 'onRequest', 'preHandler']);
});

test('a successful write invalidates the stored response', async () => {
  const handler = counting();
  const { ask } = await setUp((app) => {
    app.get('/price', handler);
    app.put('/price', () => 'written');
    app.delete('/price', (_, reply) => reply.code(500).send('not written'));
  });
  assert.equal((await ask('/price')).body, 'call 1');
  assert.equal((await ask('/price', { method: 'DELETE' })).status, 500);
  assert.equal((await ask('/price')).body, 'call 1');
  for (const [at, path] of ['/price', '/price?'].entries()) {
    assert.equal((await ask(path, { method: 'PUT' })).body, 'written');
    assert.equal((await ask('/price')).body, `call ${at + 2}`);
  }
});

/** Starts an app whose `onRequest` hook adds the headers `fields` to the requests of `USER`. */
const withFields = (fields, handler) =>
  setUp((app) => {
    app.addHook('onRequest', async ({ headers }) => {
      if (headers['x-user']) Object.assign(headers, fields);
    });
    app.get('/', handler).put('/', () => 'written');
  });
const [USER, GUEST] = [{ 'x-user': '1' }, {}];

test('a request whose hook sets a field that HTTP cannot carry stores nothing', async () => {
  const withHit = [1, 2, 2, 2, 3, 4, 5, 6];
  for (const [fields, calls] of [
    [{ 'x-name': '山田' }, withHit],
    [{ 'x-name': 'a\rb' }, withHit],
    [{ 'x-name': 'a\0' }, withHit],
    [{ 'user id': '7' }, withHit],
    [{ user: Object.create(null) }, [1, 2, 3, 2, 4, 5, 6, 7]],
  ]) {
    const { ask, advance } = await withFields(fields, counting());
    const bodies = [];
    const get = async (headers) => bodies.push((await ask('/', { headers })).body);
    for (const headers of [USER, GUEST, USER, GUEST]) await get(headers);
    assert.equal((await ask('/', { method: 'PUT', headers: USER })).body, 'written');
    for (const headers of [USER, GUEST]) await get(headers);
    advance(61_000);
    for (const headers of [USER, { ...USER, range: 'bytes=0-' }]) await get(headers);
    assert.deepEqual(
      bodies,
      calls.map((call) => `call ${call}`),
    );
  }
});

test('a request with a field that HTTP cannot carry gets its 304 and its own variant', async () => {
  const { ask } = await withFields({ 'x-name': '山田' }, ({ headers }, reply) => {
    reply.headers({ 'cache-control': 'max-age=60', etag: '"a"', vary: 'x-name' });
    return headers['if-none-match'] ? reply.code(304).send() : (headers['x-name'] ?? 'guest');
  });
  assert.equal((await ask('/')).body, 'guest');
  assert.equal((await ask('/', { headers: USER })).body, '山田');
  assert.equal((await ask('/?new', { headers: { ...USER, 'if-none-match': '"a"' } })).status, 304);
});

test('an upgrade is left to the app', async () => {
  const { port } = await setUp((app) => {
    // Handle the upgrade as @fastify/websocket does.
    app.server.on('upgrade', (request, socket) => {
      const response = new ServerResponse(request);
      response.assignSocket(socket);
      app.routing(request, response);
    });
    app.get('/socket', (request, reply) => {
      reply.hijack();
      request.socket.end('HTTP/1.1 101 Switching Protocols\r\n\r\nhello');
    });
  });
  const socket = net.connect(port, '127.0.0.1');
  socket.write('GET /socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n');
  assert.match(await text(socket), /101[^]*hello$/);
});

test('odd paths and Host headers do not get the response of another URL', async () => {
  const { ask, port } = await setUp((app) => {
    app.get('/open/*', counting());
    app.get('/price', (_, reply) => reply.header('cache-control', 'max-age=60').send('price'));
  });
  const socket = net.connect(port, '127.0.0.1');
  socket.write('GET /price HTTP/1.0\r\n\r\n');
  assert.match(await text(socket), / 200 [^]*price$/);
  assert.equal((await ask('/price')).body, 'price');
  const strange = ['/open/../price', '/open/%2e%2e/price'];
  for (const path of strange) assert.match((await ask(path)).body, /^call/);
  for (const host of ['x/price?', 'x@y', 'x#']) {
    const { headers } = await ask('/price', { headers: { host } });
    assert.match(headers['cache-status'], /;fwd=bypass;.*detail=request$/);
  }
});

test("a hook's own reply does not replace a stale response", async () => {
  let turns = 0;
  const preHandler = async (_, reply) => {
    if (++turns === 2) return reply.header('cache-control', 'max-age=60').send('too many requests');
  };
  const { ask, advance } = await setUp((app) => app.get('/', { preHandler }, counting()));
  await ask('/');
  advance(100_000);
  assert.equal((await ask('/')).body, 'too many requests');
  assert.equal((await ask('/')).body, 'call 2');
});

test('a stream is sent as it comes, and stored', async () => {
  let goOn;
  const awaited = new Promise((resolve) => (goOn = resolve));
  const { port, ask } = await setUp((app) => {
    app.get('/stream', (_, reply) => {
      const chunks = async function* () {
        yield 'first';
        await awaited;
        yield Buffer.from(' last');
      };
      reply.header('cache-control', 'max-age=60').send(Readable.from(chunks()));
    });
  });
  const [response] = await once(http.get({ host: '127.0.0.1', port, path: '/stream' }), 'response');
  const [first] = await once(response, 'data');
  assert.equal(String(first), 'first');
  goOn();
  assert.equal(await text(response), ' last');
  const stored = await ask('/stream');
  assert.equal(stored.body, 'first last');
  assert.match(stored.headers['cache-status'], /hit/);
});

test('a disconnect or a hijacked reply leaves no other request waiting', async () => {
  const replies = [];
  const { ask, port } = await setUp((app) => {
    app.get('/slow', (_, reply) => void replies.push(reply));
    app.get('/raw', (_, reply) => {
      reply.hijack();
      reply.raw.end('raw');
    });
  });
  const gone = http.get({ host: '127.0.0.1', port, path: '/slow' }).on('error', () => undefined);
  await until('the handler runs', () => replies.length === 1);
  const waiting = ask('/slow');
  gone.destroy();
  await until('the handler runs again', () => replies.length === 2);
  replies[1].header('cache-control', 'max-age=60').send('here');
  assert.equal((await waiting).body, 'here');
  for (let time = 0; time < 2; time++) assert.equal((await ask('/raw')).body, 'raw');
});

test('a page is not stored if its handler adds a field in writeHead', async () => {
  const handler = counting();
  const { ask } = await setUp((app) => {
    app.get('/', (request, reply) => {
      need('on-headers')(reply.raw, () => reply.raw.setHeader('x-frame-options', 'DENY'));
      return handler(request, reply);
    });
  });
  for (const expected of ['call 1', 'call 2']) {
    const { body, headers } = await ask('/');
    assert.deepEqual([body, headers['x-frame-options']], [expected, 'DENY']);
  }
});

test('headers that hooks set for one request are not stored with the response', async () => {
  const handler = counting('public, max-age=60');
  const { ask, advance } = await setUp((app) => {
    app.addHook('onRequest', async (request, reply) => {
      const { user } = request.headers;
      reply.header('set-cookie', `session=${user}`).header('x-request-id', user);
      reply.header('access-control-allow-origin', `https://${user}.example`);
    });
    app.addHook('onSend', async (request, reply) => {
      reply.header('x-left', request.headers.user);
    });
    app.get('/', handler);
    app.get('/login', (_, reply) => {
      reply.header('set-cookie', 'b=2').header('cache-control', 'max-age=60').send('welcome');
    });
  });
  const ownOf = async (user, path = '/') => {
    const { headers, body } = await ask(path, { headers: { user } });
    assert.equal(headers['x-request-id'], user);
    assert.equal(headers['x-left'], user);
    assert.equal(headers['access-control-allow-origin'], `https://${user}.example`);
    return [...headers['set-cookie'], body];
  };
  for (const user of ['ada', 'bob', 'eve']) {
    assert.deepEqual(await ownOf(user), [`session=${user}`, user === 'eve' ? 'call 2' : 'call 1']);
    if (user === 'bob') advance(100_000);
  }
  for (const user of ['ada', 'bob']) {
    assert.deepEqual(await ownOf(user, '/login'), [`session=${user}`, 'b=2', 'welcome']);
  }
});

test('a hook that refuses without `return reply` stops the request', async () => {
  const handler = counting();
  const preHandler = async (_, reply) => void reply.redirect('/sign-in');
  const { ask } = await setUp((app) => app.all('/', { preHandler }, handler));
  for (const method of ['GET', 'POST']) assert.equal((await ask('/', { method })).status, 302);
  assert.equal(handler.calls, 0);
});

test('an async handler that sends without `return reply` is answered once', async () => {
  const sent = [];
  const { ask } = await setUp((app) => {
    app.addHook('onSend', (_, __, payload, done) => (sent.push(payload), done()));
    app.all('/', async (_, reply) => void reply.send('once'));
  });
  for (const method of ['GET', 'POST']) assert.equal((await ask('/', { method })).body, 'once');
  assert.deepEqual(sent, ['once', 'once']);
});

test('an earlier `onSend` hook changes each reply once, for its own client', async () => {
  const handler = counting();
  const before = (app) =>
    app.addHook('onSend', async ({ headers }, _, payload) => payload.concat(' for ', headers.user));
  const { ask } = await setUp((app) => app.get('/', handler), { before });
  for (const user of ['ada', 'bob']) {
    assert.equal((await ask('/', { headers: { user } })).body, `call 1 for ${user}`);
  }
});

test('Cache-Control, Vary and cookies apply however late they are set', async () => {
  const late = {
    '/private': (reply) => reply.header('cache-control', 'private'),
    '/vary': (reply) => reply.header('vary', 'user'),
    // Sets the cookie inside `writeHead`, as Express middleware does.
    '/cookie': ({ raw }) => {
      const { writeHead } = Object.getPrototypeOf(raw);
      const setting = (...given) => writeHead.apply(raw.setHeader('set-cookie', 'a=1'), given);
      raw.writeHead = setting;
    },
  };
  const { ask } = await setUp((app) => {
    const page = (request, reply) =>
      reply.header('cache-control', 'max-age=60').send(request.headers.user);
    for (const [path, change] of Object.entries(late)) {
      const hook = path === '/cookie' ? 'onRequest' : 'onSend';
      app.get(path, { [hook]: async (_, reply) => void change(reply) }, page);
    }
  });
  for (const path of Object.keys(late)) {
    for (const user of ['ada', 'bob']) {
      assert.equal((await ask(path, { headers: { user } })).body, user);
    }
  }
});

test('a stale response replaces an error of the handler, and keeps its cookie', async () => {
  let isBroken = false;
  const { ask, advance } = await setUp((app) => {
    app.get('/', async (_, reply) => {
      if (!isBroken)
        return reply.header('cache-control', 'max-age=1, stale-if-error=600').send('a');
      reply.header('set-cookie', 'tried=1');
      throw new Error('broken');
    });
  });
  await ask('/');
  isBroken = true;
  advance(100_000);
  const { status, body, headers } = await ask('/');
  assert.deepEqual([status, body, headers['set-cookie']], [200, 'a', ['tried=1']]);
  assert.match(headers['content-type'], /^text/);
});

test('a POST with a hijacked reply invalidates the stored response', async () => {
  const { ask } = await setUp((app) => {
    app.get('/', counting());
    app.post('/', (_, reply) => void reply.hijack().raw.end('written'));
  });
  await ask('/');
  await ask('/', { method: 'POST' });
  assert.equal((await ask('/')).body, 'call 2');
});

test('an open stream on reply.raw makes no other request wait', async () => {
  const { port, cache } = await setUp((app) => {
    app.get('/events', (_, reply) => void reply.raw.write('data: 1\n\n'));
  });
  const open = () => http.get({ host: '127.0.0.1', port, path: '/events' });
  const first = open();
  await once(first, 'response');
  const second = open();
  await once(second, 'response');
  assert.equal(cache.stats().coalesced, 0);
  for (const request of [first, second]) request.destroy();
});

test('a stream that fails is not stored', async () => {
  let calls = 0;
  const { ask } = await setUp((app) => {
    app.get('/', (_, reply) => {
      const chunks = async function* () {
        if (++calls === 1) throw new Error('broken');
        yield 'whole';
      };
      reply.header('cache-control', 'max-age=60').send(Readable.from(chunks()));
    });
  });
  assert.equal((await ask('/')).status, 500);
  assert.equal((await ask('/')).body, 'whole');
});

test('URLs that `rewriteUrl` maps to one route are stored apart', async () => {
  const page = (request, reply) =>
    reply.header('cache-control', 'max-age=60').send(request.originalUrl);
  const { ask } = await setUp((app) => app.get('/', page), { rewriteUrl: () => '/' });
  for (const path of ['/en', '/fr']) assert.equal((await ask(path)).body, path);
});

test('the fields of a 304 reach only its own client', async () => {
  const { ask, advance } = await setUp((app) => {
    app.addHook('onSend', async ({ headers }, reply) => {
      if (headers.user) reply.header('set-cookie', 'session=1');
    });
    app.get('/', ({ headers }, reply) => {
      reply.header('cache-control', 'max-age=60').header('etag', '"1"');
      if (headers.user) reply.header('x-token', headers.user);
      return headers['if-none-match'] === '"1"' ? reply.code(304).send() : 'page';
    });
  });
  await ask('/');
  advance(100_000);
  const own = await ask('/', { headers: { user: 'ada', 'if-none-match': '"1"' } });
  assert.deepEqual([own.status, own.headers['x-token']], [304, 'ada']);
  assert.equal((await ask('/')).headers['x-token'], undefined);
});

test("a page that shows the short value of a hook's cookie is not shared", async () => {
  const onRequest = async ({ headers }, reply) =>
    void reply.header('set-cookie', `id=${headers.id}`);
  const page = ({ headers }, reply) =>
    reply.header('cache-control', 'max-age=60').send(`cart ${headers.id}`);
  const { ask } = await setUp((app) => app.get('/', { onRequest }, page));
  for (const id of [7, 8]) assert.equal((await ask('/', { headers: { id } })).body, `cart ${id}`);
});

test('`private` prevents sharing even if middleware sets it in writeHead', async () => {
  // Wraps `writeHead`, as the `on-headers` package does.
  const onRequest = async (_, { raw }) => {
    const { writeHead } = raw;
    raw.writeHead = (status, fields) => {
      for (const [name, value] of Object.entries(fields)) raw.setHeader(name, value);
      return writeHead.call(raw.setHeader('cache-control', 'private'), status);
    };
  };
  const page = ({ headers }, reply) =>
    reply.header('cache-control', 'max-age=60').send(headers.user);
  const { ask } = await setUp((app) => app.get('/', { onRequest }, page));
  for (const user of ['ada', 'bob']) {
    assert.equal((await ask('/', { headers: { user } })).body, user);
  }
});

test('a stream that ends before writeHead is not stored until the headers are final', async () => {
  const onRequest = async (_, { raw }) => {
    const { writeHead } = raw;
    raw.writeHead = (...given) => writeHead.apply(raw.setHeader('set-cookie', 'a=1'), given);
  };
  // Like compression, this hook reads all of a short stream before it emits anything.
  const onSend = async (_, __, payload) => {
    const later = new PassThrough();
    void text(payload).then((whole) => later.end(whole));
    return later;
  };
  const page = ({ headers }, reply) =>
    reply.header('cache-control', 'max-age=60').send(Readable.from([headers.user]));
  const { ask } = await setUp((app) => app.get('/', { onRequest, onSend }, page));
  for (const user of ['ada', 'bob']) {
    assert.equal((await ask('/', { headers: { user } })).body, user);
  }
});
