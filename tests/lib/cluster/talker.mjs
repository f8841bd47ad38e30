/**
 * A cluster client that makes random calls, one at a time, and logs each call with its result.
 * tests/cluster/history/record.rs describes the format.
 */
import process from 'node:process';

import { letTimePass } from '../wait.mjs';

const TTLS_MS = [300, 2_000, 60_000];
/**
 * Value sizes. Every replica's reply includes a value of up to 4 KiB; a larger one is sent once.
 */
const PADDINGS = [0, 10, 0, 100, 5_000, 0, 1_000, 20, 30, 0, 40_000];

/** Returns the value for a name: the name, with padding that follows from its number. */
export function valueOf(name) {
  const number = Number(name.slice(name.lastIndexOf('-') + 1));
  return `${name}${'.'.repeat(PADDINGS[number % PADDINGS.length])}`;
}

/** Returns the name in a value. Throws if the value is corrupt. */
export function nameOf(value) {
  const [name] = value.split('.', 1);
  if (value !== valueOf(name)) {
    throw new Error(`a value of ${value.length} characters is broken: ${value.slice(0, 40)}`);
  }
  return name;
}

/** Formats a quorum error for the history, and rethrows any other error. */
function failure(error) {
  if (error.code !== 'ERR_CACHE_QUORUM') {
    throw error;
  }
  const { operation, required, received, causes } = error;
  const list = causes.map(({ node, state, ms }) => `${node}:${state}:${ms}`);
  return ['failed', operation, required, received, ...list].join(' ');
}

export class Talker {
  lines = [];
  /** The stacks of unexpected errors, which fail the test. */
  faults = [];
  #plan;
  #count = 0;
  #isStopped = false;
  /** Called after each operation. The next operation waits for the promise that it returns. */
  #afterStep = () => undefined;

  constructor(cache, plan) {
    this.cache = cache;
    this.#plan = plan;
  }

  async run() {
    const { random, pauseMs } = this.#plan;
    while (!this.#isStopped) {
      try {
        await this.#step();
      } catch (error) {
        this.faults.push(`${error.stack}`);
      }
      await this.#afterStep();
      await letTimePass(random.below(2 * pauseMs + 1));
    }
  }

  /** Resolves after `count` more operations, and then rests until `resumed` resolves. */
  make(count, resumed) {
    return new Promise((resolve) => {
      let left = count;
      this.#afterStep = async () => {
        if (--left !== 0) return;
        resolve();
        await resumed;
      };
    });
  }

  stop() {
    this.#isStopped = true;
  }

  #step() {
    const { random, keys, prefix, clears = 0 } = this.#plan;
    const key = `${prefix}${random.below(keys)}`;
    const dice = random.next();
    if (dice < 0.5) return this.#get(key, random.happens(0.1) ? 'all' : 'quorum');
    if (dice < 0.54) return this.#get(key, 'one');
    if (dice < 0.78) return this.#put(key, random.pick(TTLS_MS));
    if (dice < 0.88) return this.#tell(`delete ${key}`, () => this.cache.delete(key), 'stored');
    if (dice < 0.93) return this.#touch(key, random.pick(TTLS_MS));
    if (dice < 0.93 + clears) return this.#tell('clear', () => this.cache.clear(), 'stored');
    return this.#load(key, random.pick(TTLS_MS));
  }

  #get(key, consistency) {
    // A read with `'all'` rightly fails while a node is down, so the plan has to allow such reads.
    const of = this.#plan.alls === true || consistency === 'one' ? consistency : 'quorum';
    return this.#tell(
      `get ${key} ${of}`,
      () => this.cache.getEntry(key, { consistency: of }),
      (entry) => {
        if (entry === undefined) return 'miss';
        return `hit ${nameOf(entry.value)} ${entry.version} ${entry.expiresAt}`;
      },
    );
  }

  #put(key, ttl) {
    const name = this.#name();
    const put = () => this.cache.set(key, valueOf(name), ttl);
    return this.#tell(`put ${key} ${name} ${ttl}`, put, 'stored');
  }

  #touch(key, ttl) {
    const touch = () => this.cache.touch(key, ttl);
    return this.#tell(`touch ${key} ${ttl}`, touch, (is) => (is ? 'touched' : 'untouched'));
  }

  /**
   * Logs a load as two requests: taking the lease, and filling the key. A value that another client
   * has loaded has no visible version, so it is not logged.
   */
  async #load(key, ttl) {
    const name = this.#name();
    const begun = this.#now();
    let leased;
    const { unstored } = this.cache.getStats();
    const loader = () => {
      leased = this.#now();
      return valueOf(name);
    };
    const lease = this.#count;
    try {
      nameOf(await this.cache.getOrSet(key, loader, { ttl }));
    } catch (error) {
      this.#note(begun, `load ${key} ${lease} ${failure(error)}`);
      return;
    }
    if (leased === undefined) return;
    const answer = this.cache.getStats().unstored === unstored ? 'stored' : 'unstored';
    const { number } = this.#plan;
    this.lines.push(`${number} ${begun} ${leased} load ${key} ${lease} leased\n`);
    // The value is as old as the load, so the fill begins right after the lease was granted.
    this.#note(leased + 1n, `fill ${key} ${lease} ${name} ${ttl} ${answer}`);
  }

  async #tell(asked, ask, answer) {
    const begun = this.#now();
    let told;
    try {
      const got = await ask();
      // Read the clock first, because formatting the result takes time too.
      const ended = this.#now();
      told = typeof answer === 'string' ? answer : answer(got);
      this.lines.push(`${this.#plan.number} ${begun} ${ended} ${asked} ${told}\n`);
    } catch (error) {
      this.#note(begun, `${asked} ${failure(error)}`);
    }
  }

  #note(begun, line) {
    this.lines.push(`${this.#plan.number} ${begun} ${this.#now()} ${line}\n`);
  }

  #name() {
    return `v${this.#plan.number}-${++this.#count}`;
  }

  /** Returns the nanoseconds since the simulator's epoch, on a clock that all processes share. */
  #now() {
    return process.hrtime.bigint() + BigInt(this.#plan.clockOffset);
  }
}
