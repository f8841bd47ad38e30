/** The HTTP API of `tidecache-node`: entries, access control, and rejected requests. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync, mkdtempSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { Redis } from '@upstash/redis';
import { WebSocket } from 'ws';

import { Client, FRAMES_TYPE, PROTOCOL, PROXY_HEADERS } from '../lib/cluster/node-clients.mjs';
import { untilReadFails } from '../lib/cluster/patient-caches.mjs';
import { commands, replies } from '../lib/cluster/resp.mjs';
import { Native, withNative } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';

/** Returns flags for four tokens: full access, read `user:`, write `user:`, and an expired one. */
function configured(text = '') {
  const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-'));
  const file = path.join(folder, 'node.toml');
  const tokens = [
    `secret = 'all-s3cret'`,
    `secret = 'reader-s3cret'\nprefix = 'user:'\naccess = 'read'`,
    `secret = 'writer-s3cret'\nprefix = 'user:'\naccess = 'write'`,
    `secret = 'late-s3cret'\nexpires = 2020-01-01T00:00:00Z`,
  ];
  writeFileSync(file, `${text}\n${tokens.map((token) => `[[tokens]]\n${token}\n`).join('')}`);
  return { flags: ['--config', file] };
}

/** The headers that a browser adds. */
const BROWSERS = new Set(['accept-encoding', 'connection', 'content-length', 'host', 'user-agent']);

const bearer = (token) => ({ authorization: `Bearer ${token}` });

test('an entry has an ETag and a max-age, and obeys preconditions', () =>
  withNative({}, async (native) => {
    const url = '/v1/kv/user%3A1';
    assert.equal((await native.fetch(url)).status, 404);
    const put = await native.fetch(url, {
      method: 'PUT',
      body: 'value',
      headers: { 'cache-control': 'max-age=3600' },
    });
    assert.equal(put.status, 204);
    const got = await native.fetch(url);
    assert.equal(await got.text(), 'value');
    const etag = got.headers.get('etag');
    assert.equal(etag, put.headers.get('etag'));
    assert.match(got.headers.get('cache-control'), /^no-cache, max-age=(3600|3[0-5]\d\d)$/);
    const again = await native.fetch(url, { headers: { 'if-none-match': etag } });
    assert.equal(again.status, 304);
    const head = await native.fetch(url, { method: 'HEAD' });
    assert.equal(head.status, 200);
    assert.equal(head.headers.get('content-length'), '5');
    const status = async (method, headers) =>
      (await native.fetch(url, { method, headers, body: method === 'PUT' ? 'x' : null })).status;
    assert.equal(await status('PUT', { 'if-none-match': '*' }), 412);
    assert.equal(await status('PUT', { 'if-match': '"00"' }), 412);
    assert.equal(await status('PUT', { 'if-match': etag }), 204);
    assert.equal(await status('DELETE', { 'if-match': etag }), 412);
    assert.equal(await status('DELETE', {}), 204);
    assert.equal(await status('DELETE', {}), 404);
    assert.equal(await status('PUT', { 'if-match': '*' }), 412);
    assert.equal(await status('PUT', { 'cache-control': 'max-age=0' }), 400);
    const unknown = await native.fetch(url, { method: 'PATCH' });
    assert.equal(unknown.status, 405);
    assert.equal(unknown.headers.get('allow'), 'GET, HEAD, PUT, DELETE');
  }));

