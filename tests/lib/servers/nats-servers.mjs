/** Real NATS servers on loopback, each with its own JetStream folder and a WebSocket listener. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

import { reservePorts } from '../ports.mjs';
import { LONG_TIMEOUT_MS, letTimePass, until } from '../wait.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The server's binary: `TIDECACHE_NATS_SERVER`, or the one that the set-up has installed. */
const newProgram =
  process.env.TIDECACHE_NATS_SERVER ?? path.join(root, 'target/xtask/engines/nats/bin/nats-server');

/** The binary of a NATS version that is too old for the engine. */
export const oldProgram = path.join(root, 'target/xtask/engines/nats-old/bin/nats-server');

const children = new Set();
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));

/** Returns a configuration without the two seconds that NATS gives a login and a TLS handshake. */
function withPatience(configuration) {
  return configuration.replaceAll(
    /\b(authorization|tls) \{/g,
    `$&\ntimeout: ${LONG_TIMEOUT_MS / 1000}\n`,
  );
}

/** One server. */
class Server {
  lines = [];

  constructor(name, folder, program, ports) {
    Object.assign(this, { name, folder, program, ...ports });
    this.url = `ws://127.0.0.1:${this.webPort}`;
    this.config = path.join(folder, `${name}.conf`);
  }

  /** Starts the process. After a restart it still has its stored data. */
  async start() {
    this.child = spawn(this.program, ['--config', this.config], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    children.add(this.child);
    this.child.stderr.setEncoding('utf8').on('data', (text) => this.lines.push(text));
    this.ended = once(this.child, 'exit').then(() => children.delete(this.child));
    await once(this.child, 'spawn');
  }

  /** Sends a signal, and waits until the process has exited. */
  async stop(signal = 'SIGKILL') {
    this.child.kill(signal);
    await this.ended;
  }

  /** Waits until the server's health check passes. */
  async ready() {
    const { child } = this;
    const isWell = async () => {
      if (child.exitCode !== null) throw new Error(`${this.name} has ended`);
      const answer = await fetch(`http://127.0.0.1:${this.healthPort}/healthz`).catch(() => {});
      // Poll slowly: an election takes a second or more, and each request costs both sides CPU.
      if (answer?.ok === false) await letTimePass(100);
      return answer?.ok;
    };
    await until(`${this.name} is well`, isWell).catch((error) => {
      throw new Error(`${error.message}:\n${this.lines.join('')}`);
    });
  }
}

/** One NATS server, or a cluster of several. */
export class NatsServers {
  /**
   * Starts servers.
   * @param {{ count?: number, more?: string | ((at: number) => string), program?: string,
   *   hasJetStream?: boolean | ((at: number) => boolean), domain?: string, name?: string }} [options]
   * `more` goes into each configuration; functions get the number of the server, which
   * follows `name` in its name
   */
  static async start(options = {}) {
    const { count = 1, more = '', program = newProgram, hasJetStream = true, domain } = options;
    const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-nats-'));
    const ports = await reservePorts(4 * count);
    const servers = Array.from({ length: count }, (_, at) => {
      const [port, webPort, healthPort, routePort] = ports.slice(4 * at, 4 * at + 4);
      return new Server(`${options.name ?? 'n'}${at}`, folder, program, {
        port,
        webPort,
        healthPort,
        routePort,
      });
    });
    const routes = servers.map(({ routePort }) => `nats://127.0.0.1:${routePort}`).join(', ');
    for (const [at, server] of servers.entries()) {
      const own = (option) => (typeof option === 'function' ? option(at) : option);
      const { name, port, webPort, healthPort, routePort } = server;
      const store = `store_dir: "${path.join(folder, name)}"`;
      const lines = [
        `listen: "127.0.0.1:${port}"`,
        `http: "127.0.0.1:${healthPort}"`,
        `server_name: ${name}`,
        own(hasJetStream) ? `jetstream { ${store}${domain ? `, domain: ${domain}` : ''} }` : '',
        `websocket { listen: "127.0.0.1:${webPort}", no_tls: true }`,
        withPatience(own(more)),
      ];
      const cluster = `cluster { name: c, listen: "127.0.0.1:${routePort}", routes: [${routes}] }`;
      await writeFile(server.config, [...lines, ...(count > 1 ? [cluster] : [])].join('\n'));
    }
    const all = new NatsServers();
    Object.assign(all, { folder, servers });
    await Promise.all(servers.map((server) => server.start()));
    await Promise.all(servers.map((server) => server.ready()));
    return all;
  }

  /** The WebSocket URL of each server. */
  get urls() {
    return this.servers.map(({ url }) => url);
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
  }

  /** Ends every process and removes what they stored. */
  async stop() {
    await Promise.all(this.servers.map((server) => server.stop()));
    await rm(this.folder, { recursive: true, force: true });
  }
}
