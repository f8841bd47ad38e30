/**
 * The drill: three native nodes with state files are restarted, stopped, killed and moved under the
 * load of 16 clients. It exits with 1 if a call failed or a hit was stale. CI does not run it.
 *
 *     cargo xtask build && node tests/soak/drill.mjs
 *         --under-way N   operations at a time, of all clients together; 16 by default
 *         --timeout MS    of the clients; 1000 by default, more on a busy machine
 *
 * `TIDECACHE_NODE` is the path of the server, which is built otherwise. `SEED` sets the choice of
 * keys and operations.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';

import { WebSocket } from 'ws';

import { DistributedCache } from '../../pkg/cluster.js';
import { seeded } from '../lib/keys.mjs';
import { buildServer } from '../lib/servers/release-build.mjs';
import { letTimePass } from '../lib/wait.mjs';

const IDS = ['a', 'b', 'c'];
const CLIENTS = 16;
/** How many keys each loop writes. A key has only one writer, but all loops read it. */
const KEYS_PER_LOOP = 4;
/** Keys that are written once, before the rolling restart, and read after it. */
const RESTING_KEYS = Array.from({ length: 2_000 }, (_, at) => `resting:${at}`);
/** How long a node is down, and how long it runs again before the next fault. */
const AWAY_MS = 3_000;
const SETTLE_MS = 1_000;
/** How long the clients may take to see a node that is back. */
const UP_MS_MAX = 60_000;

/** A `tidecache-node` that keeps its id and its state file over restarts. */
class Node {
  /** `HOST:PORT`; the first start chooses the port. */
  at = '127.0.0.1:0';
  #child;
  #program;
  #flags;

  constructor(program, id, flags) {
    this.id = id;
    this.#program = program;
    this.#flags = ['--id', id, '--nodes', IDS.join(), '--listen', 'off', ...flags];
  }

  /** Starts the process, and resolves when it listens. */
  async start(at = this.at) {
    const stdio = ['ignore', 'ignore', 'pipe'];
    this.#child = spawn(this.#program, ['--ws', at, ...this.#flags], { stdio });
    let last;
    this.at = await new Promise((resolve, reject) => {
      this.#child.once('close', () => reject(new Error(`${this.id} has ended: ${last}`)));
      createInterface({ input: this.#child.stderr }).on('line', (line) => {
        last = line;
        if (line.includes('"listening"')) resolve(JSON.parse(line).at);
      });
    });
  }

  signal(name) {
    this.#child?.kill(name);
  }

  /** Sends a signal, and resolves when the process has exited. */
  async end(signal) {
    this.signal(signal);
    const [code] = await once(this.#child, 'exit');
    if (code) throw new Error(`${this.id} has ended with status ${code}`);
  }
}

/**
 * Loops that read, write and delete without a pause. Each write or delete of a key has a higher
 * number than the one before. A hit is stale if its number is below the one that was acknowledged
 * when the read began.
 */
class Load {
  counts = noCounts();
  firstError;
  #acknowledged;
  #loops;
  #isOver = false;

  constructor(clients, underWay, random) {
    this.#acknowledged = new Array(underWay * KEYS_PER_LOOP).fill(0);
    this.#loops = Array.from({ length: underWay }, (_, loop) =>
      this.#loop(clients[loop % clients.length], loop, random),
    );
  }

  /** Returns the counts since the last call. */
  take() {
    const { counts } = this;
    this.counts = noCounts();
    return counts;
  }

  async stop() {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  /** Counts a call when it has ended; resolves with `undefined` if it fails. */
  async count(call) {
    try {
      return await call;
    } catch (error) {
      this.firstError ??= error;
      this.counts.failed++;
      // A call may fail without any I/O, so yield to let the drill's timers run.
      await nextTurn();
      return undefined;
    } finally {
      this.counts.calls++;
    }
  }

  async #loop(cache, loop, random) {
    const below = (count) => Math.floor(random() * count);
    for (let number = 1; !this.#isOver; number++) {
      await this.count(
        random() < 0.7
          ? this.#read(cache, below(this.#acknowledged.length))
          : this.#write(cache, loop * KEYS_PER_LOOP + below(KEYS_PER_LOOP), number),
      );
    }
  }

