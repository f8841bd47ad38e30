/** Real nodes in processes of their own, what is between, and an end of everything. */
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

/** A reply to `TC.GET`: its kind and version, the end of what was known, the value of what is. */
const KNOWN = new RegExp(
  '\\+(held|gone|dead|forgot)\r\n\\$16\r\n([^]{16})\r\n' +
    '(?::(\\d+)\r\n)?(?::\\d+\r\n\\$\\d+\r\n([^]*)\r\n)?',
);

/** Every process that was started: whatever happens, none of them stays. */
const children = new Set();
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));

/** Processes that wait for another plan, by their program: a start costs more than most tests. */
export const spare = { node: [], clients: [] };
after(() => {
  const all = Object.values(spare).flat();
  return Promise.all(all.map((child) => child.kill('SIGKILL') && child.ended));
});

const programs = new URL('children/', import.meta.url);

/** Starts a program of `children/`, its clock off by `shiftMs`; its first message is awaited. */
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

/** Three nodes, or those that `ids` says, at ports that they keep. */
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

  /** Starts a node, empty, where it was before if it was. */
  async startNode(id, options = this.#options) {
    const port = await this.portOf(id);
    const plan = { id, port, maxTimeout: ENDLESS_TIMEOUT_MS, ...options };
    const { child, told } = await start('node', plan);
    this.nodes.set(id, { id, child, url: told.url, port });
  }

  /** Resolves with the port that a node keeps: nobody else gets it while the node is away. */
  async portOf(id) {
    return this.nodes.get(id)?.port ?? (await reservePorts(1))[0];
  }

  /** Sends a signal to a node; resolves when a kill has been. */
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

  /** Returns the addresses of nodes for clients; `proxies` are in the place of some. */
  addresses(proxies = {}, ids = [...this.nodes.keys()]) {
    return ids.map((id) => ({ id, address: proxies[id]?.url('ws') ?? this.nodes.get(id).url }));
  }

  /** Puts a proxy before a node. */
  async proxy(id) {
    const proxy = await TcpProxy.start(this.nodes.get(id).port);
    this.ends(() => proxy.close());
    return proxy;
  }

  /** Returns a client of this process. By default no call of it times out. */
  client({ nodes = this.addresses(), ...options } = {}) {
    const cache = new DistributedCache({ nodes, WebSocket, timeout: LONG_TIMEOUT_MS, ...options });
    this.ends(() => cache.close());
    return cache;
  }

  /** Resolves with what one node answers to commands, asked beside all clients. */
  async raw(id, ...commands) {
    const socket = await Client.open(this.nodes.get(id).url, { token: this.#options.tokens?.[0] });
    try {
      return await socket.ask(...commands);
    } finally {
      await socket.close();
    }
  }

  /** Resolves with what each node knows of a key: its kind, version and end; `value` if held. */
  async known(key, ids = [...this.nodes.keys()]) {
    const body = commands(['TC.HELLO', '1', '1'], ['TC.GET', key]);
    const answers = ids.map(async (id) => {
      const url = `${this.nodes.get(id).url.replace('ws:', 'http:')}/v1/frames`;
      const headers = { 'content-type': FRAMES_TYPE };
      const response = await fetch(url, { method: 'POST', headers, body });
      // Versions are bytes, so each byte is a letter here.
      const text = Buffer.from(await response.arrayBuffer()).toString('latin1');
      const [, kind, version, end, value] = KNOWN.exec(text);
      return [id, { kind, version: Buffer.from(version, 'latin1').toString('hex'), end, value }];
    });
    return Object.fromEntries(await Promise.all(answers));
  }

  /**
   * Resolves when the nodes are new no longer: for the largest drift of clocks they let nothing in
   * that was written at once, as they could have forgotten something newer.
   */
  async warm() {
    const floors = Object.values(await this.known('nobody'));
    const ms = floors.map(({ version }) => parseInt(version.slice(0, 12), 16));
    await until('the nodes are warm', () => Date.now() > Math.max(...ms));
  }

  /** Has something done when the test ends. */
  ends(work) {
    this.#ending.push(work);
  }

  /** Ends all; with `isSpared` the processes of the nodes stay for other tests. */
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

/** A test with a world of its own; it says by which seed it can be had again. */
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
