/** Redis clients with TLS to a real server, and with an ACL user that has minimal permissions. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { aclCommandsOf } from '../../lib/manual/manual.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { newCache, newRedisNode } from '../lib/caches.mjs';

const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-tls-'));
const [key, cert] = ['key.pem', 'cert.pem'].map((name) => path.join(folder, name));
const ends = [];
let servers;
let tlsPort;

before(async () => {
  execFileSync(
    'openssl',
    [
      ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'],
      ...['-keyout', key, '-out', cert, '-days', '2', '-subj', '/CN=localhost'],
      ...['-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.1'],
    ],
    { stdio: 'ignore' },
  );
  [tlsPort] = await reservePorts(1);
  servers = await RedisServers.start(PROGRAMS.redis, [
    `tls-port ${tlsPort}`,
    `tls-cert-file "${cert}"`,
    `tls-key-file "${key}"`,
    'tls-auth-clients no',
  ]);
});
after(async () => {
  await Promise.allSettled(ends.reverse().map((end) => end()));
  await servers.stop();
  rmSync(folder, { recursive: true });
});

/** Returns the TLS options for a client library. */
function secure(name, ca) {
  return name === 'node-redis' ? { socket: { tls: true, ca } } : { tls: { ca } };
}

function open(name, port, options) {
  const made = LIBRARIES[name].single(port, options);
  ends.push(made.end);
  return made.client;
}

/** Calls each method that needs a permission. */
async function use(cache) {
  ends.push(() => cache.close());
  await cache.connect();
  await cache.set('k', ['value'], '1h');
  assert.deepEqual(await cache.get('k'), ['value']);
  assert.equal(await cache.touch('k', '2h'), true);
  assert.equal(await cache.getOrSet('loaded', () => 1), 1);
  assert.equal(await cache.delete('loaded'), true);
  await cache.clear();
  assert.equal(await cache.get('k'), undefined);
}

/** Uses an engine, with near copies. */
async function useEngine(name, client) {
  const engine = redisEngine({ client, prefix: `app:${name}:` });
  const near = new TTLCache({ defaultTtl: '10m', maxSize: 100 });
  const cache = newCache({ engine, near });
  await use(cache);
  await cache.set('k', 'value');
  const { version } = await cache.getEntry('k');
  assert.equal(await cache.compareAndSet('k', version, 'next'), true);
  assert.equal(await cache.set('k', 1, { ifAbsent: true }), false);
  assert.equal(await cache.touch('k', Infinity), true);
  const read = () => cache.get('k', undefined, { consistency: 'one' });
  await until('there are copies', async () => (await read(), cache.getStats().nearHits > 0));
  await servers.servers[0].ask('DEL', `app:${name}:k`);
  await until('the change is told', async () => (await read()) === undefined);
}

for (const name of Object.keys(LIBRARIES)) {
  test(`${name}: every connection uses the TLS settings of the client`, async () => {
    const [client, another] = [0, 1].map(() =>
      open(name, tlsPort, secure(name, readFileSync(cert))),
    );
    await useEngine(name, client);
    await use(newCache({ nodes: [newRedisNode({ client: another })] }));
  });

  test(`${name}: an untrusted certificate is a connection error`, async () => {
    const client = open(name, tlsPort, secure(name, undefined));
    client.on('error', () => undefined);
    const cache = newCache({ engine: redisEngine({ client }), timeout: '300ms' });
    ends.push(() => cache.close());
    await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION' });
  });

  test(`${name}: the rights that the documentation lists are enough`, async () => {
    const rights = await aclCommandsOf('distributed/redis.md');
    const own = ['+hello', '+select', '+auth'];
    const user = ['on', '>secret', '~app:*', 'resetchannels', '&__redis__:invalidate'];
    const [server] = servers.servers;
    assert.equal(
      await server.ask('ACL', 'SETUSER', 'app', 'reset', ...user, ...rights, ...own),
      'OK',
    );
    await useEngine(name, open(name, servers.port, { username: 'app', password: 'secret' }));
  });
}
