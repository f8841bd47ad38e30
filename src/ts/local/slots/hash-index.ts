/**
 * The index from keys to slots: a hash table that hashes six characters of a key if that is enough.
 */

import { wrongKey } from '../../base/errors.js';
import { hashOf } from '../../base/hash.js';
import type { KeyIndex } from '../../base/storage.js';
import { ADAPTIVE, KNOWS_HASHES } from './board.js';
import { MapIndex } from './map-index.js';
import { refreshViews, words } from '../../wasm/memory.js';

/** How many characters of a key are hashed. Shorter keys are hashed completely. */
const SAMPLE = 6;
/** If a search passes more keys with the same hash than this, other characters are hashed. */
const ALIKE_MAX = 4;
/**
 * The same if more than one new key in so many meets one with the same hash, for a while. Under
 * `adaptive` fewer may, since it recognises keys by this hash.
 */
const KEYS_A_DOUBT = 4;
const KEYS_A_DOUBT_ADAPTIVE = 64;
const DOUBT_MAX = 512;
/** With more short samples than this, all characters are hashed. */
const SAMPLES_MAX = 9;
/** The same if a key that is found comes after more keys with the same hash than this. */
const CROWD = 16;
/** Keys longer than this go into a `Map` instead, since the engine keeps their hashes. */
const LONG = 32;
/** V8 gives strings of about this length or more a hash of their length alone. */
const TOO_LONG = 16_000;
/** Longer than any key. */
const NO_KEY = 2 ** 30 - 1;
/** Larger tables hash all characters: six digits distinguish at most a million keys. */
const SAMPLED_PLACES_MAX = 1 << 18;
/**
 * Tables that have grown beyond this size do, too: above it, hashing all keys again takes over 10
 * ms.
 */
const GROWN_PLACES_MAX = 1 << 16;
/**
 * Longest search from a key's own place; a longer one means that an attacker chose the keys. At
 * five eighths full, with four million entries, about 160 places are expected by chance (ln n / (a
 * - 1 - ln a)).
 */
const PROBES_MAX = 1024;
/** The same while samples are hashed; a longer search means that they are too similar. */
const SAMPLED_PROBES_MAX = 256;
/** The places of a new table: 64 bytes, which V8 keeps on its heap, at a tenth of the cost. */
const FIRST_PLACES = 8;
/** Most entries of a limit up to which a table grows eightfold. Beyond its limit it doubles. */
const PLANNED_MAX = 1 << 20;
/** Up to so many entries get a table of twice the size, which makes misses faster. */
const FEW = 1 << 12;

/** A cache whose records contain the hashes of the index, or whole ones for its policy. */
interface Keeper {
  readonly policy: number;
  /** Position of the records in memory, in units of 8 bytes. */
  readonly records: number;
}

/**
 * An open-addressing table of `[hash, slot + 1]` with linear probing and backward-shift deletion
 * [1]: eight bytes a place, at most five eighths full, no tombstones.
 *
 * Hashing all of a key takes longer than the rest of a hit, and JavaScript has no access to the
 * hashes of its engine. So all but large tables hash six characters: the last ones, or, if many
 * keys have the same, those that end where two of these keys differ. If that is not enough, they
 * hash the length and three characters at each of up to nine such places. Keys with equal hashes
 * are compared. Each cache has its own seed. If a search nevertheless passes more than
 * {@link PROBES_MAX} places, the index becomes a `Map`.
 *
 * `& mask` and `| 0` after `>>>` or a read of `words` keep V8 from computing with doubles.
 *
 * [1] D. E. Knuth, "The Art of Computer Programming", vol. 3, 6.4, algorithm R.
 */
export class HashIndex implements KeyIndex {
  table = new Int32Array(2 * FIRST_PLACES);
  mask = FIRST_PLACES - 1;
  /** By how many bits a hash is shifted to get the key's own place. */
  shift = Math.clz32(this.mask);
  size = 0;
  /** At which size the table grows: at five eighths; at a quarter on the way to its limit. */
  room = 5;
  map: MapIndex | undefined;
  /**
   * Shortest key of which only six characters are hashed; `Infinity` if all keys are hashed
   * completely, {@link NO_KEY} if there are several samples.
   */
  least = SAMPLE;
  /** Distance of the last hashed character from the end of a key, while there is one sample. */
  back = 1;
  /** The same for each sample; empty until the first change. */
  readonly backs: number[] = [];
  /** Grows by `doubtStep` with a new key whose hash was `doubted`, and falls with each other. */
  doubted = 0;
  doubt = 0;
  readonly doubtStep: number;
  /** The last key that was not found, which is often inserted next, and its hash. */
  missed: string | undefined;
  seen = 0;
  readonly seed: number;
  readonly pairs: readonly unknown[];
  /** The places for the cache's limit. */
  readonly #planned: number;
  readonly #keeper: Keeper | undefined;
  /** Whether the hash that {@link delete} receives is the one in the table. */
  readonly #isTold: boolean;

