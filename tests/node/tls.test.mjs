/** With a certificate, every listener of `tidecache-node` uses TLS. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import https from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';
import tls from 'node:tls';

import { WebSocket } from 'ws';

import { Client } from '../lib/cluster/node-clients.mjs';
import { untilReadFails } from '../lib/cluster/patient-caches.mjs';
import { Wire, withNative } from '../lib/servers/native.mjs';

/** Returns a self-signed certificate for this machine, and the flags of a node that has it. */
function certificate() {
  const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-'));
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => path.join(folder, name));
  const words = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'];
  const more = ['-nodes', '-days', '2', '-subj', '/CN=localhost', '-addext'];
  const files = ['subjectAltName=DNS:localhost,IP:127.0.0.1', '-keyout', key, '-out', cert];
  execFileSync('openssl', [...words, ...more, ...files], { stdio: 'ignore' });
  return { ca: readFileSync(cert), flags: ['--tls-cert', cert, '--tls-key', key] };
}

const { ca, flags } = certificate();

test('RESP, HTTP and WebSockets over TLS', () => {
  return withNative({ flags }, async (native) => {
    const options = { host: '127.0.0.1', port: native.respPort, ca };
    const wire = new Wire(tls.connect(options));
    await wire.say('SET k v\r\nGET k\r\n').heard('+OK\r\n$1\r\nv\r\n');
    assert.match(wire.socket.getProtocol(), /^TLSv1\.[23]$/);
    wire.end();
    const status = await new Promise((resolve, reject) => {
      const url = `${native.http.replace('http:', 'https:')}/v1/kv/k`;
      https.get(url, { ca }, ({ statusCode }) => resolve(statusCode)).on('error', reject);
    });
    assert.equal(status, 200);
    const client = await Client.open(native.ws.replace('ws:', 'wss:'), { ca });
    assert.deepEqual(await client.ask(['GET', 'k']), ['v']);
    await client.close();
    // Without TLS there is no RESP reply.
    const plain = native.connect().say('PING\r\n');
    await plain.closed;
    assert.doesNotMatch(plain.text, /PONG/);
  });
});

test('a client of a cluster says why TLS fails, without its token', () =>
  withNative({ flags }, async (native) => {
    class OtherName extends WebSocket {
      constructor(url, protocols) {
        super(url, protocols, { ca, servername: 'other.test' });
      }
    }
    const untrusted = /reached: TLS error DEPTH_ZERO_SELF_SIGNED_CERT; .*NODE_EXTRA_CA_CERTS/;
    const plain = /reached: TLS error HPE_INVALID_CONSTANT; use wss: or https:/;
    const wrong = [
      ['wss', untrusted],
      ['https', untrusted],
      ['wss', /TLS error ERR_TLS_CERT_ALTNAME_INVALID/, OtherName],
      ['ws', plain],
      ['http', plain],
    ];
    const fail = async ([scheme, expected, Socket = WebSocket]) => {
      const nodes = [`${scheme}://${native.at['ws+http']}`];
      const options = { nodes, token: 'a-secret', WebSocket: Socket };
      const { code, message } = await untilReadFails(options, /TLS/);
      assert.equal(code, 'ERR_CACHE_QUORUM');
      assert.match(message, expected);
      assert.doesNotMatch(message, /a-secret/);
    };
    await Promise.all(wrong.map(fail));
  }));
