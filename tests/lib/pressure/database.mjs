/** A database behind a pool of connections. It cannot cancel a query, not even a queued one. */
import { STEP_MS } from './clock.mjs';

const POOL_SIZE = 10;

export class Database {
  /** How often `query` was called. */
  calls = 0;
  /** While this is set, running queries make no progress, as behind a lock. */
  isStalled = false;
  /** The longest wait for a connection, as in the pool of `pg`. */
  connectionTimeoutMillis = Infinity;
  #queued = [];
  #running = [];
  #drawCostMs;

  constructor(drawCostMs) {
    this.#drawCostMs = drawCostMs;
  }

  /** Resolves with the time at which the query has ended, so that a value shows its age. */
  query = () => {
    this.calls++;
    return new Promise((resolve, reject) => {
      this.#queued.push({ sentAt: Date.now(), leftMs: this.#drawCostMs(), resolve, reject });
    });
  };

  /** Does the work of one step of the clock. */
  step() {
    while (Date.now() - this.#queued[0]?.sentAt > this.connectionTimeoutMillis) {
      this.#queued.shift().reject(new Error('no free connection'));
    }
    this.#running.push(...this.#queued.splice(0, POOL_SIZE - this.#running.length));
    if (this.isStalled) return;
    for (const query of this.#running) {
      query.leftMs -= STEP_MS;
      if (query.leftMs <= 0) query.resolve(Date.now());
    }
    this.#running = this.#running.filter((query) => query.leftMs > 0);
  }
}
