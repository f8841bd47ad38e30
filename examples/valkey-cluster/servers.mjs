/** Three Valkey masters on loopback that are one cluster. In production they run elsewhere. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { createClient } from 'redis';

import { reservePorts } from '../three-nodes/ports.mjs';

/** The program: `TIDECACHE_VALKEY_SERVER`, or what `cargo xtask setup` brought. */
const PROGRAM =
  process.env.TIDECACHE_VALKEY_SERVER ??
  fileURLToPath(new URL('../../target/xtask/engines/valkey/bin/valkey-server', import.meta.url));

/** How long servers may take until they answer. */
const START_MS = 120_000;
const SLOTS = 16_384;

/** Resolves once `ask` does not fail any more and says yes. */
export async function until(what, ask) {
  const end = Date.now() + START_MS;
  for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, 100)) {
    if (await ask().catch(() => false)) return;
    if (Date.now() > end) throw new Error(`${what}: not within ${START_MS} ms`);
    await pause(pauseMs);
  }
}

/** The servers, each a process. */
export class ValkeyCluster {
  #folder = '';
  #children = new Map();

  /** Where they listen. */
  get ports() {
    return [...this.#children.keys()];
  }

  /** Starts as many and joins them, each with its part of the slots. */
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

  /** Starts one. */
  async spawn(port) {
    const args = {
      port,
      bind: '127.0.0.1',
      dir: this.#folder,
      save: '',
      appendonly: 'no',
      'cluster-enabled': 'yes',
      'cluster-config-file': `${port}.nodes`,
      // While one is away the others go on with theirs.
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

  /** Asks one. */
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

  /** Ends one as a power failure does. */
  async kill(port) {
    const child = this.#children.get(port);
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
  }

  /** Ends all. */
  async stop() {
    await Promise.all(this.ports.map((port) => this.kill(port)));
    await rm(this.#folder, { recursive: true, force: true });
  }
}