  async #read(cache, at) {
    const least = this.#acknowledged[at];
    const number = await cache.get(`key:${at}`);
    if (number !== undefined) this.counts.hits++;
    if (number < least) this.counts.stale++;
  }

  async #write(cache, at, number) {
    await (number % 10 === 0 ? cache.delete(`key:${at}`) : cache.set(`key:${at}`, number));
    this.#acknowledged[at] = number;
  }
}

const noCounts = () => ({ calls: 0, hits: 0, failed: 0, stale: 0 });
const addresses = (nodes) => nodes.map(({ id, at }) => ({ id, address: `ws://${at}` }));

/** Resolves when every client sees every node as up, and the nodes accept all writes. */
async function settled(clients) {
  const isUp = (cache) => cache.nodes.every(({ state }) => state === 'up');
  const end = performance.now() + UP_MS_MAX;
  do {
    if (performance.now() > end) throw new Error(`a node is not up after ${UP_MS_MAX} ms`);
    await letTimePass(50);
  } while (!clients.every(isUp));
  await letTimePass(SETTLE_MS);
}

/** Returns the faults by name. Each ends with all nodes running. */
function faults(nodes, clients) {
  const [a, b, c] = nodes;
  return {
    async 'rolling restart'() {
      for (const node of nodes) {
        await settled(clients);
        await node.end('SIGTERM');
        await node.start();
      }
    },
    async 'SIGSTOP, SIGCONT'() {
      a.signal('SIGSTOP');
      await letTimePass(AWAY_MS);
      a.signal('SIGCONT');
    },
    async 'SIGKILL, restart'() {
      await b.end('SIGKILL');
      await letTimePass(AWAY_MS);
      await b.start();
    },
    async move() {
      await c.end('SIGTERM');
      await c.start('127.0.0.1:0');
      for (const cache of clients) {
        await cache.reconfigure(addresses(nodes), 1);
        await letTimePass(AWAY_MS / CLIENTS);
      }
    },
  };
}

/** Resolves with the hit rate of `RESTING_KEYS`. */
async function restingShare(cache, load) {
  const values = await Promise.all(RESTING_KEYS.map((key) => load.count(cache.get(key))));
  return values.filter((value, at) => value === RESTING_KEYS[at]).length / values.length;
}

/** Runs the faults and prints the counts. Resolves with whether no call failed or was stale. */
async function drill(nodes, { underWay, timeout, seed }) {
  const options = { nodes: addresses(nodes), timeout, defaultTtl: '1h', WebSocket };
  const clients = Array.from({ length: CLIENTS }, () => new DistributedCache(options));
  await Promise.all(clients.map((cache) => cache.connect()));
  await settled(clients);
  await clients[0].setMany(RESTING_KEYS.map((key) => [key, key]));
  const load = new Load(clients, underWay, seeded(seed));
  const rows = {};
  let share;
  for (const [name, fault] of Object.entries(faults(nodes, clients))) {
    await fault();
    await settled(clients);
    share ??= await restingShare(clients[1], load);
    rows[name] = load.take();
  }
  await load.stop();
  await Promise.all(clients.map((cache) => cache.close()));
  const all = load.take();
  for (const row of Object.values(rows)) for (const name in all) all[name] += row[name];
  console.table({ ...rows, all });
  console.log(`${(100 * share).toFixed(1)} % of the keys are hits after the rolling restart`);
  if (load.firstError) console.log(`the first failure: ${load.firstError.message}`);
  return all.failed + all.stale === 0;
}

const { values } = parseArgs({
  options: {
    'under-way': { type: 'string', default: String(CLIENTS) },
    timeout: { type: 'string', default: '1000' },
  },
});
const [underWay, timeout] = ['under-way', 'timeout'].map((name) => {
  if (/^[1-9]\d*$/.test(values[name])) return Number(values[name]);
  throw new RangeError(`--${name} is ${values[name]}; pass a whole number above 0`);
});
const seed = Number(process.env.SEED ?? Date.now() % 2 ** 31);
const program = await buildServer(console.log);
const folder = mkdtempSync(path.join(os.tmpdir(), 'tidecache-drill-'));
const limit = ['--max-timeout', `${timeout}ms`];
const nodes = IDS.map(
  (id) => new Node(program, id, ['--state-file', path.join(folder, id), ...limit]),
);
process.on('exit', () => {
  for (const node of nodes) node.signal('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

console.log(`${underWay} operations under way, timeout ${timeout} ms, SEED=${seed}`);
await Promise.all(nodes.map((node) => node.start()));
process.exit((await drill(nodes, { underWay, timeout, seed })) ? 0 : 1);
