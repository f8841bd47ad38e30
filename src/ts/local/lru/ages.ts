/**
 * Start and length of each entry's TTL, by slot.
 *
 * As in lru-cache, a TTL of 0 is none, an entry is stale only when its age is greater than its TTL,
 * and a reading of the clock is used for `ttlResolution` milliseconds.
 */

import { DELAY_MAX_MS } from '../../base/waiting.js';
import { setIdleTimer } from '../../base/clock.js';
import type { LRUStatus, Perf } from './types.js';

/** The TTLs of one cache. It exists from the first TTL on. */
export class Ages {
  readonly #cache: { readonly ttlResolution: number };
  readonly #perf: Perf;
  /** Called for each entry soon after it became stale, if it is given. */
  readonly purge: ((slot: number) => void) | undefined;
  /** For each slot the start of its TTL, then the TTL. `NaN` makes it an array of doubles. */
  readonly #lives = [NaN, 0];
  readonly #clearTimers: ((() => void) | undefined)[] = [];
  #kept = 0;
  /**
   * The function `setTimeout` when the reading was made. If fake timers are replaced, theirs never
   * fire.
   */
  #keptBy: unknown;

  constructor(cache: { ttlResolution: number }, perf: Perf, purge?: (slot: number) => void) {
    this.#cache = cache;
    this.#perf = perf;
    this.purge = purge;
  }

  /** Starts the TTL of `slot`. */
  begin(slot: number, ttl: number, start?: number): void {
    const lives = this.#lives;
    while (lives.length <= 2 * slot) {
      lives.push(0, 0);
    }
    lives[2 * slot] = ttl === 0 ? 0 : (start ?? this.#perf.now());
    lives[2 * slot + 1] = ttl;
    this.arm(slot, ttl);
  }

  /** Restarts the TTL of `slot`, if it has one. */
  renew(slot: number): void {
    this.begin(slot, this.ttlOf(slot));
  }

  /** Returns the TTL of `slot`, 0 without one. */
  ttlOf(slot: number): number {
    return this.#lives[2 * slot + 1] ?? 0;
  }

  /** Returns when the TTL of `slot` started, 0 without one. */
  startOf(slot: number): number {
    return this.#lives[2 * slot] || 0;
  }

  /** Whether the entry in `slot` is stale. */
  isStale(slot: number): boolean {
    const ttl = this.ttlOf(slot);
    return ttl !== 0 && this.#now() - this.#lives[2 * slot]! > ttl;
  }

  /** Returns the rest of the TTL of `slot`, `Infinity` without one. */
  left(slot: number): number {
    const ttl = this.ttlOf(slot);
    return ttl ? ttl - (this.#now() - this.startOf(slot)) : Infinity;
  }

  /** Writes the TTL of `slot` into a status, if it has one. */
  report(slot: number, status: LRUStatus<unknown, unknown>): void {
    const [ttl, start] = [this.ttlOf(slot), this.startOf(slot)];
    if (ttl) {
      const now = this.#now();
      Object.assign(status, { ttl, start, now, remainingTTL: ttl - (now - start) });
    }
  }

  /** Replaces the timer of `slot` by one for `ttl`, or by none if that is 0. */
  arm(slot: number, ttl: number): void {
    if (this.purge !== undefined) {
      this.#clearTimers[slot]?.();
      this.#clearTimers[slot] = ttl === 0 ? undefined : this.#wait(slot, ttl);
    }
  }

  #now(): number {
    return this.#kept !== 0 && this.#keptBy === setTimeout ? this.#kept : this.#read();
  }

  #read(): number {
    const now = this.#perf.now();
    if (this.#cache.ttlResolution > 0) {
      this.#kept = now;
      this.#keptBy = setTimeout;
      setIdleTimer(() => (this.#kept = 0), this.#cache.ttlResolution);
    }
    return now;
  }

  /** Checks `slot` after `left` milliseconds, or after the longest delay of a timer. */
  #wait(slot: number, left: number): () => void {
    const look = (): void => {
      const passed = this.#perf.now() - begun;
      if (this.isStale(slot)) {
        this.purge?.(slot);
      } else if (passed >= delay / 2 || passed < 0) {
        // Exactly at the end of its TTL an entry is not stale yet. If the clock stands still, as
        // with fake timers, it never becomes stale, so no further timer is set.
        this.arm(slot, this.left(slot) || 1);
      }
    };
    const begun = this.#perf.now();
    const delay = Math.min(left + 1, DELAY_MAX_MS);
    return setIdleTimer(look, delay);
  }
}
