/** What only some entries have: a TTL that slides, stale windows, tags, an error, a version. */

import type { Version } from '../../base/types.js';

/** The additional fields of an entry. Times and durations are in milliseconds. */
export interface Extra {
  /** The TTL that each use restarts; 0: none. */
  slide: number;
  /** When its TTL ends. The deadline in its record is later, at the end of its stale windows. */
  fresh: number;
  /** How long after `fresh` it may be served while a value is loaded; 0: not at all. */
  readonly whileRevalidate: number;
  /** How long after `fresh` it may be served when a load fails; 0: not at all. */
  readonly ifError: number;
  readonly tags: readonly string[];
  /** No loader is called before this time, because the last one failed with {@link error}. */
  until: number;
  error: unknown;
}

/** An entry as `getOrSet` sees it: a fresh value, a stale value, or only an error. */
export interface FoundEntry<V> extends Omit<Extra, 'slide' | 'tags'> {
  readonly slot: number;
  /** The stored value, not a copy; `undefined` for an error. */
  readonly value: V | undefined;
  /** When it was set. */
  readonly created: number;
}

/** The additional fields of an entry that has none, except `fresh`. */
export const PLAIN: Readonly<Omit<Extra, 'fresh'>> = {
  slide: 0,
  whileRevalidate: 0,
  ifError: 0,
  tags: [],
  until: 0,
  error: undefined,
};

/** Returns how long an entry stays in the cache after its TTL. */
export function windowOf(extra: Pick<Extra, 'whileRevalidate' | 'ifError'> | undefined): number {
  return extra === undefined ? 0 : Math.max(extra.whileRevalidate, extra.ifError);
}

/** The additional fields and versions of a cache's entries, by slot. */
export class Extras {
  /** Whether any entry has ever had fields or a version here. */
  isUsed = false;
  /** Whether an entry has ever had a stale window or an error. */
  hasStale = false;
  /** Whether an entry has ever been sliding, or {@link hasStale}. Then hits look here. */
  affectsHits = false;
  /** A sparse array. */
  all: (Extra | undefined)[] = [];
  #tagged: Map<string, Set<number>> | undefined;
  /** `undefined` until a version was read. */
  #versions: (number | undefined)[] | undefined;
  #version = 0;

  /** Returns the fields of the entry in `slot`, `undefined` if it has none. */
  of(slot: number): Extra | undefined {
    return this.isUsed ? this.all[slot] : undefined;
  }

  put(slot: number, extra: Extra): void {
    this.drop(slot);
    this.isUsed = true;
    this.all[slot] = extra;
    this.hasStale ||= extra.until !== 0 || windowOf(extra) !== 0;
    this.affectsHits ||= this.hasStale || extra.slide !== 0;
    for (const tag of extra.tags) {
      this.#tagged ??= new Map();
      this.#tagged.set(tag, (this.#tagged.get(tag) ?? new Set()).add(slot));
    }
  }

  drop(slot: number): void {
    const extra = this.of(slot);
    if (extra !== undefined) {
      this.all[slot] = undefined;
      for (const tag of extra.tags) {
        const slots = this.#tagged!.get(tag);
        if (slots?.delete(slot) === true && slots.size === 0) {
          this.#tagged!.delete(tag);
        }
      }
    }
  }

  clear(): void {
    this.all = [];
    this.#tagged?.clear();
    this.#versions &&= [];
  }

  /** Returns the slots of the entries with `tag`. */
  slotsOf(tag: string): Iterable<number> {
    return this.#tagged?.get(tag) ?? [];
  }

  /** Returns the version of the entry in `slot`. */
  versionOf(slot: number): Version {
    this.isUsed = true;
    this.#versions ??= [];
    return (this.#versions[slot] ??= ++this.#version) as unknown as Version;
  }

  /** Gives the entry in `slot` a new version, if versions are used. */
  renew(slot: number): void {
    if (this.#versions !== undefined) {
      this.#versions[slot] = ++this.#version;
    }
  }
}
