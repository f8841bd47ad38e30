/**
 * Simulated time, which advances only with `tick`. It replaces the worker's clock and timers, so it
 * also governs the caches' TTLs and timeouts. That lets the panel open with full charts and freeze
 * while paused, and a busy machine cannot make a request count as slow.
 */

import { breathe } from '../shell/breathe';

/** The resolution of the simulated clock. */
export const TICK_MS = 25;

/** The simulated clock. Its constructor replaces this worker's `Date.now` and timers. */
export class SimulatedTime {
  #now = Date.now();
  #lastId = 0;
  /** The callbacks of the timers that are set, by their ids. */
  readonly #callbacks = new Map<number, () => void>();
  /** The ids of the timers, by the time at which they are due. */
  readonly #due = new Map<number, number[]>();

  constructor() {
    Date.now = () => this.#now;
    Object.assign(globalThis, {
      setTimeout: (callback: () => void, ms = 0) => this.#setTimer(callback, ms),
      clearTimeout: (id: number) => this.#callbacks.delete(id),
    });
  }

  /** Lets one tick pass. Resolves when its timers, and all that follows from them, have run. */
  async tick(): Promise<void> {
    this.#now += TICK_MS;
    const ids = this.#due.get(this.#now) ?? [];
    this.#due.delete(this.#now);
    for (const id of ids) {
      const callback = this.#callbacks.get(id);
      this.#callbacks.delete(id);
      callback?.();
    }
    await breathe();
  }

  #setTimer(callback: () => void, ms: number): number {
    const id = ++this.#lastId;
    const at = this.#now + TICK_MS * Math.max(1, Math.ceil(ms / TICK_MS));
    const ids = this.#due.get(at) ?? [];
    ids.push(id);
    this.#due.set(at, ids);
    this.#callbacks.set(id, callback);
    return id;
  }
}