test('values are at most 1 MiB and keys at most 1 KiB', () =>
  withNative({}, async (native) => {
    const put = async (key, bytes) =>
      (await native.fetch(`/v1/kv/${key}`, { method: 'PUT', body: new Uint8Array(bytes) })).status;
    assert.equal(await put('k', 1 << 20), 204);
    assert.equal((await (await native.fetch('/v1/kv/k')).arrayBuffer()).byteLength, 1 << 20);
    assert.equal(await put('k', (1 << 20) + 1), 413);
    assert.equal(await put('k'.repeat(1024), 1), 204);
    assert.equal(await put('k'.repeat(1025), 1), 400);
    // Too large bodies: a chunked one, and one that only declares its `Content-Length`.
    const port = Number(new URL(native.http).port);
    const chunk = `10000\r\n${'x'.repeat(1 << 16)}\r\n`.repeat(17);
    for (const rest of [
      `transfer-encoding: chunked\r\n\r\n${chunk}`,
      'content-length: 99999999\r\n\r\n',
    ]) {
      const wire = native.connect(port).say(`PUT /v1/kv/k HTTP/1.1\r\nhost: a\r\n${rest}`);
      await until('it is refused', () => wire.text.startsWith('HTTP/1.1 413 '));
      wire.end();
    }
  }));

test('response headers repeat nothing of a request', () =>
  withNative({ flags: ['--origins', 'https://app.test'] }, async (native) => {
    const port = Number(new URL(native.http).port);
    const raw = async (text) => {
      const wire = native.connect(port).say(text);
      await wire.closed;
      return wire.text;
    };
    const tail = 'host: a\r\nconnection: close\r\n\r\n';
    const key = '/v1/kv/a%0d%0aset-cookie:%20evil';
    const length = 'content-length: 1\r\n';
    const put = await raw(`PUT ${key} HTTP/1.1\r\n${length}${tail}x`);
    assert.match(put, /^HTTP\/1.1 204 /);
    assert.doesNotMatch(put, /evil/);
    const origin = await raw(
      `GET ${key} HTTP/1.1\r\norigin: https://app.test\x0bset-cookie\r\n${tail}`,
    );
    assert.match(origin, /^HTTP\/1.1 40[03] /);
    const many = await raw(`GET / HTTP/1.1\r\n${'x: y\r\n'.repeat(1000)}${tail}`);
    assert.match(many, /^HTTP\/1.1 431 /);
    const folded = await raw(`GET ${key} HTTP/1.1\r\nx: y\r\n evil: z\r\n${tail}`);
    assert.match(folded, /^HTTP\/1.1 400 /);
    const double = 'content-length: 1\r\ntransfer-encoding: chunked\r\n';
    const smuggled = await raw(
      `POST / HTTP/1.1\r\n${double}${tail}0\r\n\r\nGET /metrics HTTP/1.1\r\n\r\n`,
    );
    assert.doesNotMatch(smuggled, /tidecache_/);
  }));

test('tokens allow only their scope, and appear in no response or log', () =>
  withNative(configured(), async (native) => {
    const status = async (token, method, key, body) =>
      (await native.fetch(`/v1/kv/${key}`, { method, body, headers: token && bearer(token) }))
        .status;
    for (const token of [undefined, 'wrong-s3cret', 'late-s3cret', 'all-s3cre', 'all-s3cret-']) {
      assert.equal(await status(token, 'GET', 'user:1'), 401, token);
    }
    assert.equal(await status('all-s3cret', 'PUT', 'page:1', 'x'), 204);
    assert.equal(await status('writer-s3cret', 'PUT', 'user:1', 'x'), 204);
    assert.equal(await status('writer-s3cret', 'PUT', 'page:1', 'x'), 403);
    assert.equal(await status('writer-s3cret', 'GET', 'user:1'), 403);
    assert.equal(await status('reader-s3cret', 'GET', 'user:1'), 200);
    assert.equal(await status('reader-s3cret', 'GET', 'page:1'), 403);
    assert.equal(await status('reader-s3cret', 'DELETE', 'user:1'), 403);
    const wire = native.connect();
    wire.say('GET user:1\r\n');
    await wire.heard('-NOAUTH Authentication required.\r\n');
    wire.say(
      'AUTH reader-s3cret\r\nGET user:1\r\nSET user:1 y\r\nMGET user:1 page:1\r\nFLUSHDB\r\n',
    );
    const denied = '-NOPERM this user has no permissions to access the key or command\r\n';
    assert.ok((await wire.heard(denied.repeat(3))).includes(`+OK\r\n$1\r\nx\r\n${denied}`));
    wire.end();
    assert.equal((await native.fetch('/metrics')).status, 401);
    assert.ok((await native.metrics('all-s3cret')).wrong_logins_total >= 4);
    await native.end('SIGTERM');
    assert.doesNotMatch(native.lines.join('\n'), /s3cret/);
  }));

