/**
 * Writes and removals that callers count on. A caller that has all of a response expects the next
 * request to get it, although it reaches the store a little later. So lookups wait for these.
 */

import { endFlight } from '../../base/single-flight.js';
import { within } from '../../base/waiting.js';
import { STORAGE_WAIT_MS } from './timeouts.js';

/** The changes of one key: their end, and until when by `performance.now()` lookups wait for it. */
interface Pending {
  readonly done: Promise<unknown>;
  readonly until: number;
}

/** The pending changes of one bucket. */
export class PendingChanges {
  readonly #byKey = new Map<string, Pending>();

  /** Makes later lookups of `key` wait for `work`, during the next {@link STORAGE_WAIT_MS}. */
  add(key: string, work: Promise<unknown>): void {
    // Without the results, which would chain those of all overlapping changes.
    const done = Promise.allSettled([this.wait(key), work]).then(() => undefined);
    const pending = { done, until: performance.now() + STORAGE_WAIT_MS };
    this.#byKey.set(key, pending);
    void done.then(() => {
      endFlight(this.#byKey, key, pending);
    });
  }

  /** Whether a lookup of `key` has to wait. */
  has(key: string): boolean {
    return this.#leftMs(key) > 0;
  }

  /** Returns a Promise for the end of the changes of `key` so far, if there are any. */
  wait(key: string): Promise<unknown> | undefined {
    const ms = this.#leftMs(key);
    return ms > 0 ? within(ms, this.#byKey.get(key)!.done) : undefined;
  }

  #leftMs(key: string): number {
    const pending = this.#byKey.get(key);
    return pending === undefined ? 0 : pending.until - performance.now();
  }
}
