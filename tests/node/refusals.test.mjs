/** The errors of `tidecache-node` say what to change, over both RESP and HTTP. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Redis as Upstash } from '@upstash/redis';

import { PATIENT, newCache, untilReadFails } from '../lib/cluster/patient-caches.mjs';
import { load } from '../lib/package.mjs';
import { Native, withNative } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';

const { CacheNode } = await load('tidecache/cluster');
const MONTH = String(30 * 86_400);

test('a TTL above the largest is refused with the flag to raise it', () =>
  withNative({}, async (native) => {
    const expected = /TTL the node keeps nothing that long; start it with a longer --max-ttl/;
    const wire = native.connect().say(`SET login ada EX ${MONTH}\r\nQUIT\r\n`);
    await wire.closed;
    assert.match(wire.text, expected);
    const headers = { 'cache-control': `max-age=${MONTH}` };
    const put = await native.fetch('/v1/kv/login', { method: 'PUT', body: 'ada', headers });
    assert.equal(put.status, 400);
    assert.match(await put.text(), expected);
  }));

test('the error of a cluster client names --max-ttl, even in its first call', () =>
  withNative({ flags: PATIENT }, async (native) => {
    for (const node of [native.ws, native.http]) {
      const cache = newCache({ nodes: [node], maxTtl: '30d' });
      for (let call = 0; call < 2; call++) {
        await assert.rejects(cache.set('login', 'ada', '30d'), /86400000 ms.* longer --max-ttl/);
      }
      await cache.close();
    }
  }));

test('another version of WebSockets gets 426 with the version to use', (t) =>
  withNative({}, async (native) => {
    const node = new CacheNode();
    t.after(() => node[Symbol.asyncDispose]());
    for (const url of [native.ws, (await node.listen()).url]) {
      const wire = native.connect(Number(new URL(url).port));
      wire.say(
        'GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n' +
          `sec-websocket-version: 25\r\nsec-websocket-key: ${'A'.repeat(22)}==\r\n` +
          'sec-websocket-protocol: tidecache.resp3.v1\r\n\r\n',
      );
      await until('it is answered', () => wire.text.includes('\r\n\r\n'));
      wire.end();
      assert.match(wire.text, /^HTTP\/1\.1 426 [^]*\r\nsec-websocket-version: 13\r\n/);
      assert.match(wire.text, /\r\nupgrade: websocket\r\n/);
    }
  }));

test('refused requests say what is wrong with them', () =>
  withNative({}, async (native) => {
    for (const [method, where, headers, status, expected] of [
      ['PUT', '/v1/kv/a', { 'cache-control': 'max-age=0' }, 400, /max-age must be a whole number/],
      ['PUT', '/v1/kv/', {}, 400, /a key of 1 to 1024 bytes/],
      ['POST', '/v1/frames', {}, 415, /must be application\/vnd\.tidecache\.resp3/],
    ]) {
      const response = await native.fetch(where, { method, headers, body: 'x' });
      assert.equal(response.status, status);
      assert.match(await response.text(), expected);
    }
    const upgrade = await native.fetch('/v1/frames');
    assert.deepEqual([upgrade.status, upgrade.headers.get('upgrade')], [426, 'websocket']);
    assert.equal((await native.fetch('/metrics', { method: 'POST' })).headers.get('allow'), 'GET');
  }));

test('a pipeline may be longer than a value, and one long value fails alone', () =>
  withNative({}, async (native) => {
    const redis = new Upstash({ url: native.http, token: 'none', retry: false });
    // Upstash's client sends concurrent commands as one pipeline.
    const value = 'x\n'.repeat(30_000);
    const stored = Array.from({ length: 30 }, (_, at) => redis.set(`k${at}`, value));
    assert.deepEqual([...new Set(await Promise.all(stored))], ['OK']);
    assert.equal(await redis.get('k29'), value);
    const commands = [
      ['SET', 'long', 'x'.repeat((1 << 20) + 1)],
      ['GET', 'k0'],
    ];
    const options = { method: 'POST', body: JSON.stringify(commands) };
    const [long, after] = await (await native.fetch('/pipeline', options)).json();
    assert.match(long.error, /a command is longer than 1 MiB/);
    assert.equal(after.result, value);
    // The server rejects the request by its `Content-Length`, before any body is sent.
    const head = `POST /pipeline HTTP/1.1\r\nhost: a\r\ncontent-length: ${11 << 20}\r\n\r\n`;
    const wire = native.connect(Number(new URL(native.http).port)).say(head);
    await wire.closed;
    assert.match(wire.text, /^HTTP\/1\.1 413 [^]*longer than 10 MiB together/);
  }));

test('a cluster client reports that its address is for another protocol', () =>
  withNative({}, async (native) => {
    const api = await Native.start({ flags: ['--ws', 'off'] });
    try {
      const resp = `127.0.0.1:${native.respPort}`;
      const wrong = [
        [`ws://${resp}`, /not an HTTP port but that of Redis clients.* the setting ws/],
        [`http://${resp}`, /not an HTTP port but that of Redis clients.* the setting ws/],
        [`ws://${api.at.http}`, /address of the setting http, without WebSockets/],
      ];
      for (const [node, expected] of wrong) {
        await untilReadFails({ nodes: [node] }, expected);
      }
      const said = await (await fetch(`http://${resp}/v1/kv/a`)).text();
      assert.match(said, /not an HTTP port/);
    } finally {
      await api.end();
    }
  }));
