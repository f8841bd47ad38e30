/**
 * The requests that wait for loads, in this process. A load is *slow* once a wait for it has run
 * out. Its handler may be stuck, and would then delay every request for its URL for a minute. Or
 * the database has stalled, and a handler for each request would keep it overloaded.
 *
 * Only a stuck handler is *overtaken*: the handler of a request whose wait has run out succeeds,
 * and {@link GRACE_MS} later the load is still running. From then on the load is *overdue*: nobody
 * waits for it until it ends, or a hit shows that it has.
 */

import { setTimer } from '../../base/clock.js';
import { warnOfWaits } from '../../http/rules/wait-warning.js';
import { LOAD_MS_MAX } from '../../wasm/numbers/timing.js';

/** After a stall all handlers end together, and the load needs a moment to be stored. */
export const GRACE_MS = 1_000;

/** The most waiters, and the most slow loads. Calls that workerd cancels never end. */
const TRACKED_MAX = 4096;

/** A request that waits for the load of a key. */
export interface Waiter {
  readonly key: string;
  /** Ends its waiting with this step. Its call of the cache goes on until the load ends. */
  giveUp(step: 'late' | 'stale'): void;
}

/** A load as a request sees it whose wait has run out. */
export interface AwaitedLoad {
  /** Resolves when the load has ended. */
  readonly done: Promise<void> | undefined;
  /** Records that the request's own handler has succeeded. Resolves when no timer is left. */
  overtake(): Promise<void>;
}

/** The times are by `Date.now`. */
interface SlowLoad {
  /** The waiter whose call shows when the load ends. */
  waiter: Waiter;
  /** By when the load is over in any case. */
  until: number;
  /** A time and not only a timer, since workerd may cancel that together with its request. */
  overdueAt: number;
  /** Whether a request has got a stale response in its place, within `stale-if-error`. */
  hasFallback: boolean;
  waitsRunOut: number;
}

/** The waits of one middleware. */
export class LoadWaits {
  readonly #waiters = new Set<Waiter>();
  readonly #slow = new Map<string, SlowLoad>();

  /** Whether requests do not wait for the load of a key. */
  isOverdue(key: string): boolean {
    const load = this.#find(key);
    return load !== undefined && load.overdueAt <= Date.now();
  }

  /** Whether requests look for a stale response before they wait for the load of a key. */
  hasFallback(key: string): boolean {
    return this.#find(key)?.hasFallback === true;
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

  /** Records that a waiter's time is up. May warn. */
  recordRunOut(waiter: Waiter): void {
    const known = this.#find(waiter.key);
    // This request may have waited for a newer load than the one that was overtaken.
    const isOvertaken = known !== undefined && known.overdueAt !== Infinity;
    const load = isOvertaken ? known : this.#track(waiter);
    load.waitsRunOut++;
    warnOfWaits(load.waitsRunOut, 'docs/http/routes.md');
  }

  /** Makes a waiter's load overdue, unless it ends in time. Resolves when that is decided. */
  async recordOvertaking(waiter: Waiter): Promise<void> {
    const load = this.#track(waiter);
    load.overdueAt = Math.min(load.overdueAt, Date.now() + GRACE_MS);
    await new Promise<void>((resolve) => setTimer(resolve, GRACE_MS));
    if (this.#find(waiter.key) === load) {
      // A timer can be early by that clock.
      load.overdueAt = 0;
      this.#release(waiter.key, 'late');
    }
  }

  /** Lets all requests have the stale response that one has got, which costs the origin nothing. */
  recordFallback(key: string): void {
    const load = this.#find(key);
    if (load?.hasFallback === false) {
      load.hasFallback = true;
      this.#release(key, 'stale');
    }
  }

  /** Records that the load has ended which a waiter has given up on. */
  recordEnd(waiter: Waiter): void {
    if (this.#slow.get(waiter.key)?.waiter === waiter) {
      this.#slow.delete(waiter.key);
    }
  }

  /** Records a response that `getOrSet` would serve without waiting, be it fresh or stale. */
  recordHit(key: string): void {
    this.#slow.delete(key);
  }

  #find(key: string): SlowLoad | undefined {
    const load = this.#slow.get(key);
    return load !== undefined && load.until > Date.now() ? load : undefined;
  }

  /** Returns the record of a waiter's load, which is still running. */
  #track(waiter: Waiter): SlowLoad {
    const until = Date.now() + LOAD_MS_MAX;
    const known = this.#find(waiter.key);
    if (known !== undefined) {
      return Object.assign(known, { waiter, until });
    }
    if (this.#slow.size >= TRACKED_MAX) {
      this.#slow.clear();
    }
    const load = { waiter, until, overdueAt: Infinity, hasFallback: false, waitsRunOut: 0 };
    this.#slow.set(waiter.key, load);
    return load;
  }

  #release(key: string, step: 'late' | 'stale'): void {
    for (const waiter of this.#waiters) {
      if (waiter.key === key) {
        waiter.giveUp(step);
      }
    }
  }
}
