/**
 * An index that evicts the response with the lowest rank. On web traffic its byte hit ratio is
 * close to that of the best policy of `TTLCache` (benches/js/http/bytes.mjs), with far less code.
 *
 * A service worker starts anew for each visit. The eviction hints restore the use counts and the
 * order, but not the ages, so `frecency` alone would keep the popular files of old deployments and
 * let the new ones evict each other. Two rules replace the ages. They concern *dormant* entries,
 * which were restored and have not been used since:
 *
 * 1. They are evicted first, so a visit keeps all that it has used, if that fits.
 * 2. The next hints have half of their uses, so four visits without a use erase any popularity.
 *
 * The policies of `TTLCache` would add 12 kB to a worker. The hints never answer a lookup, which
 * waits for IndexedDB: only its records tell whether another tab has stored a newer response.
 */

/** The limits of an index. */
export interface IndexLimits {
  readonly maxBytes: number;
  readonly maxEntries: number;
}

/** The ids and weights of the responses of a cache, with an eviction policy. */
export interface ByteIndex {
  /** Total weight in bytes. */
  readonly bytes: number;
  /**
   * Adds `id` with a weight, or changes its weight. `stored` is false if the policy refuses it or
   * it is heavier than the limit; then `id` is not in the index. `victims` were removed, and their
   * bodies may be deleted; `id` is never among them.
   */
  put(id: string, weight: number): { stored: boolean; victims: readonly string[] };
  /** Records `count` uses of `id`, by default one. Returns false if it is not in the index. */
  touch(id: string, count?: number): boolean;
  /** Returns the ids with the uses that the next start restores, the last used at the end. */
  uses?(): { readonly id: string; readonly uses: number }[];
  /** Notes that all uses so far were restored from before this start. */
  markRestored?(): void;
  /** Removes `id`, if it is in the index. */
  delete(id: string): void;
  /** Changes the limit in bytes. Returns the ids of evicted responses. */
  resize(maxBytes: number): readonly string[];
}

/** A response in the index. Times are counted in uses of the cache. */
interface Entry {
  readonly id: string;
  readonly weight: number;
  readonly addedAt: number;
  uses: number;
  usedAt: number;
  /** Its position in `#held`. */
  place: number;
}

/** Returns the rank of an entry at the time `now`. */
type Rank = (entry: Entry, now: number) => number;

const SCAN_MAX = 512;
const SAMPLE = 64;
/** More uses do not count, so that a formerly popular response can be evicted. */
const USES_MAX = 15;

/**
 * The ranks by policy. The default is `frecency`: the square of the number of uses, divided by the
 * time since the last use.
 */
export const RANKS = {
  frecency: ({ uses, usedAt }, now) => uses ** 2 / (now - usedAt),
  lru: ({ usedAt }) => usedAt,
  lfu: ({ uses, usedAt }, now) => uses - (now - usedAt) / now,
  fifo: ({ addedAt }) => addedAt,
} as const satisfies Record<string, Rank>;

/**
 * Evicts the entries with the lowest ranks. The uses of evicted ones are remembered for a while.
 *
 * Up to {@link SCAN_MAX} entries are all compared, else {@link SAMPLE} random ones. So an eviction
 * is O(1), and the victim is among the lowest twentieth in 19 of 20 cases.
 */
export class RankedIndex implements ByteIndex {
  readonly #rank: Rank;
  readonly #maxEntries: number;
  readonly #byId = new Map<string, Entry>();
  readonly #held: Entry[] = [];
  /** Number of uses of evicted entries, the oldest first. */
  readonly #ghosts = new Map<string, number>();
  #maxBytes: number;
  #now = 1;
  /** Entries whose last use is before this time are dormant. */
  #restoredAt = 0;
  bytes = 0;

  constructor({ maxBytes, maxEntries }: IndexLimits, rank: Rank) {
    this.#maxBytes = maxBytes;
    this.#maxEntries = maxEntries;
    this.#rank = rank;
  }

