import { endFlight } from './single-flight.js';

/** Runs asynchronous work for each key in the order of the calls, one after the other. */
export class KeyedQueue {
  readonly #last = new Map<string, Promise<unknown>>();

  /** Runs `work` after all earlier work for `key` has settled. Settles as `work` does. */
  run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(key);
    const result = before === undefined ? work() : before.then(work);
    const settled = result.then(ignore, ignore).then(() => {
      endFlight(this.#last, key, settled);
    });
    this.#last.set(key, settled);
    return result;
  }

  /** Resolves when all earlier work for `key` has settled, and before later work starts. */
  turn(key: string): Promise<void> {
    return this.run(key, async () => undefined);
  }
}

function ignore(): void {
  // The caller of `run` handles the error.
}
