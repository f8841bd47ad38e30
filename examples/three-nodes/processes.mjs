/** Starts and kills the node processes. */
import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

import { reservePorts } from './ports.mjs';

const SCRIPT = fileURLToPath(new URL('node.mjs', import.meta.url));

/** Runs nodes as local processes. Nodes on other machines work the same way. */
export class NodeProcesses {
  /** The URL of each node by id, including nodes that were killed. */
  addresses = {};
  /** The access token of the nodes. */
  token = randomBytes(18).toString('base64url');
  #running = new Map();

  /** The sorted ids of the running nodes. */
  get running() {
    return [...this.#running.keys()].sort();
  }

  /** Starts a node. A restarted node gets its previous port. */
  async start(id) {
    const [port] =
      id in this.addresses ? [new URL(this.addresses[id]).port] : await reservePorts(1);
    const env = { ...process.env, CACHE_TOKEN: this.token };
    const child = fork(SCRIPT, [id, port], { env });
    const failed = once(child, 'exit').then(([code]) => {
      throw new Error(`node ${id} has ended with ${code}`);
    });
    this.#running.set(id, child);
    const [url] = await Promise.race([once(child, 'message'), failed]);
    failed.catch(() => undefined);
    const all = Object.entries({ ...this.addresses, [id]: url });
    this.addresses = Object.fromEntries(all.sort());
  }

  /** Kills a node with SIGKILL. As in a power failure, it cannot clean up. */
  async kill(id) {
    const child = this.#running.get(id);
    this.#running.delete(id);
    const exit = once(child, 'exit');
    child.kill('SIGKILL');
    await exit;
  }

  /** Kills all running nodes. */
  async killAll() {
    await Promise.all(this.running.map((id) => this.kill(id)));
  }
}
