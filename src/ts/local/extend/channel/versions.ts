/**
 * Versions of changes: a hybrid logical clock, and the last version of recently changed keys. They
 * need no tie-breaker: equal versions of two tabs remove the key in both.
 */

/** Versions per millisecond. */
const PER_MS = 1024;
/**
 * Versions that are further ahead come from a wrong clock or an attacker, and do not move this one.
 */
const AHEAD_MAX = 60_000 * PER_MS;
/** Most keys that are remembered. */
const KEYS_MAX = 10_000;

/** Returns the time of a version in milliseconds since the epoch. */
export function momentOf(version: number): number {
  return version / PER_MS;
}

/**
 * The clock of one cache, and the versions of its keys.
 *
 * A new version is higher than all that this cache has created or received, and not behind the wall
 * clock [1]. Keys that are not remembered have version 0. Then an old change that arrives late may
 * remove a newer value, which costs a miss, but never returns an old value.
 *
 * [1] Kulkarni et al., "Logical Physical Clocks and Consistent Snapshots in Globally Distributed
 * Databases", OPODIS 2014
 */
export class Versions {
  readonly #now: () => number;
  readonly #byKey = new Map<string, number>();
  #last = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Returns the version for a change in this cache. */
  next(): number {
    this.#last = Math.max(this.#last + 1, this.#wall());
    return this.#last;
  }

  /** Updates the clock with a received version. Returns whether the version is plausible. */
  hear(version: number): boolean {
    if (version > Math.max(this.#last, this.#wall()) + AHEAD_MAX) {
      return false;
    }
    this.#last = Math.max(this.#last, version);
    return true;
  }

  /** Returns the version of the last change of `key`, 0 if it is unknown. */
  of(key: string): number {
    return this.#byKey.get(key) ?? 0;
  }

  /** Remembers the last change of `key`. */
  remember(key: string, version: number): void {
    this.#byKey.delete(key);
    this.#byKey.set(key, version);
    if (this.#byKey.size > KEYS_MAX) {
      for (const oldest of this.#byKey.keys()) {
        this.#byKey.delete(oldest);
        return;
      }
    }
  }

  #wall(): number {
    return Math.min(Math.max(0, Math.floor(this.#now())) * PER_MS, 2 ** 52);
  }
}
