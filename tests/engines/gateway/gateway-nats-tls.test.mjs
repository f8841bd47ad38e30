/** A gateway connects to NATS with TLS, and rejects an untrusted certificate. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { gateway, one, open } from '../lib/gateway-client.mjs';

test('a gateway verifies the TLS certificate of a NATS server', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-tls-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [key, cert] = ['key.pem', 'cert.pem'].map((name) => path.join(folder, name));
  execFileSync(
    'openssl',
    [
      ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'],
      ...['-keyout', key, '-out', cert, '-days', '2', '-subj', '/CN=localhost'],
      ...['-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.1'],
      ...['-addext', 'basicConstraints=critical,CA:FALSE'],
    ],
    { stdio: 'ignore' },
  );
  const servers = await NatsServers.start({
    more: `tls { cert_file: "${cert}", key_file: "${key}" }`,
  });
  t.after(() => servers.stop());
  const [{ port }] = servers.servers;
  const told = async (scheme, env) => {
    const native = await gateway(t, `${scheme}://127.0.0.1:${port}`, { env });
    return one(await open(t, native), 'SET', 'k', 'v');
  };
  assert.equal(await told('tls', { SSL_CERT_FILE: cert }), 'OK');
  // If the server offers TLS, the gateway uses it even with the scheme `nats`.
  assert.equal(await told('nats', { SSL_CERT_FILE: cert }), 'OK');
  assert.match((await told('tls', {})).text, /^ENGINE no connection to NATS: .*cert/i);
  const plain = await NatsServers.start();
  t.after(() => plain.stop());
  const native = await gateway(t, `tls://127.0.0.1:${plain.servers[0].port}`, {});
  assert.match((await one(await open(t, native), 'GET', 'k')).text, /^ENGINE .*TLS/i);
});