  put(id: string, weight: number): { stored: boolean; victims: readonly string[] } {
    const before = this.#byId.get(id);
    this.delete(id);
    const now = this.#now++;
    const uses = Math.min(USES_MAX, (before?.uses ?? this.#ghosts.get(id) ?? 0) + 1);
    const entry = { id, weight, uses, usedAt: now, addedAt: before?.addedAt ?? now, place: 0 };
    const isTooHeavy = weight > this.#maxBytes;
    const victims = isTooHeavy ? [] : this.#makeRoom(weight, 1);
    // A large response must have more uses than all its victims together, except dormant ones.
    const isLarge = this.#rank === RANKS.frecency && weight > this.#maxBytes / 8;
    if (isTooHeavy || (isLarge && this.#usesOf(victims) > uses)) {
      for (const victim of victims) {
        this.#add(victim);
      }
      this.#remember([entry]);
      return { stored: false, victims: [] };
    }
    this.#add(entry);
    return { stored: true, victims: this.#remember(victims) };
  }

  uses(): { id: string; uses: number }[] {
    const inOrder = [...this.#held].sort((a, b) => a.usedAt - b.usedAt);
    return inOrder.map((entry) => {
      const uses = this.#isDormant(entry) ? Math.ceil(entry.uses / 2) : entry.uses;
      return { id: entry.id, uses };
    });
  }

  markRestored(): void {
    // The other policies do not depend on ages.
    if (this.#rank === RANKS.frecency) {
      this.#restoredAt = this.#now;
    }
  }

  touch(id: string, count = 1): boolean {
    const entry = this.#byId.get(id);
    if (entry === undefined) {
      return false;
    }
    entry.uses = Math.min(USES_MAX, entry.uses + count);
    entry.usedAt = this.#now++;
    return true;
  }

  delete(id: string): void {
    const entry = this.#byId.get(id);
    if (entry !== undefined) {
      // The last entry takes its place.
      const last = this.#held.pop()!;
      if (last !== entry) {
        this.#held[entry.place] = last;
        last.place = entry.place;
      }
      this.#byId.delete(id);
      this.bytes -= entry.weight;
    }
  }

  resize(maxBytes: number): readonly string[] {
    this.#maxBytes = maxBytes;
    return this.#remember(this.#makeRoom(0, 0));
  }

  /** Removes the entries with the lowest ranks until `bytes` and `entries` more fit. */
  #makeRoom(bytes: number, entries: number): Entry[] {
    const victims: Entry[] = [];
    while (this.bytes + bytes > this.#maxBytes || this.#held.length + entries > this.#maxEntries) {
      const victim = this.#chooseVictim();
      this.delete(victim.id);
      victims.push(victim);
    }
    return victims;
  }

  #chooseVictim(): Entry {
    const held = this.#held;
    const isScan = held.length <= SCAN_MAX;
    let victim = held[0]!;
    let lowest = Infinity;
    for (let at = 0; at < (isScan ? held.length : SAMPLE); at++) {
      const entry = held[isScan ? at : Math.floor(Math.random() * held.length)]!;
      const plain = this.#rank(entry, this.#now);
      // The ranks of `frecency` are positive, so this puts dormant entries first, in their order.
      const rank = this.#isDormant(entry) ? -1 / plain : plain;
      if (rank < lowest) {
        lowest = rank;
        victim = entry;
      }
    }
    return victim;
  }

  #isDormant({ usedAt }: Entry): boolean {
    return usedAt < this.#restoredAt;
  }

  /** Returns the total uses of the entries that are not dormant. */
  #usesOf(entries: readonly Entry[]): number {
    return entries.reduce((sum, entry) => sum + (this.#isDormant(entry) ? 0 : entry.uses), 0);
  }

  #add(entry: Entry): void {
    entry.place = this.#held.push(entry) - 1;
    this.#byId.set(entry.id, entry);
    this.#ghosts.delete(entry.id);
    this.bytes += entry.weight;
  }

  /** Remembers the uses of evicted entries, and returns their ids. */
  #remember(evicted: readonly Entry[]): readonly string[] {
    return evicted.map(({ id, uses }) => {
      this.#ghosts.set(id, uses);
      if (this.#ghosts.size > 2 * this.#held.length + SAMPLE) {
        this.#ghosts.delete(this.#ghosts.keys().next().value!);
      }
      return id;
    });
  }
}
