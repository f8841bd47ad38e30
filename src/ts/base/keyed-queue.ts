import { endFlight } from './single-flight.js';

/** Runs asynchronous work for each key in the order of the calls, one after the other. */
export class KeyedQueue {
  #last: Map<string, Promise<unknown>> | undefined;

  /** Runs `work` after all earlier work for `key` has settled. Settles as `work` does. */
  run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const last = (this.#last ??= new Map<string, Promise<unknown>>());
    const before = last.get(key);
    const result = before === undefined ? work() : before.then(work);
    const settled = result.then(ignore, ignore).then(() => {
      endFlight(last, key, settled);
    });
    last.set(key, settled);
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
