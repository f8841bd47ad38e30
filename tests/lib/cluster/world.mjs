/** End-to-end test harness: real nodes in child processes, their proxies, and the clean-up. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { WebSocket } from 'ws';

import { load, project } from '../package.mjs';
import { reservePorts } from '../ports.mjs';
import { TcpProxy } from '../proxy.mjs';
import { ENDLESS_TIMEOUT_MS, LONG_TIMEOUT_MS, until } from '../wait.mjs';
import { Client, FRAMES_TYPE } from './node-clients.mjs';
import { commands } from './resp.mjs';

const { DistributedCache } = await load('tidecache/cluster');

/** Matches a reply to `TC.GET`: its kind and version, and the expiry and value if it has them. */
const KNOWN = new RegExp(
  '\\+(held|gone|dead|forgot)\r\n\\$16\r\n([^]{16})\r\n' +
    '(?::(\\d+)\r\n)?(?::\\d+\r\n\\$\\d+\r\n([^]*)\r\n)?',
);

/** All running child processes. They are killed on exit, even after a failure. */
const children = new Set();
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));

/** Idle processes for reuse, by program. Starting one takes longer than most tests. */
export const spare = { node: [], clients: [] };
after(() => {
  const all = Object.values(spare).flat();
  return Promise.all(all.map((child) => child.kill('SIGKILL') && child.ended));
});

const programs = new URL('children/', import.meta.url);

/** Starts a program of `children/` with its clock shifted by `shiftMs`, and awaits its reply. */
export async function start(name, plan, shiftMs = 0) {
  const child = (shiftMs === 0 ? spare[name].pop() : undefined) ?? forked(name, shiftMs);
  const ended = child.ended.then(() => {
    throw new Error(`${name} ended before it had begun`);
  });
  ended.catch(() => undefined);
  child.send({ plan });
  const [told] = await Promise.race([once(child, 'message'), ended]);
  return { child, told };
}

function forked(name, shiftMs) {
  const child = fork(fileURLToPath(new URL(`${name}.mjs`, programs)), {
    execArgv: shiftMs === 0 ? [] : ['--import', new URL('shifted-clock.mjs', programs).href],
    env: { ...process.env, TIDECACHE_PROJECT: project, CLOCK_SHIFT_MS: String(shiftMs) },
  });
  children.add(child);
  child.ended = new Promise((resolve) => {
    child.once('exit', () => resolve(children.delete(child)));
  });
  return child;
}

/** A cluster of nodes, three by default. A node keeps its port when it restarts. */
export class World {
  nodes = new Map();
  #options;
  #ending = [];

  constructor({ seed, options = {} }) {
    this.seed = seed;
    this.#options = options;
  }

  async begin(ids = ['a', 'b', 'c']) {
    await Promise.all(ids.map((id) => this.startNode(id)));
  }

  /** Starts an empty node, on its previous port if it has run before. */
  async startNode(id, options = this.#options) {
    const port = await this.portOf(id);
    const plan = { id, port, maxTimeout: ENDLESS_TIMEOUT_MS, ...options };
    const { child, told } = await start('node', plan);
    this.nodes.set(id, { id, child, url: told.url, port });
  }

  /**
   * Resolves with a node's port. It is reserved, so no other test gets it while the node is down.
   */
  async portOf(id) {
    return this.nodes.get(id)?.port ?? (await reservePorts(1))[0];
  }

  /** Sends a signal to a node. After `SIGKILL`, waits until the process has exited. */
  async signal(id, name) {
    const { child } = this.nodes.get(id);
    child.kill(name);
    if (name === 'SIGKILL') await child.ended;
  }

  /** Resolves with a node's statistics and how much memory its process has. */
  async ask(id) {
    const { child } = this.nodes.get(id);
    child.send('stats');
    return (await once(child, 'message'))[0];
  }

  /**
   * Returns the nodes' addresses for a client. A node in `proxies` is reached through its proxy.
   */
  addresses(proxies = {}, ids = [...this.nodes.keys()]) {
    return ids.map((id) => ({ id, address: proxies[id]?.url('ws') ?? this.nodes.get(id).url }));
  }

  /** Starts a TCP proxy in front of a node. */
  async proxy(id) {
    const proxy = await TcpProxy.start(this.nodes.get(id).port);
    this.ends(() => proxy.close());
    return proxy;
  }

  /** Returns a client in this process. By default its calls do not time out. */
  client({ nodes = this.addresses(), ...options } = {}) {
    const cache = new DistributedCache({ nodes, WebSocket, timeout: LONG_TIMEOUT_MS, ...options });
    this.ends(() => cache.close());
    return cache;
  }

  /** Sends commands to one node on a separate connection, and resolves with the replies. */
  async raw(id, ...commands) {
    const socket = await Client.open(this.nodes.get(id).url, { token: this.#options.tokens?.[0] });
    try {
      return await socket.ask(...commands);
    } finally {
      await socket.close();
    }
  }

  /** Resolves with each node's record of a key: `{ kind, version, end }`, and `value` if held. */
  async known(key, ids = [...this.nodes.keys()]) {
    const body = commands(['TC.HELLO', '1', '1'], ['TC.GET', key]);
    const answers = ids.map(async (id) => {
      const url = `${this.nodes.get(id).url.replace('ws:', 'http:')}/v1/frames`;
      const headers = { 'content-type': FRAMES_TYPE };
      const response = await fetch(url, { method: 'POST', headers, body });
      // Versions are binary, and latin1 maps each byte to one character.
      const text = Buffer.from(await response.arrayBuffer()).toString('latin1');
      const [, kind, version, end, value] = KNOWN.exec(text);
      return [id, { kind, version: Buffer.from(version, 'latin1').toString('hex'), end, value }];
    });
    return Object.fromEntries(await Promise.all(answers));
  }

  /**
   * Resolves when the nodes accept writes. For the maximum clock drift after its start, a node
   * rejects current versions, since it may have forgotten a newer one.
   */
  async warm() {
    const floors = Object.values(await this.known('nobody'));
    const ms = floors.map(({ version }) => parseInt(version.slice(0, 12), 16));
    await until('the nodes are warm', () => Date.now() > Math.max(...ms));
  }

  /** Registers a clean-up function for the end of the test. */
  ends(work) {
    this.#ending.push(work);
  }

  /** Runs the clean-up and kills the nodes. With `isSpared`, keeps their processes for reuse. */
  async end(isSpared = false) {
    await Promise.allSettled(this.#ending.reverse().map((work) => work()));
    for (const { child } of this.nodes.values()) {
      if (isSpared && children.has(child)) {
        spare.node.push(child);
      } else {
        child.kill('SIGKILL');
        await child.ended;
      }
    }
  }
}

/** Declares a test that gets a new `World`, and prints the seed that reproduces it. */
export function e2e(name, { ids, options }, work) {
  test(name, async (t) => {
    const seed = Number(process.env.SEED ?? 1);
    t.diagnostic(`SEED=${seed}`);
    const world = new World({ seed, options });
    let hasPassed = false;
    try {
      await world.begin(ids);
      await work(world, t);
      hasPassed = true;
    } finally {
      await world.end(hasPassed);
    }
  });
}