  constructor(maxSize: number, pairs: readonly unknown[], seed: number, keeper?: Keeper) {
    this.#planned = placesFor(maxSize === Infinity ? 16 : Math.min(maxSize, PLANNED_MAX));
    this.pairs = pairs;
    this.seed = seed;
    const isAdaptive = keeper?.policy === ADAPTIVE;
    this.doubtStep = isAdaptive ? KEYS_A_DOUBT_ADAPTIVE : KEYS_A_DOUBT;
    this.#keeper = keeper && (isAdaptive || !KNOWS_HASHES[keeper.policy]) ? keeper : undefined;
    if (this.#planned > SAMPLED_PLACES_MAX) {
      this.least = Infinity;
    }
    // Without a keeper the records have hashes of all characters, which large tables use too.
    this.#isTold = this.#keeper !== undefined || this.least === Infinity;
  }

  find(key: string): number | undefined {
    if (typeof key !== 'string') {
      throw wrongKey(key);
    }
    const { table, map } = this;
    if (map !== undefined) {
      return map.find(key);
    }
    const hash = this.#hash(key);
    const at = 2 * (hash >>> this.shift);
    // Most keys are in their own place.
    const found = table[at + 1]!;
    if (found !== 0 && table[at] === hash && this.pairs[2 * found - 2] === key) {
      return found - 1;
    }
    return this.#walk(key, hash);
  }