test('an address with too many wrong tokens gets 429', () =>
  withNative(configured(), async (native) => {
    let count = 0;
    const guess = () => native.fetch('/v1/kv/k', { headers: bearer(`guess-${count++}`) });
    assert.equal((await guess()).status, 401);
    // The guesses may span two windows of ten seconds, but one of them still gets more than 20.
    const answers = await Promise.all(Array.from({ length: 45 }, guess));
    const refused = answers.find(({ status }) => status === 429);
    assert.ok(Number(refused.headers.get('retry-after')) > 0);
  }));

test('after too many failed AUTH commands an address gets BUSY', () =>
  withNative(configured(), async (native) => {
    const guesses = Array.from({ length: 30 }, (_, at) => `AUTH guess-${at}\r\n`).join('');
    const wire = native.connect().say(`${guesses}AUTH all-s3cret\r\n`);
    await wire.closed;
    const answers = wire.text.split('\r\n').map((line) => line.split(' ', 1)[0]);
    assert.ok(answers.filter((word) => word === '-WRONGPASS').length <= 20);
    assert.deepEqual(answers.slice(-2), ['-BUSY', '']);
    const other = native.connect().say('AUTH all-s3cret\r\n');
    await other.closed;
    assert.match(other.text, /^-BUSY /);
    await assert.rejects(Client.open(native.ws, { token: 'all-s3cret' }), /status 429/);
    assert.equal((await native.fetch('/v1/kv/k', { headers: bearer('all-s3cret') })).status, 429);
  }));

/** Like a pod that keeps retrying with an old token, from the address that all pods share. */
test('a wrong token that is repeated locks out nobody, and the log names its address', () =>
  withNative(configured(), async (native) => {
    for (let at = 0; at < 30; at++) {
      const response = await native.fetch('/v1/kv/k', { headers: bearer('old-s3cret') });
      assert.equal(response.status, 401);
      const wire = native.connect().say('AUTH old-s3cret\r\n');
      assert.match(await wire.heard('\r\n'), /^-WRONGPASS /);
      wire.end();
    }
    const response = await native.fetch('/v1/kv/k', { headers: bearer('all-s3cret') });
    assert.equal(response.status, 404);
    await native.end('SIGTERM');
    const refused = native.lines.filter((line) => line.includes('wrong-token'));
    assert.match(refused[0], /"from":"127\.0\.0\.1"/);
    assert.ok(refused.length < 10, 'one line for each token in ten seconds');
    assert.doesNotMatch(native.lines.join('\n'), /s3cret/);
  }));

test('the error of a locked-out cluster client names too many wrong tokens', () =>
  withNative(configured(), async (native) => {
    const guesses = Array.from({ length: 30 }, (_, at) => `AUTH guess-${at}\r\n`).join('');
    // A lockout lasts ten seconds at most, so it is renewed before each read.
    const lockOut = () => native.connect().say(`${guesses}QUIT\r\n`).closed;
    for (const url of [native.ws, native.ws.replace('ws:', 'http:')]) {
      // Node's built-in WebSocket hides the status.
      const options = { nodes: [url], token: 'all-s3cret', WebSocket };
      await untilReadFails(options, /too many wrong tokens came from its address/, lockOut);
    }
  }));

