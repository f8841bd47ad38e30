/**
 * Start and length of each entry's TTL, by slot.
 *
 * As in lru-cache, a TTL of 0 is none, an entry is stale only when its age is greater than its TTL,
 * and a reading of the clock is used for `ttlResolution` milliseconds.
 */

import { DELAY_MAX_MS } from '../base/waiting.js';
import { setIdleTimer } from '../base/clock.js';
import type { Perf } from './types.js';

/** The TTLs of one cache. */
export class Ages {
  /** Whether an entry has ever had a TTL. */
  isTracking: boolean;
  readonly perf: Perf;
  readonly #purge: ((slot: number) => void) | undefined;
  /** For each slot the start of its TTL, then the TTL. */
  readonly #lives: number[] = [];
  #clearTimers: ((() => void) | undefined)[] = [];
  #kept = 0;
  /**
   * The function `setTimeout` when the reading was made. If fake timers are replaced, theirs never
   * fire.
   */
  #keptBy: unknown;

  /** `purge` is called for each entry soon after it became stale, if it is given. */
  constructor(isTracking: boolean, perf: Perf, purge: ((slot: number) => void) | undefined) {
    this.isTracking = isTracking;
    this.perf = perf;
    this.#purge = purge;
  }

  /** Starts the TTL of `slot`. */
  begin(slot: number, ttl: number, start = this.perf.now()): void {
    this.#lives[2 * slot] = ttl === 0 ? 0 : start;
    this.#lives[2 * slot + 1] = ttl;
    this.#arm(slot, ttl);
  }

  /** Restarts the TTL of `slot`, if it has one. */
  renew(slot: number): void {
    if (this.isTracking) {
      this.begin(slot, this.#lives[2 * slot + 1] ?? 0);
    }
  }

  /** Clears the timer of `slot`. The next `begin` replaces its TTL. */
  end(slot: number): void {
    this.#arm(slot, 0);
  }

  /** Whether the entry in `slot` is stale. */
  isStale(slot: number, resolution: number): boolean {
    if (!this.isTracking) {
      return false;
    }
    const start = this.#lives[2 * slot]!;
    const ttl = this.#lives[2 * slot + 1];
    if (!ttl) {
      return false;
    }
    // Not through `#now`, because the call would make each hit slower.
    const isKept = this.#kept !== 0 && this.#keptBy === setTimeout;
    return (isKept ? this.#kept : this.#now(resolution)) - start > ttl;
  }

  /** Returns the rest of the TTL of `slot`, `Infinity` without one. */
  left(slot: number, resolution: number): number {
    const start = this.#lives[2 * slot]!;
    const ttl = this.#lives[2 * slot + 1];
    return ttl ? ttl - (this.#now(resolution) - start) : Infinity;
  }

  /** Returns the TTL of `slot`, its start and the age, with a new reading of the clock. */
  of(slot: number): { ttl: number; start: number; age: number } {
    const [start = 0, ttl = 0] = this.#lives.slice(2 * slot, 2 * slot + 2);
    return { ttl, start, age: this.perf.now() - start };
  }

  #now(resolution: number): number {
    if (this.#kept !== 0 && this.#keptBy === setTimeout) {
      return this.#kept;
    }
    const now = this.perf.now();
    if (resolution > 0) {
      this.#kept = now;
      const forget = (): void => {
        this.#kept = 0;
      };
      this.#keptBy = setTimeout;
      setIdleTimer(forget, resolution);
    }
    return now;
  }

  #arm(slot: number, ttl: number): void {
    if (this.#purge === undefined) {
      return;
    }
    this.#clearTimers[slot]?.();
    if (ttl !== 0) {
      this.#wait(slot, ttl);
    }
  }

  /** Checks `slot` after `left` milliseconds, or after the longest delay of a timer. */
  #wait(slot: number, left: number): void {
    const look = (): void => {
      const passed = this.perf.now() - begun;
      if (this.isStale(slot, 0)) {
        this.#purge?.(slot);
      } else if (passed >= delay / 2 || passed < 0) {
        // Exactly at the end of its TTL an entry is not stale yet. If the clock stands still, as
        // with fake timers, it never becomes stale, so no further timer is set.
        this.#wait(slot, this.left(slot, 0) || 1);
      }
    };
    const begun = this.perf.now();
    const delay = Math.min(left + 1, DELAY_MAX_MS);
    this.#clearTimers[slot] = setIdleTimer(look, delay);
  }
}
