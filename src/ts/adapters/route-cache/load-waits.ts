/**
 * The requests that wait for loads, in this process. Once the call of one has lasted too long, the
 * load of its key is *overdue*: nobody waits for it until it ends, or a hit shows that it has.
 * Otherwise one stuck handler would delay every request for its URL for a minute.
 */

import { LOAD_MS_MAX } from '../../wasm/numbers/timing.js';

/** The most waiters, and the most overdue keys. Calls that workerd cancels never end. */
const TRACKED_MAX = 4096;

/** A request that waits for the load of a key. */
export interface Waiter {
  readonly key: string;
  /** Ends its waiting. Its call of the cache goes on until the load ends. */
  giveUp(): void;
}

/** The waits of one middleware. */
export class LoadWaits {
  readonly #waiters = new Set<Waiter>();
  /** By key: whose wait has run out, and by when that load is over in any case. */
  readonly #overdue = new Map<string, { readonly waiter: Waiter; readonly until: number }>();

  /** Whether requests do not wait for the load of a key. */
  isOverdue(key: string): boolean {
    const overdue = this.#overdue.get(key);
    return overdue !== undefined && overdue.until > Date.now();
  }

  /** Records a waiter. One that has to make room still gives up after its own time. */
  add(waiter: Waiter): void {
    if (this.#waiters.size >= TRACKED_MAX) {
      this.#waiters.clear();
    }
    this.#waiters.add(waiter);
  }

  /** Records that a request no longer waits. */
  remove(waiter: Waiter): void {
    this.#waiters.delete(waiter);
  }

  /** Makes a waiter's load overdue, and lets all who wait for it give up. */
  runOut(waiter: Waiter): void {
    if (this.#overdue.size >= TRACKED_MAX) {
      this.#overdue.clear();
    }
    this.#overdue.set(waiter.key, { waiter, until: Date.now() + LOAD_MS_MAX });
    waiter.giveUp();
    for (const other of this.#waiters) {
      if (other.key === waiter.key) {
        other.giveUp();
      }
    }
  }

  /** Records that the load has ended which a waiter has given up on. */
  recordEnd(waiter: Waiter): void {
    if (this.#overdue.get(waiter.key)?.waiter === waiter) {
      this.#overdue.delete(waiter.key);
    }
  }

  /** Records a response that `getOrSet` would serve without waiting, be it fresh or stale. */
  recordHit(key: string): void {
    this.#overdue.delete(key);
  }
}
