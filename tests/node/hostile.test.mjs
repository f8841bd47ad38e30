/** `tidecache-node` keeps serving despite unauthenticated, slow, broken or malicious clients. */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { Client, PROTOCOL } from '../lib/cluster/node-clients.mjs';
import { withNative } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';

test('invalid, too long and too deep RESP closes the connection', () =>
  withNative({}, async (native) => {
    const cases = [
      'GET / HTTP/1.1\r\nhost: a\r\n\r\n',
      '*2\r\n$3\r\nGET\r\n$536870913\r\n',
      '*32769\r\n:1\r\n',
      '*1\r\n*1\r\n$4\r\nPING\r\n',
      '*1\r\n$-5\r\n',
      '*1\r\n$4\r\nPINGPING\r\n',
      '"open\r\n',
      'x'.repeat(70_000),
    ];
    for (const bytes of cases) {
      const wire = native.connect().say(bytes);
      await wire.closed;
      assert.match(wire.text, /-ERR Protocol error: [^\r]+\r\n$/, bytes.slice(0, 40));
    }
    await native.connect().say('PING\r\n').heard('+PONG\r\n');
  }));

test('keys and values are bytes, valid UTF-8 or not', () =>
  withNative({}, async (native) => {
    const key = Buffer.from([0xff, 0xfe, 0x00, 0x0d, 0x0a]);
    const command = Buffer.concat([
      Buffer.from('*3\r\n$3\r\nSET\r\n$5\r\n'),
      key,
      Buffer.from('\r\n$2\r\n'),
      Buffer.from([0xc3, 0x28]),
      Buffer.from('\r\n*2\r\n$3\r\nGET\r\n$5\r\n'),
      key,
      Buffer.from('\r\n'),
    ]);
    const text = await native.connect().say(command).heard('$2\r\n\xc3(\r\n');
    assert.ok(text.startsWith('+OK\r\n'));
  }));

test('deeply nested JSON is refused', () =>
  withNative({}, async (native) => {
    const body = `${'['.repeat(100_000)}${']'.repeat(100_000)}`;
    const response = await native.fetch('/', { method: 'POST', body });
    assert.equal(response.status, 400);
  }));

// The server's clock cannot be faked, so these tests wait concurrently.
describe('in real time', { concurrency: true }, () => {
  test('a client has five seconds to log in', () =>
    withNative({ env: { TIDECACHE_TOKENS: 'r1ght-s3cret' } }, async (native) => {
      const start = performance.now();
      const silent = native.connect();
      const slow = native.connect(Number(new URL(native.http).port)).say('GET / HT');
      const known = native.connect().say('AUTH r1ght-s3cret\r\n');
      const socket = await Client.open(native.ws);
      await Promise.all([silent.closed, slow.closed, socket.closed]);
      const ms = performance.now() - start;
      assert.ok(ms > 4_000, `${ms} ms`);
      await known.say('PING\r\n').heard('+PONG\r\n');
    }));

  test('a silent WebSocket is pinged every 20 seconds', () =>
    withNative({}, async (native) => {
      const port = Number(new URL(native.http).port);
      const start = performance.now();
      const wire = native
        .connect(port)
        .say(
          `GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n` +
            `sec-websocket-version: 13\r\nsec-websocket-key: ${'A'.repeat(22)}==\r\n` +
            `sec-websocket-protocol: ${PROTOCOL}\r\n\r\n`,
        );
      await until('it is upgraded', () => wire.text.includes('\r\n\r\n'));
      const ping = '\x89\x00';
      await until('it is pinged', () => wire.text.includes(ping));
      // Send a ping: any extra pings right after the first one arrive before our pong does.
      wire.say(Uint8Array.of(0x89, 0x80, 0, 0, 0, 0));
      await until('ours is answered', () => wire.text.includes('\x8a\x00'));
      const pings = wire.text.split(ping).length - 1;
      const spans = Math.floor((performance.now() - start) / 20_000);
      assert.ok(pings <= spans, `${pings} pings`);
    }));
});

test('too long messages close a WebSocket with 1009, and text with 1003', () =>
  withNative({}, async (native) => {
    // Only the header of a masked binary frame. The server does not read such a payload, so sending
    // it would reset the connection, at times before the client has read the close frame.
    const header = Buffer.alloc(14);
    header.set([0x82, 0xff]);
    header.writeBigUInt64BE(BigInt((1 << 20) + 4097), 2);
    for (const [send, code] of [
      [(socket) => socket._socket.write(header), 1009],
      [(socket) => socket.send('text'), 1003],
    ]) {
      const client = await Client.open(native.ws);
      send(client.socket);
      assert.equal(await client.closed, code);
    }
  }));

test('the server answers a close frame with its code', () =>
  withNative({}, async (native) => {
    const client = await Client.open(native.ws);
    client.socket.close(1000);
    assert.equal(await client.closed, 1000);
  }));

test('others are served while ten thousand connections are idle', () =>
  withNative({}, async (native) => {
    const program = fileURLToPath(new URL('children/idle.mjs', import.meta.url));
    const child = fork(program, [String(native.respPort), '10000']);
    try {
      assert.deepEqual(await once(child, 'message'), ['open', undefined]);
      await until(
        'it has took all of them in',
        async () => (await native.metrics()).sockets > 10_000,
      );
      await native.connect().say('PING\r\n').heard('+PONG\r\n');
    } finally {
      child.kill('SIGKILL');
    }
    await until('it has let them all go', async () => (await native.metrics()).sockets < 100);
  }));
