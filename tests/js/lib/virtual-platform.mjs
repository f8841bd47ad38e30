/**
 * Replaces the global clock and timers with virtual time.
 *
 * Install it before the package is loaded. Bound functions look native, so the package treats them
 * as the real ones. The fast path of a hit, with its coarse clock, then runs in virtual time too,
 * which neither the `clock` option nor fake timers can achieve.
 */
export class VirtualPlatform {
  now = 1_700_000_000_000;
  #timers = new Set();
  #immediates = [];

  /** Replaces the global clock and timers for the rest of the process. */
  install() {
    Date.now = (() => this.now).bind(undefined);
    globalThis.setTimeout = this.#set.bind(this);
    globalThis.setImmediate = (callback) => this.#immediates.push(callback);
    globalThis.clearTimeout = this.#timers.delete.bind(this.#timers);
    return this;
  }

  /** How many timers are armed. */
  get armed() {
    return this.#timers.size;
  }

  /** Ends this turn of the event loop, advances the time, and fires the timers that are due. */
  advance(ms) {
    const end = this.now + ms;
    this.#endTurn();
    for (;;) {
      const timers = [...this.#timers].filter((timer) => timer.at <= end);
      if (timers.length === 0) {
        break;
      }
      const first = timers.reduce((best, timer) => (timer.at < best.at ? timer : best));
      this.#timers.delete(first);
      this.now = Math.max(this.now, first.at);
      first.callback();
      this.#endTurn();
    }
    // A callback may have taken time.
    this.now = Math.max(this.now, end);
  }

  /** Ends this turn of the event loop, and drops all timers before the next test case. */
  reset() {
    this.#endTurn();
    this.#timers.clear();
  }

  #endTurn() {
    this.#immediates.splice(0).forEach((callback) => callback());
  }

  #set(callback, delayMs = 0) {
    // As in real runtimes, a delay that is too long or not positive becomes one millisecond.
    const delay = delayMs >= 1 && delayMs < 2 ** 31 ? Math.trunc(delayMs) : 1;
    const timer = { callback, at: this.now + delay, unref: () => timer };
    this.#timers.add(timer);
    return timer;
  }
}