test('failed logins inside a WebSocket are limited, too', () =>
  withNative(configured(), async (native) => {
    const client = await Client.open(native.ws);
    const guesses = Array.from({ length: 30 }, (_, at) => ['AUTH', `guess-${at}`]);
    client.socket.send(commands(...guesses, ['AUTH', 'all-s3cret']));
    await client.closed;
    assert.equal(client.heard.at(-1).word, 'BUSY');
    assert.ok(client.heard.length <= 21);
  }));

test('a ticket opens one WebSocket with the scope of its token', () =>
  withNative(configured(), async (native) => {
    assert.equal((await native.fetch('/v1/tickets', { method: 'POST' })).status, 401);
    const headers = bearer('reader-s3cret');
    const { ticket } = await (
      await native.fetch('/v1/tickets', { method: 'POST', headers })
    ).json();
    const client = await Client.open(native.ws, { token: ticket });
    assert.equal(client.socket.protocol, PROTOCOL);
    const [read, write] = await client.ask(['GET', 'user:1'], ['SET', 'user:1', 'x']);
    assert.equal(read, null);
    assert.equal(write.word, 'NOPERM');
    await client.close();
    const again = await Client.open(native.ws, { token: ticket });
    const [refused] = await again.ask(['GET', 'user:1']);
    assert.equal(refused.word, 'WRONGPASS');
    await again.close();
    // A ticket is not a valid token for HTTP requests.
    assert.equal((await native.fetch('/v1/kv/user:1', { headers: bearer(ticket) })).status, 401);
  }));

test('only a POST to the listener for WebSockets issues a ticket', async () => {
  const headers = bearer('all-s3cret');
  await withNative(configured(), async (native) => {
    assert.equal((await native.fetch('/v1/tickets', { headers })).status, 405);
  });
  const { flags } = configured();
  await withNative({ flags: [...flags, '--ws', 'off'] }, async (native) => {
    const response = await fetch(`http://${native.at.http}/v1/tickets`, {
      method: 'POST',
      headers,
    });
    assert.equal(response.status, 404);
  });
});

test('a guessed ticket counts as a failed login', () =>
  withNative(configured(), async (native) => {
    let count = 0;
    const isLockedOut = () =>
      Client.open(native.ws, { token: `ticket-${count++}` }).then(
        (client) => client.close().then(() => false),
        ({ message }) => /status 429/.test(message),
      );
    await until('the address is locked out', isLockedOut);
    assert.ok(count > 20, `locked out after ${count} guesses`);
  }));

test('without the setting origins, no page may connect or send a preflight', () =>
  withNative({}, async (native) => {
    const headers = { origin: 'https://app.test' };
    await assert.rejects(Client.open(native.ws, headers), /status 403/);
    for (const method of ['GET', 'OPTIONS']) {
      assert.equal((await native.fetch('/v1/kv/k', { method, headers })).status, 403, method);
    }
  }));

test('a server without tokens refuses requests that a proxy has forwarded', () =>
  withNative({}, async (native) => {
    const routes = [
      'GET /v1/kv/k',
      'GET /metrics',
      'POST /',
      'POST /v1/frames',
      'POST /v1/tickets',
    ];
    for (const header of PROXY_HEADERS) {
      const headers = { ...header, authorization: 'Bearer any' };
      await assert.rejects(Client.open(native.ws, { headers }), /status 403/);
      for (const [method, route] of routes.map((text) => text.split(' '))) {
        const response = await native.fetch(route, { method, headers });
        assert.equal(response.status, 403, route);
        assert.match(await response.text(), /proxy.*TIDECACHE_TOKENS/);
      }
      assert.equal((await native.fetch('/healthz', { headers })).status, 200);
    }
  }));

