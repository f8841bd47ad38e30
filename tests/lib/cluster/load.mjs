/** A workload of 32 cluster clients in child processes, and the history of their calls. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { LONG_TIMEOUT_MS } from '../wait.mjs';
import { spare, start } from './world.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const folder = path.join(root, 'target/cluster-e2e');
mkdirSync(folder, { recursive: true });

const run = promisify(execFile);
/** The Unix time at which the simulator's clock starts. */
const EPOCH_MS = 1_700_000_000_000n;
/** Converts `process.hrtime`, which all processes share, to nanoseconds since `EPOCH_MS`. */
const clockOffset = (BigInt(Date.now()) - EPOCH_MS) * 1_000_000n - process.hrtime.bigint();

/** Builds the checker and returns its path. */
async function buildChecker() {
  // `cargo test` has already built it, so this only finds its path.
  const words = ['test', '--test', 'history', '--no-run', '--message-format=json'];
  const { stdout } = await run('cargo', words, { cwd: root, maxBuffer: 1 << 26 });
  const built = stdout.split('\n').filter((line) => line.includes('"executable":"'));
  return built.map((line) => JSON.parse(line)).find(({ target }) => target.name === 'history')
    .executable;
}

/** The Rust test binary that checks histories: `TIDECACHE_HISTORY`, or else built here. */
const checker = process.env.TIDECACHE_HISTORY ?? (await buildChecker());

/**
 * After this many operations, most clients have the 20 latency samples per node that hedged reads
 * need.
 */
export const HEDGING_CALLS = 50;

/**
 * The share of clients that keep going while a node is unresponsive. The others wait for a part of
 * their timeout.
 */
export const HEDGING_SHARE = 0.25;

/** Returns the current time on the clock of the histories, in nanoseconds. */
export function now() {
  return process.hrtime.bigint() + clockOffset;
}

/** The clients of one test. */
export class Load {
  #name;
  #world;
  #processes = [];
  #files = [];
  #plan = { nodes: 3, replicas: 3, read: 2, write: 2, max_drift: 500 };

  constructor(world, name) {
    this.#world = world;
    this.#name = name;
  }

  /** Starts clients, half of them in each of two processes; resolves when all are connected. */
  static async start(world, name, plan = {}) {
    const load = new Load(world, name);
    await Promise.all([0, 1].map((at) => load.add(at * 16, plan)));
    return load;
  }

  /** Starts 16 clients in a process. */
  async add(first, { shiftMs, ...plan } = {}) {
    const file = path.join(folder, `${this.#name}-${first}.txt`);
    const [keys, pauseMs, clients] = [12, 30, 16];
    const { seed } = this.#world;
    const all = {
      prefix: `${this.#name}:`,
      nodes: this.#world.addresses(),
      keys,
      pauseMs,
      clients,
      seed,
      first,
      file,
    };
    const options = { timeout: LONG_TIMEOUT_MS, ...plan.options };
    const whole = { ...all, ...plan, options, clockOffset: String(clockOffset) };
    this.#files.push(file);
    const { child } = await start('clients', whole, shiftMs);
    this.#processes.push(Object.assign(child, { isShifted: shiftMs !== undefined }));
    // A failed test does not call `stop`, and its process would wait for this child.
    this.#world.ends(() => this.#processes.includes(child) && child.kill('SIGKILL'));
  }

  /** Resolves when each client, or `share` of them, has made `count` more operations. */
  calls(count, share = 1) {
    return this.#tell({ count, share });
  }

  /** Resolves when every client reports all nodes as `up`. */
  linked() {
    return this.#tell('linked');
  }

  /** Sends a message to each process and resolves with the replies. Rejects if one exits first. */
  #tell(what) {
    const told = this.#processes.map(async (child) => {
      child.send(what);
      const ended = child.ended.then(() => []);
      const [answer] = await Promise.race([once(child, 'message'), ended]);
      assert.ok(answer, 'a process of clients has ended');
      return answer;
    });
    return Promise.all(told);
  }

  /** Stops the clients, and resolves with the history of their calls. */
  async stop() {
    const all = await this.#tell('stop');
    for (const child of this.#processes.splice(0)) {
      if (child.isShifted) await (child.kill('SIGKILL') && child.ended);
      else spare.clients.push(child);
    }
    const faults = all.flatMap((one) => one.faults);
    assert.deepEqual(faults.slice(0, 3), [], `${faults.length} faults`);
    const text = this.#files.map((file) => readFileSync(file, 'utf8')).join('');
    const stats = all.flatMap((one) => one.stats);
    return new Told(this.#name, this.#plan, text, stats);
  }
}

/** The history of all clients' calls and results. */
export class Told {
  #file;
  #text;

  constructor(name, plan, text, stats) {
    this.#file = path.join(folder, `${name}.txt`);
    this.stats = stats;
    this.calls = text.split('\n').slice(0, -1).map(parse);
    // A touch may take effect until its timeout. No call has timed out, so the checker gets the
    // duration of the longest call instead.
    const timeout = this.calls.reduce((most, { ms }) => Math.max(most, Math.ceil(ms)), 2_000);
    const head = Object.entries({ ...plan, timeout, max_ttl: 86_400_000 });
    this.#text = `plan ${head.map((pair) => pair.join('=')).join(' ')}\n${text}`;
  }

  get failures() {
    return this.calls.filter(({ line }) => line.includes(' failed '));
  }

  /** Returns the slowest call that overlaps the interval between two timestamps. */
  worst(from, to) {
    const within = this.calls.filter(({ begun, ended }) => begun < to && ended > from);
    return within.reduce((one, other) => (one.ms > other.ms ? one : other));
  }

  /** Returns a quantile of the calls' durations, in milliseconds. */
  quantile(share, calls = this.calls) {
    const sorted = calls.map(({ ms }) => ms).sort((one, other) => one - other);
    return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))];
  }

  /** Runs the simulator's checker on the history. Resolves with its summary, or rejects. */
  async check() {
    writeFileSync(this.#file, this.#text);
    const env = { ...process.env, HISTORY: this.#file };
    const args = ['real_clients', '--nocapture'];
    const { stdout } = await run(checker, args, { env }).catch(({ stdout, stderr }) => {
      throw new Error(`HISTORY=${this.#file} ${checker} real_clients: ${stdout}${stderr}`);
    });
    return /^checked .*$/m.exec(stdout)[0];
  }
}

function parse(line) {
  const [, begun, ended] = line.split(' ', 3).map((word) => BigInt(word));
  return { begun, ended, ms: Number(ended - begun) / 1e6, line };
}
