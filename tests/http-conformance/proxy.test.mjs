/** End-to-end tests of examples/proxy as a shared cache in front of a server. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { text as textOf } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';

import { inRoot } from '../lib/projects/project.mjs';

const SCRIPT = inRoot('examples/proxy/proxy.mjs');
const PACKED = gzipSync('packed');
const LINK = '</a.css>; rel=preload; as=style; title="a, b"';
const INTERIM =
  'HTTP/1.1 102 Processing\r\n\r\n' +
  `HTTP/1.1 103 Early Hints\r\nLink: ${LINK}\r\nConnection: x-hop\r\nX-Hop: 1\r\n\r\n`;

let origin;
let proxy;
let port;
const seen = [];

before(async () => {
  origin = createServer({ keepAliveTimeout: 0 }, (incoming, outgoing) => {
    seen.push(incoming);
    const fresh = { 'cache-control': 'max-age=60' };
    if (incoming.url === '/gzip') {
      outgoing.writeHead(200, { ...fresh, 'content-encoding': 'gzip' }).end(PACKED);
    } else if (incoming.url === '/cookies') {
      outgoing
        .writeHead(
          200,
          [
            ['set-cookie', 'a=1'],
            ['set-cookie', 'b=2'],
          ].flat(),
        )
        .end();
    } else if (incoming.url.startsWith('/hints')) {
      outgoing.socket.write(INTERIM);
      outgoing.writeHead(200, fresh).end('final');
    } else if (incoming.url === '/renewed') {
      outgoing.socket.write(INTERIM);
      const stale = 'max-age=0, stale-while-revalidate=600';
      outgoing.writeHead(200, { 'cache-control': stale, 'x-call': seen.length }).end();
    } else if (incoming.url === '/hang-up') {
      outgoing.destroy();
    } else {
      outgoing.writeHead(200, fresh).end(incoming.url);
    }
  });
  origin.listen(0, '127.0.0.1');
  await once(origin, 'listening');
  proxy = spawn(process.execPath, [SCRIPT, '--origin', originUrl(), '--listen', '0']);
  const [line] = await once(proxy.stdout, 'data');
  port = Number(/:(\d+),/.exec(String(line))[1]);
});

after(() => {
  proxy.kill('SIGKILL');
  origin.closeAllConnections();
  origin.close();
});

const originUrl = () => `http://127.0.0.1:${origin.address().port}`;

/** Sends a request to the proxy, and resolves with the raw response and any 1xx responses. */
async function ask(path, options = {}) {
  const outgoing = request({ host: '127.0.0.1', port, path, agent: false, ...options });
  const interim = [];
  outgoing.on('information', ({ statusCode, headers }) => interim.push([statusCode, headers]));
  outgoing.end(options.body);
  const [response] = await once(outgoing, 'response');
  const chunks = [];
  for await (const chunk of response) chunks.push(chunk);
  const { statusCode: status, headers } = response;
  return { status, headers, interim, body: Buffer.concat(chunks) };
}

/** Sends requests on one connection, and resolves with all statuses until the proxy closes it. */
async function statusesOf(...heads) {
  const socket = connect(port, '127.0.0.1');
  socket.write(heads.map((head) => `${head}\r\nHost: a\r\n\r\n`).join(''));
  const lines = (await textOf(socket)).matchAll(/HTTP\/1\.1 (\d+)/g);
  return Array.from(lines, ([, status]) => Number(status));
}

test('a repeated request is a hit, with Cache-Status and Age', async () => {
  const first = await ask('/a');
  assert.match(first.headers['cache-status'], /^tidecache;fwd=uri-miss/);
  const second = await ask('/a');
  assert.match(second.headers['cache-status'], /^tidecache;hit/);
  // `Age` may be above 0, because the origin's `Date` is truncated to whole seconds.
  assert.match(second.headers.age, /^[0-5]$/);
  assert.equal(String(second.body), '/a');
});

test('a compressed body goes through as it is', async () => {
  for (const way of ['from the origin', 'from the cache']) {
    const { headers, body } = await ask('/gzip', { headers: { 'accept-encoding': 'gzip' } });
    assert.equal(headers['content-encoding'], 'gzip', way);
    assert.deepEqual(body, PACKED, way);
  }
});

