/** Runs three `tidecache-node` processes, and requests tickets from them. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { reservePorts } from '../three-nodes/ports.mjs';

const PROGRAM = fileURLToPath(new URL('../../target/debug/tidecache-node', import.meta.url));

/** The access token of the nodes. It is never sent to a browser. */
export const token = randomBytes(18).toString('base64url');

class Node {
  #host;
  #child;

  constructor(id, port) {
    this.#host = `127.0.0.1:${port}`;
    this.id = id;
    this.address = `ws://${this.#host}`;
    process.on('exit', () => this.#child?.kill('SIGKILL'));
  }

  get isRunning() {
    return this.#child !== undefined;
  }

  /** Resolves with a ticket, which opens one WebSocket to this node and to no other. */
  async ticket() {
    const response = await fetch(`http://${this.#host}/v1/tickets`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(5000),
    });
    if (!response.ok) throw new Error(`node ${this.id} answers with ${response.status}`);
    return (await response.json()).ticket;
  }

  /** Starts the node and resolves when it listens. The node accepts only pages from `origin`. */
  async start(origin) {
    if (this.isRunning) return;
    const flags = ['--id', this.id, '--listen', 'off', '--ws', this.#host, '--origins', origin];
    this.#child = spawn(PROGRAM, flags, {
      env: { ...process.env, TIDECACHE_TOKENS: token },
      stdio: ['ignore', 'ignore', 'pipe'],
    }).on('exit', () => (this.#child = undefined));
    await new Promise((resolve, reject) => {
      let last;
      createInterface(this.#child.stderr)
        .on('line', (line) => (line.includes('"listening"') ? resolve() : (last = line)))
        .on('close', () => reject(new Error(`node ${this.id} has ended: ${last}`)));
    });
  }

  /** Kills the process with SIGKILL, which simulates a power failure. */
  async kill() {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}

const ports = await reservePorts(3);

export const nodes = ['a', 'b', 'c'].map((id, at) => new Node(id, ports[at]));
