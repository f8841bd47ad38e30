/**
 * Virtual time in fixed steps, for a whole process. A simulation has tens of thousands of timers,
 * which `../time/virtual-time.mjs` would fire one by one, each after several idle turns of the
 * event loop.
 */
import { setImmediate as turn } from 'node:timers/promises';

/** By default, timers are rounded up to a multiple of this. */
export const STEP_MS = 50;

export class SteppedClock {
  /** The milliseconds that have passed. */
  now = 0;
  /** Sets of timers, by the time at which they fire. */
  #timers = new Map();
  #stepMs;

  constructor(stepMs = STEP_MS) {
    this.#stepMs = stepMs;
  }

  /** Replaces the clocks and timers for good. Call it before a cache is imported. */
  install() {
    const clear = (timer) => void this.#timers.get(timer?.at)?.delete(timer);
    globalThis.setTimeout = this.#set.bind(this, false);
    globalThis.setInterval = this.#set.bind(this, true);
    globalThis.clearTimeout = clear;
    globalThis.clearInterval = clear;
    Date.now = () => Date.UTC(2026, 0) + this.now;
    // lru-cache takes the time 0 for "no TTL".
    performance.now = () => 1000 + this.now;
  }

  /** Lets pending microtasks run, then advances the clock by one step and fires its timers. */
  async step() {
    await turn();
    this.now += this.#stepMs;
    for (const timer of this.#timers.get(this.now) ?? []) timer.fire();
    this.#timers.delete(this.now);
  }

  #set(repeats, callback, ms = 0, ...args) {
    const delay = Math.max(1, Math.ceil(ms / this.#stepMs)) * this.#stepMs;
    const timer = {
      fire: () => {
        if (repeats) timer.refresh();
        callback(...args);
      },
      refresh: () => {
        clearTimeout(timer);
        timer.at = this.now + delay;
        if (!this.#timers.has(timer.at)) this.#timers.set(timer.at, new Set());
        this.#timers.get(timer.at).add(timer);
        return timer;
      },
      ref: () => timer,
      unref: () => timer,
    };
    return timer.refresh();
  }
}
