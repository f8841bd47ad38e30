/**
 * The JavaScript side of the Rust client's engine tests. It starts the servers and has a cache from
 * the npm package. Each line on stdin is the body of an async function, as a JSON string, and each
 * line on stdout is a result. When stdin closes, the servers and this process stop.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';

import { DistributedCache } from '../../../../pkg/cluster.js';
import { connected } from '../../../lib/cluster/connected.mjs';
import { reservePorts } from '../../../lib/ports.mjs';
import { TcpProxy } from '../../../lib/proxy.mjs';
import { freeze } from '../../../lib/servers/freeze.mjs';
import { NatsServers } from '../../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';

const hosts = (servers) => servers.map(({ port }) => `127.0.0.1:${port}`).join(',');

const peer = {
  freeze,

  /** Starts an engine, and returns its URL. `more` has extra lines for its configuration. */
  async start(kind, more = []) {
    this.kind = kind;
    this.all = await {
      redis: () => RedisServers.start(PROGRAMS.redis, more),
      valkey: () => RedisServers.start(PROGRAMS.valkey, more),
      cluster: () => RedisServers.masters(PROGRAMS.redis, 3),
      sentinel: () => RedisServers.sentinel(PROGRAMS.redis),
      nats: () => NatsServers.start({ more: more.join('\n') }),
    }[kind]();
    const { servers } = this.all;
    [this.server] = servers;
    if (kind === 'cluster') return `redis+cluster://${hosts(servers)}`;
    if (kind === 'sentinel') return `redis+sentinel://${hosts(servers.slice(2))}/main`;
    return `${kind}://${hosts(servers)}`;
  },

  /** Starts an engine with TLS, and returns its address and certificate. */
  async startSecure(kind) {
    const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-tls-'));
    process.on('exit', () => rmSync(folder, { recursive: true }));
    const [key, cert] = ['key.pem', 'cert.pem'].map((name) => path.join(folder, name));
    const words = [
      ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'],
      ...['-keyout', key, '-out', cert, '-days', '2', '-subj', '/CN=localhost'],
      ...['-addext', 'subjectAltName=IP:127.0.0.1'],
      ...['-addext', 'basicConstraints=critical,CA:FALSE'],
    ];
    execFileSync('openssl', words, { stdio: 'ignore' });
    const pem = readFileSync(cert, 'utf8');
    if (kind === 'nats') {
      const address = await this.start(kind, [`tls { cert_file: "${cert}", key_file: "${key}" }`]);
      return [address.replace('nats', 'tls'), pem];
    }
    const [port] = await reservePorts(1);
    const files = [`tls-cert-file ${cert}`, `tls-key-file ${key}`];
    await this.start(kind, [`tls-port ${port}`, ...files, 'tls-auth-clients no']);
    return [`rediss://127.0.0.1:${port}`, pem];
  },

  /** Connects `peer.cache` to the engine, a gateway or nodes, with the package's defaults. */
  async connect(backend = {}) {
    this.backend = backend;
    this.cache = await this.openCache();
  },

  /** Resolves with one more client of the same backend. */
  async openCache() {
    const { gateway, nodes } = this.backend;
    let engine;
    if (gateway !== undefined) {
      const { redisEngine } = await import('../../../../pkg/redis.js');
      engine = redisEngine({ url: gateway });
    } else if (this.kind === 'nats') {
      const { natsEngine } = await import('../../../../pkg/nats.js');
      engine = natsEngine({ servers: this.server.url, bucket: 'tidecache' });
    } else if (nodes === undefined) {
      const { redisEngine } = await import('../../../../pkg/redis.js');
      const { Cluster, Redis } = await import('ioredis');
      const at = { host: '127.0.0.1', port: this.server.port };
      const client = this.kind === 'cluster' ? new Cluster([at]) : new Redis(at);
      engine = redisEngine({ client: client.on('error', () => {}) });
    }
    const cache = new DistributedCache({
      ...(nodes ? { nodes } : { engine }),
      timeout: LONG_TIMEOUT_MS,
    });
    await connected(cache);
    return cache;
  },

  /** Starts `peer.proxy` in front of the server, and returns the proxy's port. */
  async startProxy() {
    this.proxy = await TcpProxy.start(this.server.port);
    return this.proxy.port;
  },

  /** Closes a connection after the reply to `command`, and counts it in `peer.closed`. */
  closeAfter(command) {
    const closing = new Set();
    this.closed = 0;
    this.proxy.up.rewrite = (text, connection) => {
      if (text.includes(command)) closing.add(connection);
      return text;
    };
    this.proxy.down.rewrite = (text, connection) => {
      if (!closing.has(connection)) return text;
      connection.client.end(text, 'latin1');
      this.closed++;
      return '';
    };
  },

  /**
   * Starts a TCP proxy in front of each server in `ports`, and returns the proxies' ports. The
   * members of a Redis Cluster announce those ports instead of their own.
   */
  async openLines(ports) {
    this.lines = await Promise.all(ports.map((port) => TcpProxy.start(port)));
    const own = this.lines.map(({ port }) => port);
    for (const [at, server] of (this.kind === 'cluster' ? this.all.servers : []).entries()) {
      await server.ask('CONFIG', 'SET', 'cluster-announce-port', `${own[at]}`);
    }
    for (const server of this.kind === 'cluster' ? this.all.servers : []) {
      await server.says('CLUSTER SLOTS', (text) => own.every((it) => text.includes(`:${it}\r`)));
    }
    return own;
  },

  async restart() {
    await this.server.start();
    await this.server.ready?.();
  },
};

const AsyncFunction = (async () => {}).constructor;
for await (const line of createInterface({ input: process.stdin })) {
  const answer = await new AsyncFunction('peer', JSON.parse(line))(peer).then(
    (value) => ({ value }),
    (error) => ({ error: String(error.stack) }),
  );
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
await peer.all?.stop();
process.exit(0);