  #walk(key: string, hash: number): number | undefined {
    const { table, mask, pairs } = this;
    let alike = 0;
    let other = key;
    for (let place = (hash >>> this.shift) & mask; ; place = (place + 1) & mask) {
      const slot = table[2 * place + 1]! - 1;
      if (slot < 0) {
        if (alike !== 0) {
          this.doubted = hash;
          if ((alike > ALIKE_MAX || this.doubt > DOUBT_MAX) && this.least !== Infinity) {
            this.#lookElsewhere(key, other, alike > ALIKE_MAX);
            return undefined;
          }
        }
        this.missed = key;
        this.seen = hash;
        return undefined;
      }
      if (table[2 * place] === hash) {
        other = pairs[2 * slot] as string;
        if (other === key) {
          if (alike > CROWD && this.least !== Infinity) {
            this.#hashWhole(mask + 1);
          }
          return slot;
        }
        alike++;
      }
    }
  }

  /** Returns the hash of `key`, 0 for a `Map`. That of the last key that was missed is known. */
  hash(key: string): number {
    return this.map !== undefined ? 0 : key === this.missed ? this.seen : this.#hash(key);
  }

  /** Returns the hash of the index if the records keep that, else one of all of `key`. */
  policyHash(key: string): number {
    const isEnough = (this.#isTold || this.least === Infinity) && this.map === undefined;
    return isEnough ? this.hash(key) : hashOf(key, this.seed);
  }

  #hash(key: string): number {
    return key.length < this.least ? this.#hashMore(key) : sampleOf(key, this.back, this.seed);
  }

  #hashMore(key: string): number {
    const { backs } = this;
    if (this.least !== NO_KEY || key.length < 3 * backs.length) {
      return hashOf(key, this.seed);
    }
    let hash = Math.imul(this.seed ^ key.length, 0x9e3779b1);
    for (const back of backs) {
      const last = Math.max(key.length - back, 2);
      const seeded =
        hash ^
        key.charCodeAt(last) ^
        (key.charCodeAt(last - 1) << 10) ^
        (key.charCodeAt(last - 2) << 20);
      hash = Math.imul(seeded ^ (seeded >>> 13), 0x9e3779b1);
    }
    return hash;
  }

  put(key: string, slot: number, hash = this.hash(key)): void {
    if (this.map !== undefined) {
      this.map.put(key, slot);
      if (key.length >= TOO_LONG && this.least === SAMPLE) {
        this.map = undefined;
        this.#hashWhole(placesFor(this.pairs.length / 2));
      }
      return;
    }
    if (hash === this.doubted) {
      this.doubt += this.doubtStep;
    } else if (this.doubt !== 0) {
      this.doubt--;
    }
    if (this.size >= this.room) {
      const full = this.mask + 1;
      const places = Math.max(2 * full, Math.min(8 * full, this.#planned));
      if (this.least !== Infinity && places > Math.max(GROWN_PLACES_MAX, this.#planned)) {
        this.#hashWhole(places);
        return;
      }
      this.#grow(places);
    }
    const walked = this.#place(hash, slot);
    if (this.least !== Infinity) {
      if (walked > SAMPLED_PROBES_MAX) {
        this.#hashWhole(this.mask + 1);
      }
    } else if (walked > PROBES_MAX) {
      this.#becomeMap();
    }
  }

  delete(key: string, slot: number, told?: number): void {
    if (this.map !== undefined) {
      this.map.delete(key);
      return;
    }
    const { table, mask, shift } = this;
    const own = told === undefined || !this.#isTold ? this.#hash(key) : told;
    let hole = (own >>> shift) & mask;
    while (table[2 * hole + 1] !== slot + 1) {
      hole = (hole + 1) & mask;
    }
    this.size--;
    for (let place = (hole + 1) & mask; table[2 * place + 1] !== 0; place = (place + 1) & mask) {
      const hash = table[2 * place]!;
      if (((place - (hash >>> shift)) & mask) >= ((place - hole) & mask)) {
        table[2 * hole] = hash;
        table[2 * hole + 1] = table[2 * place + 1]!;
        hole = place;
      }
    }
    table[2 * hole + 1] = 0;
  }

  clear(): void {
    if (this.map !== undefined) {
      this.map.clear();
    } else if (this.size !== 0 || this.mask !== FIRST_PLACES - 1) {
      this.#empty(FIRST_PLACES);
    }
    this.missed = undefined;
  }

  /** Writes an entry into the next free place. Returns the distance from its own place. */
  #place(hash: number, slot: number): number {
    const { table, mask } = this;
    let place = (hash >>> this.shift) & mask;
    let walked = 0;
    while (table[2 * place + 1] !== 0) {
      place = (place + 1) & mask;
      walked++;
    }
    table[2 * place] = hash;
    table[2 * place + 1] = slot + 1;
    this.size++;
    return walked;
  }

  /** Replaces the table by an empty one with `places` places. */
  #empty(places: number): void {
    this.table = new Int32Array(2 * places);
    this.mask = places - 1;
    this.shift = Math.clz32(this.mask);
    this.room = (places > FIRST_PLACES && places < this.#planned ? 2 : 5) * (places >> 3);
    this.size = 0;
  }

  #grow(places: number): void {
    const { table } = this;
    this.#empty(places);
    for (let at = 0; at < table.length; at += 2) {
      if (table[at + 1] !== 0) {
        this.#place(table[at]!, table[at + 1]! - 1);
      }
    }
  }

  /**
   * Fills the table again after the hash function has changed. If there are still many collisions,
   * all characters are hashed, and if there are many even then, the index becomes a `Map`.
   */
  #rehash(places: number): void {
    const { pairs } = this;
    this.missed = undefined;
    this.#empty(places);
    let walked = 0;
    for (let slot = 0; 2 * slot < pairs.length; slot++) {
      const key = pairs[2 * slot];
      if (typeof key === 'string') {
        const hash = this.#hash(key);
        const far = this.#place(hash, slot);
        walked += far;
        if (this.least !== Infinity && walked > SAMPLED_PROBES_MAX + 8 * this.size) {
          this.#hashWhole(places);
          return;
        }
        if (far > PROBES_MAX && this.least === Infinity) {
          this.#becomeMap();
          return;
        }
        if (this.#keeper !== undefined) {
          refreshViews();
          words[2 * (this.#keeper.records + 2 * slot) + 3] = hash;
        }
      }
    }
  }

  /** Adds a sample in which two keys with the same hash differ; the first time it may replace. */
  #lookElsewhere(key: string, other: string, mayReplace: boolean): void {
    let back = 1;
    while (key.charCodeAt(key.length - back) === other.charCodeAt(other.length - back)) {
      back++;
    }
    // The next two keys may differ in a later digit of the same number, if it ends in the sample.
    back -= /^\d\d?(?!\d)|/.exec(key.slice(key.length - back + 1))![0].length;
    if (this.backs.length === 0 && !mayReplace) {
      this.backs.push(1);
    }
    this.back = back;
    if (this.backs.push(back) > 1) {
      this.least = this.backs.length > SAMPLES_MAX ? Infinity : NO_KEY;
    }
    this.doubt = 0;
    if (this.least === Infinity && key.length > LONG && !this.pairs.some(isTooLong)) {
      // Tells this `Map` from one for crafted keys, which never becomes a table again.
      this.least = SAMPLE;
      this.#becomeMap();
    } else {
      this.#rehash(this.mask + 1);
    }
  }

  #hashWhole(places: number): void {
    this.least = Infinity;
    this.#rehash(places);
  }

  #becomeMap(): void {
    const map = new MapIndex();
    this.pairs.forEach((key, at) => {
      if (at % 2 === 0 && typeof key === 'string') {
        map.put(key, at / 2);
      }
    });
    this.#empty(2);
    this.map = map;
  }
}

/** Whether an item of the pairs is a key that a `Map` would be slow with. */
function isTooLong(item: unknown, at: number): boolean {
  return at % 2 === 0 && typeof item === 'string' && item.length >= TOO_LONG;
}

/** Returns a hash of the six characters of `key` that end `back` before its end. */
function sampleOf(key: string, back: number, seed: number): number {
  const last = Math.max(key.length - back, SAMPLE - 1);
  const seeded =
    seed ^
    key.charCodeAt(last) ^
    (key.charCodeAt(last - 1) << 5) ^
    (key.charCodeAt(last - 2) << 10) ^
    (key.charCodeAt(last - 3) << 15) ^
    (key.charCodeAt(last - 4) << 20) ^
    (key.charCodeAt(last - 5) << 25);
  return Math.imul(seeded ^ (seeded >>> 13), 0x9e3779b1);
}

/** Returns the number of places for `entries`, a power of two. */
function placesFor(entries: number): number {
  return 2 << (31 - Math.clz32((entries * (entries > FEW ? 8 : 16)) / 5));
}
