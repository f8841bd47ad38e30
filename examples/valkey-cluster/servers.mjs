/** A cluster of three Valkey masters on loopback. In production, they run on other machines. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { createClient } from 'redis';

import { reservePorts } from '../three-nodes/ports.mjs';

/** The server binary: `TIDECACHE_VALKEY_SERVER`, or the one that `cargo xtask setup` installed. */
const PROGRAM =
  process.env.TIDECACHE_VALKEY_SERVER ??
  fileURLToPath(new URL('../../target/xtask/engines/valkey/bin/valkey-server', import.meta.url));

/** How long to wait for the servers to respond. */
const START_MS = 120_000;
const SLOTS = 16_384;

/** Polls `ask` until it resolves with a truthy value, ignoring errors. Throws after `START_MS`. */
export async function until(what, ask) {
  const end = Date.now() + START_MS;
  for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, 100)) {
    if (await ask().catch(() => false)) return;
    if (Date.now() > end) throw new Error(`${what}: not within ${START_MS} ms`);
    await pause(pauseMs);
  }
}

/** Manages the servers, each of which is a child process. */
export class ValkeyCluster {
  #folder = '';
  #children = new Map();

  /** The ports of the servers. */
  get ports() {
    return [...this.#children.keys()];
  }

  /** Starts `count` servers, divides the hash slots among them, and joins them into a cluster. */
  async start(count) {
    this.#folder = await mkdtemp(path.join(tmpdir(), 'tidecache-valkey-'));
    for (const port of await reservePorts(count)) await this.spawn(port);
    const slot = (at) => Math.floor((SLOTS * at) / count);
    for (const [at, port] of this.ports.entries()) {
      const range = [slot(at), slot(at + 1) - 1].map(String);
      await this.ask(port, 'CLUSTER', 'ADDSLOTSRANGE', ...range);
      await this.ask(this.ports[0], 'CLUSTER', 'MEET', '127.0.0.1', String(port));
    }
    for (const port of this.ports) {
      await until('the cluster joins', async () => {
        const [state, slots] = [
          await this.ask(port, 'CLUSTER', 'INFO'),
          await this.ask(port, 'CLUSTER', 'SLOTS'),
        ];
        return /cluster_state:ok/.test(state) && slots.length === count;
      });
    }
  }

  /** Starts a server on `port`, and waits until it answers `PING`. */
  async spawn(port) {
    const args = {
      port,
      bind: '127.0.0.1',
      dir: this.#folder,
      save: '',
      appendonly: 'no',
      'cluster-enabled': 'yes',
      'cluster-config-file': `${port}.nodes`,
      // While one master is down, the others keep serving their slots.
      'cluster-require-full-coverage': 'no',
    };
    const words = Object.entries(args).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const child = spawn(PROGRAM, words, { stdio: 'ignore' });
    this.#children.set(port, child);
    await once(child, 'spawn').catch((error) => {
      throw new Error(`cargo xtask setup brings valkey-server: ${error}`);
    });
    await until(`valkey-server ${port}`, async () => (await this.ask(port, 'PING')) === 'PONG');
  }

  /** Sends one command to the server on `port`, and returns the reply. */
  async ask(port, ...words) {
    const socket = { host: '127.0.0.1', port, reconnectStrategy: false };
    const client = createClient({ socket }).on('error', () => {});
    await client.connect();
    try {
      return await client.sendCommand(words);
    } finally {
      client.destroy();
    }
  }

  /** Kills one server with SIGKILL, which simulates a power failure. */
  async kill(port) {
    const child = this.#children.get(port);
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
  }

  /** Kills all servers and deletes their data. */
  async stop() {
    await Promise.all(this.ports.map((port) => this.kill(port)));
    await rm(this.#folder, { recursive: true, force: true });
  }
}
