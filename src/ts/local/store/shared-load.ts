/**
 * A load in progress and its callers.
 *
 * When all callers have left, its value is not stored. It is not stored either if meanwhile the key
 * was written, deleted or expired, or one of its tags was invalidated.
 */

import { after, Flight, lateLoad } from '../../base/single-flight.js';
import type { KeyWatch } from './key-watches.js';

/** When a caller gives up. The timeout is in milliseconds. */
export interface Patience {
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
}

/** The result of {@link SharedLoad.wait} when the soft timeout has passed. */
export class TooSlow {
  /** Settles as the waiting would have; the load continues until the timeout. */
  readonly rest: Promise<unknown>;

  constructor(rest: Promise<unknown>) {
    this.rest = rest;
  }
}

/** One load. */
export class SharedLoad<V> extends Flight<V> {
  /** Whether all callers have left, or a later load has replaced this one. */
  isOver = false;
  /** Called when a further caller joins. */
  onJoin: (() => void) | undefined;
  /** How long other callers may join, in milliseconds. */
  readonly timeout: number;
  readonly #begun = Date.now();
  readonly #watch: Readonly<KeyWatch>;
  readonly #writes: number;
  readonly #deletes: number;
  readonly #invalidations: number;
  readonly #tags: readonly string[];

  constructor(watch: Readonly<KeyWatch>, tags: readonly string[], timeout: number) {
    super();
    this.timeout = timeout;
    this.#tags = tags;
    this.#watch = watch;
    this.#writes = watch.writes;
    this.#deletes = watch.deletes;
    this.#invalidations = watch.tags.count;
  }

  /**
   * Whether the value may be stored: neither the key was changed since the load began, nor were its
   * tags or `tags` invalidated.
   */
  isCurrent(tags: readonly string[]): boolean {
    const { last, others } = this.#watch.tags;
    return (
      !this.isOver &&
      this.isUntouched() &&
      ![...this.#tags, ...tags].some((tag) => (last.get(tag) ?? others) > this.#invalidations)
    );
  }

  /**
   * Whether it has run longer than its timeout. That happens if the platform has cancelled the
   * request that started it: then its timers never fire.
   */
  isLate(): boolean {
    return Date.now() - this.#begun >= this.timeout;
  }

  /** Whether a call with these tags may join. */
  canJoin(tags: readonly string[]): boolean {
    return this.isCurrent(tags) && !this.isLate();
  }

  /** Whether the key was not changed since the load began. */
  isUntouched(): boolean {
    return this.#watch.writes === this.#writes && this.#watch.deletes === this.#deletes;
  }

  /**
   * Waits for the value until `patience` ends. After `softTimeout` it returns {@link TooSlow}, and
   * from then on only the timeout ends the waiting.
   */
  wait(key: string, { timeout, signal }: Patience, softTimeout: number): Promise<V | TooSlow> {
    const late = (): Error => lateLoad(key, timeout);
    const tooSlow = (): TooSlow =>
      new TooSlow(this.join(undefined, after(timeout - softTimeout, late)));
    return softTimeout < timeout
      ? this.join<TooSlow>(signal, after(softTimeout, tooSlow, true))
      : this.join(signal, after(timeout, late));
  }
}
