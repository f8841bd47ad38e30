/** A read and write workload on a cache, which records failures, misses and stale reads. */
import assert from 'node:assert/strict';

import { letTimePass } from '../../lib/wait.mjs';

/** The time between two calls of a worker. */
const PACE_MS = 50;

/** A workload on one cache. Each key has one writer, which writes increasing numbers. */
export class RedisLoad {
  #cache;
  #isOver = false;
  #workers = [];
  /**
   * For each key: the last acknowledged number and its time, the last number sent, and the numbers
   * whose writes failed. A failed write may still take effect, even after later ones.
   */
  history = new Map();
  /** Every error, as `{ key, error }`. */
  failures = [];
  /** The keys of reads that returned an older value than was acknowledged before they began. */
  older = [];
  misses = [];
  calls = 0;
  longestMs = 0;
  /** The options of each call. */
  options = {};

  constructor(cache, keys) {
    this.#cache = cache;
    for (const key of keys) {
      this.history.set(key, { acknowledged: -1, sent: -1, atMs: 0, failed: new Set() });
    }
  }

  /** Writes each key once, then starts the load. */
  async start() {
    for (const key of this.history.keys()) await this.#cache.set(key, ++this.history.get(key).sent);
    for (const one of this.history.values()) one.acknowledged = 0;
    for (const key of this.history.keys()) this.#workers.push(this.#write(key), this.#read(key));
  }

  async stop() {
    this.#isOver = true;
    await Promise.all(this.#workers);
  }

  /** Whether every key has been written after the timestamp `ms`. */
  hasWrittenSince(ms) {
    return [...this.history.values()].every(({ atMs }) => atMs > ms);
  }

  async #call(key, work) {
    const start = performance.now();
    this.calls++;
    try {
      return await work();
    } catch (error) {
      this.failures.push({ key, error });
      return undefined;
    } finally {
      this.longestMs = Math.max(this.longestMs, performance.now() - start);
      await letTimePass(PACE_MS);
    }
  }

  async #write(key) {
    const one = this.history.get(key);
    while (!this.#isOver) {
      const number = ++one.sent;
      const isDone = await this.#call(key, async () => {
        assert.equal(await this.#cache.set(key, number, this.options), true);
        one.acknowledged = number;
        one.atMs = performance.now();
        return true;
      });
      if (!isDone) one.failed.add(number);
    }
  }

  async #read(key) {
    const one = this.history.get(key);
    while (!this.#isOver) {
      const { acknowledged } = one;
      await this.#call(key, async () => {
        const found = await this.#cache.get(key, undefined, this.options);
        if (found === undefined) this.misses.push(key);
        else if (found < acknowledged && !one.failed.has(found)) this.older.push(key);
        // A `RangeError` tells this check apart from the engine's errors in `failures`.
        if (found > one.sent) throw new RangeError(`${key}: ${found} was never sent`);
      });
    }
  }
}