test('multiple Set-Cookie headers are not merged', async () => {
  assert.deepEqual((await ask('/cookies')).headers['set-cookie'], ['a=1', 'b=2']);
});

test('102 and 103 are forwarded, and not stored', async () => {
  const first = await ask('/hints');
  assert.deepEqual(first.interim, [
    [102, {}],
    [103, { link: LINK }],
  ]);
  const second = await ask('/hints');
  assert.match(second.headers['cache-status'], /^tidecache;hit/);
  assert.deepEqual([second.interim, second.headers.link], [[], undefined]);
  assert.deepEqual([String(first.body), String(second.body)], ['final', 'final']);
});

test('interim responses keep their order among pipelined requests', async () => {
  const heads = ['GET /hints/1 HTTP/1.1', 'GET /hints/2 HTTP/1.1\r\nConnection: close'];
  assert.deepEqual(await statusesOf(...heads), [102, 103, 200, 102, 103, 200]);
});

test('a client of HTTP/1.0 gets no interim response, and 100 is sent once', async () => {
  assert.deepEqual(await statusesOf('GET /hints/old HTTP/1.0'), [200]);
  const options = { method: 'POST', body: 'x', headers: { expect: '100-continue' } };
  assert.deepEqual((await ask('/continued', options)).interim, [[100, {}]]);
});

test('interim responses of a revalidation in the background reach no client', async () => {
  const { headers } = await ask('/renewed');
  for (let call = headers['x-call']; call === headers['x-call'];) {
    const stale = await ask('/renewed');
    assert.deepEqual(stale.interim, []);
    call = stale.headers['x-call'];
  }
});

test('no path leads to another origin', async () => {
  const { body } = await ask('//other.example/b');
  assert.equal(String(body), '//other.example/b');
  assert.equal((await ask('http://other.example/c')).status, 400);
  assert.equal((await ask('*', { method: 'OPTIONS' })).status, 400);
});

test('the origin gets X-Forwarded-* and Via, but no hop-by-hop headers', async () => {
  const headers = {
    connection: 'close, x-mine',
    'x-mine': '1',
    te: 'trailers',
    host: 'shop.example',
  };
  await ask('/d', { headers });
  const { headers: got } = seen.at(-1);
  assert.equal(got['x-forwarded-host'], 'shop.example');
  assert.equal(got['x-forwarded-for'], '127.0.0.1');
  assert.match(got.via, /tidecache$/);
  assert.equal(got['x-mine'], undefined);
  assert.equal(got.te, undefined);
});

test('an origin that hangs up is a 502, and TRACE is refused', async () => {
  const { status, headers } = await ask('/hang-up');
  assert.equal(status, 502);
  assert.equal(headers['cache-control'], 'no-store');
  assert.equal((await ask('/e', { method: 'TRACE' })).status, 501);
});

test('a POST is forwarded and invalidates the stored response', async () => {
  await ask('/f');
  const { status } = await ask('/f', { method: 'POST', body: 'x' });
  assert.equal(status, 200);
  assert.match((await ask('/f')).headers['cache-status'], /fwd=uri-miss/);
});

test('the proxy names an invalid argument and exits with 1', async () => {
  for (const args of [[], ['--origin', 'ftp://a'], ['--origin', originUrl(), '--listen', 'x']]) {
    const child = spawn(process.execPath, [SCRIPT, ...args]);
    const [text] = await once(child.stderr, 'data');
    assert.match(String(text), /^proxy: --(origin|listen)/);
    const [code] = child.exitCode === null ? await once(child, 'exit') : [child.exitCode];
    assert.equal(code, 1);
  }
});

test('on SIGTERM the proxy prints its statistics and exits with 0', async () => {
  const said = once(proxy.stdout, 'data');
  proxy.kill('SIGTERM');
  const [code] = await once(proxy, 'exit');
  assert.equal(code, 0);
  assert.match(String((await said)[0]), /requests, .* % hits/);
});
