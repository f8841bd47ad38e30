/** A cluster of three NATS servers on loopback. In production, they run on other machines. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { reservePorts } from '../three-nodes/ports.mjs';

/** The server binary: `TIDECACHE_NATS_SERVER`, or the one that `cargo xtask setup` installed. */
const PROGRAM =
  process.env.TIDECACHE_NATS_SERVER ??
  fileURLToPath(new URL('../../target/xtask/engines/nats/bin/nats-server', import.meta.url));

/** How long to wait for a server to start. */
const START_MS = 120_000;

/** Manages the servers. Each is a child process with its own data folder. */
export class NatsCluster {
  #folder = '';
  #servers = new Map();

  /** The WebSocket URLs of the servers. */
  get urls() {
    return [...this.#servers].map(([, { web }]) => `ws://127.0.0.1:${web}`);
  }

  /** The TCP addresses of the servers, as `HOST:PORT`, for clients outside a browser. */
  get hosts() {
    return [...this.#servers].map(([, { own }]) => `127.0.0.1:${own}`);
  }

  /** Starts a server for each name, and resolves when all are healthy. */
  async start(names) {
    this.#folder = await mkdtemp(path.join(tmpdir(), 'tidecache-nats-'));
    for (const name of names) {
      const [own, web, health, route] = await reservePorts(4);
      this.#servers.set(name, { own, web, health, route });
    }
    const routes = [...this.#servers.values()].map(({ route }) => `nats://127.0.0.1:${route}`);
    for (const [name, { own, web, health, route }] of this.#servers) {
      const config = [
        `server_name: ${name}`,
        `listen: "127.0.0.1:${own}"`,
        `http: "127.0.0.1:${health}"`,
        `jetstream { store_dir: "${path.join(this.#folder, name)}" }`,
        `websocket { listen: "127.0.0.1:${web}", no_tls: true }`,
        `cluster { name: example, listen: "127.0.0.1:${route}", routes: [${routes.join(', ')}] }`,
      ];
      await writeFile(path.join(this.#folder, `${name}.conf`), config.join('\n'));
    }
    for (const name of names) this.spawn(name);
    await Promise.all(names.map((name) => this.ready(name)));
  }

  /** Starts or restarts one server, which keeps its stored data. */
  spawn(name) {
    const server = this.#servers.get(name);
    const config = path.join(this.#folder, `${name}.conf`);
    server.child = spawn(PROGRAM, ['--config', config], { stdio: ['ignore', 'ignore', 'pipe'] });
    server.child.once('error', (error) => {
      server.failure = error;
    });
    createInterface(server.child.stderr).on('line', (line) => {
      server.lastLine = line;
    });
  }

  /** Resolves when the server passes its health check. */
  async ready(name) {
    const server = this.#servers.get(name);
    const end = Date.now() + START_MS;
    while (Date.now() < end && server.child.exitCode === null) {
      const signal = AbortSignal.timeout(START_MS);
      const url = `http://127.0.0.1:${server.health}/healthz`;
      const answer = await fetch(url, { signal }).catch(() => {});
      if (answer?.ok) return;
      await pause(50);
    }
    if (server.failure) throw new Error(`cargo xtask setup brings nats-server: ${server.failure}`);
    throw new Error(`${name} does not answer; its log ends with: ${server.lastLine}`);
  }

  /** Kills one server with SIGKILL, which simulates a power failure. */
  async kill(name) {
    const { child } = this.#servers.get(name);
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
  }

  /** Kills all servers and deletes their data. */
  async stop() {
    await Promise.all([...this.#servers.keys()].map((name) => this.kill(name)));
    await rm(this.#folder, { recursive: true, force: true });
  }
}