test('only pages of listed origins may connect', () =>
  withNative({ flags: ['--origins', 'https://app.test'] }, async (native) => {
    const open = (origin) => Client.open(native.ws, { origin });
    await (await open('https://app.test')).close();
    const wrong = ['https://evil.test', 'http://app.test', 'https://app.test.evil.test', 'null'];
    for (const origin of wrong) {
      await assert.rejects(open(origin), /status 403/, origin);
      const response = await native.fetch('/v1/kv/k', { headers: { origin } });
      assert.equal(response.status, 403);
      assert.equal(response.headers.get('access-control-allow-origin'), null);
    }
    const headers = { origin: 'https://app.test', 'access-control-request-method': 'PUT' };
    const preflight = await native.fetch('/v1/kv/k', { method: 'OPTIONS', headers });
    assert.equal(preflight.status, 204);
    assert.equal(preflight.headers.get('access-control-allow-origin'), 'https://app.test');
    await native.fetch('/v1/kv/k', { method: 'PUT', headers, body: 'value' });
    const got = await native.fetch('/v1/kv/k', { headers });
    assert.ok(got.headers.get('etag') !== null);
    assert.match(got.headers.get('access-control-expose-headers'), /\betag\b/);
  }));

test('CORS allows the headers of @upstash/redis', () =>
  withNative({ flags: ['--origins', 'https://app.test'] }, async (native) => {
    const sent = new Set();
    const server = http.createServer((request, response) => {
      Object.keys(request.headers).forEach((name) => sent.add(name));
      response.setHeader('content-type', 'application/json').end('[{"result":"b2s="}]');
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    try {
      const url = `http://127.0.0.1:${server.address().port}`;
      await new Redis({ url, token: 'any', responseEncoding: 'base64' }).get('k');
    } finally {
      server.close();
    }
    assert.ok(sent.has('upstash-telemetry-sdk') && sent.has('upstash-encoding'), [...sent].join());
    const preflight = await native.fetch('/', {
      method: 'OPTIONS',
      headers: { origin: 'https://app.test', 'access-control-request-method': 'POST' },
    });
    const allowed = preflight.headers.get('access-control-allow-headers').split(', ');
    for (const name of sent) {
      // `*` does not include `authorization`.
      const isMeant = name !== 'authorization' && allowed.includes('*');
      assert.ok(isMeant || allowed.includes(name) || BROWSERS.has(name), name);
    }
  }));

test('frames are request bodies, and long replies are streamed', () =>
  withNative({}, async (native) => {
    const post = (body, headers = {}) => {
      const all = { 'content-type': FRAMES_TYPE, ...headers };
      return native.fetch('/v1/frames', { method: 'POST', headers: all, body });
    };
    const value = 'x'.repeat(1 << 19);
    await post(commands(['SET', 'k', value]));
    const response = await post(commands(...Array.from({ length: 20 }, () => ['GET', 'k'])));
    const values = replies(new Uint8Array(await response.arrayBuffer()));
    assert.equal(values.length, 20);
    assert.ok(values.every((one) => one === value));
    const cut = await post(commands(['GET', 'k']).slice(0, -1));
    assert.match(await cut.text(), /^-ERR Protocol error: the frame ends/);
    assert.equal((await post('', { 'content-type': 'text/plain' })).status, 415);
    assert.equal((await native.fetch('/v1/frames')).status, 426);
    assert.equal((await native.fetch('/other')).status, 404);
  }));

test('connections beyond max_connections are refused', async () => {
  const native = await Native.start({ flags: ['--max-connections', '3'] });
  try {
    const wires = [native.connect(), native.connect(), native.connect()];
    for (const wire of wires) await wire.say('PING\r\n').heard('+PONG\r\n');
    const fourth = native.connect();
    await fourth.closed;
    assert.equal(fourth.text, '-ERR max number of clients reached\r\n');
    // With `QUIT` the server closes the connections, so their slots are free when they end.
    for (const wire of wires) wire.say('QUIT\r\n');
    await Promise.all(wires.map(({ closed }) => closed));
    const { turned_away_total: count } = await native.metrics();
    assert.equal(count, 1);
  } finally {
    await native.end();
  }
});
