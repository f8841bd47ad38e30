/**
 * The index from keys to slots: a hash table that hashes only a few characters of a key.
 *
 * Hashing a whole key takes longer than the rest of a hit, and JavaScript has no access to the
 * hashes of its engine. So the index starts with the cheapest hash, and takes the next of these
 * steps when too many keys collide. Keys with equal hashes are always compared.
 *
 * 1. One *sample* of six characters: the last ones, or those that end where two keys differ.
 * 2. The length, and a sample of three characters at each of up to nine such places.
 * 3. The whole key. Large tables start here. Long keys go into a `Map` instead.
 * 4. A `Map`, if keys were crafted to collide in spite of the cache's random seed.
 */

import { wrongKey } from '../../base/errors.js';
import { hashOf } from '../../base/hash.js';
import type { KeyIndex } from '../../base/storage.js';
import { ADAPTIVE, KNOWS_HASHES } from './board.js';
import { MapIndex } from './map-index.js';
import { refreshViews, words } from '../../wasm/memory.js';

/** The length of a single sample. Shorter keys are hashed whole. */
const SAMPLE = 6;
const SAMPLES_MAX = 9;

/** If a miss collides with more keys than this, the samples change. */
const COLLISIONS_MAX = 4;
/** If a hit collides with more keys than this, whole keys are hashed. */
const HIT_COLLISIONS_MAX = 16;
/**
 * Each new key whose hash collides adds a penalty to a score; any other key subtracts 1. Above the
 * maximum the samples change. `adaptive` identifies keys by this hash, so its penalty is higher.
 */
const PENALTY = 4;
const PENALTY_ADAPTIVE = 64;
const SCORE_MAX = 512;

/** Keys longer than this are faster in a `Map` than hashed whole. */
const LONG = 32;
/** V8 hashes only the length of strings from about this length on, which makes a `Map` slow. */
const TOO_LONG = 16_000;

/** Larger tables hash whole keys: six digits distinguish at most a million keys. */
const SAMPLED_BUCKETS_MAX = 1 << 18;
/** Tables that outgrow this and their planned size hash whole keys: a later rehash takes 10+ ms. */
const GROWN_BUCKETS_MAX = 1 << 16;
/**
 * The longest search; a longer one means that an attacker chose the keys. At five eighths full,
 * with four million entries, about 160 probes are expected by chance (ln n / (a - 1 - ln a)).
 */
const PROBES_MAX = 1024;
/** The probe limit while samples are hashed; more probes mean that the samples are too similar. */
const SAMPLED_PROBES_MAX = 256;

/** The buckets of a new table: 64 bytes, which V8 keeps on its heap, at a tenth of the cost. */
const FIRST_BUCKETS = 8;
/** A table grows eightfold up to the size for its limit, or for this many entries; then twofold. */
const PLANNED_MAX = 1 << 20;
/** Caches of up to this many entries get a table of twice the size, which makes misses faster. */
const SMALL_CACHE = 1 << 12;

/** The cache that owns an index. Each of its records has a field for a hash. */
interface Owner {
  readonly policy: number;
  /** Position of the records in memory, in units of 8 bytes. */
  readonly records: number;
}

/**
 * An open-addressing table of buckets `[hash, slot + 1]` with linear probing and backward-shift
 * deletion [1]: eight bytes a bucket, at most five eighths full, no tombstones.
 *
 * `& mask` after `>>>` keeps V8 from computing with doubles.
 *
 * [1] D. E. Knuth, "The Art of Computer Programming", vol. 3, 6.4, algorithm R.
 */
export class HashIndex implements KeyIndex {
  table = new Int32Array(2 * FIRST_BUCKETS);
  mask = FIRST_BUCKETS - 1;
  /** A hash shifted by this many bits is the key's home bucket. */
  shift = Math.clz32(this.mask);
  size = 0;
  /** The table grows above this size: five eighths; a quarter until it has the planned size. */
  sizeMax = 5;
  /** Replaces the table if it is set. */
  map: MapIndex | undefined;
  sharesHash = false;
  /** False from step 3 on. A `Map` for long keys leaves it true, and can become a table again. */
  isSampling = true;
  /** In step 1 the distance of the sample's last character from the end of a key, else 0. */
  back = 1;
  /** Each sample's distance from the end, or its negated index; empty until the first change. */
  samples: number[] = [];
  score = 0;
  readonly penalty: number;
  /** The hash of the last miss that collided. */
  collidedHash = 0;
  /** The key of the last miss, which is often inserted next, and its hash. */
  missed: string | undefined;
  missedHash = 0;
  readonly seed: number;
  readonly pairs: readonly unknown[];
  /** The buckets for the cache's limit. */
  readonly #planned: number;
  readonly #owner: Owner | undefined;

  constructor(maxSize: number, pairs: readonly unknown[], seed: number, owner?: Owner) {
    this.#planned = bucketsFor(maxSize === Infinity ? 16 : Math.min(maxSize, PLANNED_MAX));
    this.#owner = owner;
    this.pairs = pairs;
    this.seed = seed;
    // The other policies that recognise keys need hashes of whole keys in the records.
    this.sharesHash = !!owner && (owner.policy === ADAPTIVE || !KNOWS_HASHES[owner.policy]);
    this.penalty = owner?.policy === ADAPTIVE ? PENALTY_ADAPTIVE : PENALTY;
    if (this.#planned > SAMPLED_BUCKETS_MAX) {
      this.#hashWhole(FIRST_BUCKETS);
    }
  }

  find(key: string): number | undefined {
    if (typeof key !== 'string') {
      throw wrongKey(key);
    }
    const { table, map } = this;
    if (map !== undefined) {
      return map.find(key);
    }
    const hash = this.#compute(key);
    const at = 2 * (hash >>> this.shift);
    // Most keys are in their home bucket.
    const found = table[at + 1]!;
    if (found !== 0 && table[at] === hash && this.pairs[2 * found - 2] === key) {
      return found - 1;
    }
    return this.#search(key, hash);
  }

  #search(key: string, hash: number): number | undefined {
    const { table, mask, pairs } = this;
    let collisions = 0;
    let other = key;
    for (let bucket = (hash >>> this.shift) & mask; ; bucket = (bucket + 1) & mask) {
      const slot = table[2 * bucket + 1]! - 1;
      if (slot < 0) {
        this.missed = key;
        this.missedHash = hash;
        if (collisions !== 0) {
          this.#noteCollisions(key, other, collisions);
        }
        return undefined;
      }
      if (table[2 * bucket] === hash) {
        other = pairs[2 * slot] as string;
        if (other === key) {
          if (collisions > HIT_COLLISIONS_MAX && this.isSampling) {
            this.#hashWhole();
          }
          return slot;
        }
        collisions++;
      }
    }
  }

  hash(key: string): number {
    return key === this.missed ? this.missedHash : this.#compute(key);
  }

  #compute(key: string): number {
    const { back, seed } = this;
    return back !== 0 && key.length >= SAMPLE
      ? hashSample(key, back, seed)
      : hashSamples(key, this.samples, seed);
  }

  put(key: string, slot: number, recordHash?: number): void {
    if (this.map !== undefined) {
      this.#putInMap(key, slot);
      return;
    }
    const hash = this.sharesHash && recordHash !== undefined ? recordHash : this.hash(key);
    this.score =
      hash === this.collidedHash ? this.score + this.penalty : Math.max(this.score - 1, 0);
    const probes = this.#place(hash, slot);
    if (this.size > this.sizeMax) {
      this.#grow();
    } else if (probes > (this.isSampling ? SAMPLED_PROBES_MAX : PROBES_MAX)) {
      this.#giveUpHash();
    }
  }

  delete(key: string, slot: number, recordHash?: number): void {
    if (this.map !== undefined) {
      this.map.delete(key);
      return;
    }
    const { table, mask, shift } = this;
    const own = this.sharesHash && recordHash !== undefined ? recordHash : this.#compute(key);
    let hole = (own >>> shift) & mask;
    while (table[2 * hole + 1] !== slot + 1) {
      hole = (hole + 1) & mask;
    }
    this.size--;
    for (let next = (hole + 1) & mask; table[2 * next + 1] !== 0; next = (next + 1) & mask) {
      const hash = table[2 * next]!;
      if (((next - (hash >>> shift)) & mask) >= ((next - hole) & mask)) {
        table[2 * hole] = hash;
        table[2 * hole + 1] = table[2 * next + 1]!;
        hole = next;
      }
    }
    table[2 * hole + 1] = 0;
  }

  clear(): void {
    if (this.map !== undefined) {
      this.map.clear();
    } else if (this.size !== 0 || this.mask !== FIRST_BUCKETS - 1) {
      this.#empty(FIRST_BUCKETS);
    }
    this.missed = undefined;
  }

  /** Uses a `Map` from now on, so that `put` and `delete` accept keys of any type. */
  keepMap(): void {
    this.isSampling = false;
    if (this.map === undefined) {
      this.#becomeMap();
    }
  }

  /** Writes an entry into the next free bucket. Returns the distance from its home bucket. */
  #place(hash: number, slot: number): number {
    const { table, mask } = this;
    let bucket = (hash >>> this.shift) & mask;
    let probes = 0;
    while (table[2 * bucket + 1] !== 0) {
      bucket = (bucket + 1) & mask;
      probes++;
    }
    table[2 * bucket] = hash;
    table[2 * bucket + 1] = slot + 1;
    this.size++;
    return probes;
  }

  /** Replaces the table by an empty one. */
  #empty(buckets: number): void {
    this.table = new Int32Array(2 * buckets);
    this.mask = buckets - 1;
    this.shift = Math.clz32(this.mask);
    this.sizeMax = (buckets > FIRST_BUCKETS && buckets < this.#planned ? 2 : 5) * (buckets >> 3);
    this.size = 0;
  }

  #grow(): void {
    const { table } = this;
    const buckets = Math.max(table.length, Math.min(4 * table.length, this.#planned));
    if (this.isSampling && buckets > Math.max(GROWN_BUCKETS_MAX, this.#planned)) {
      this.#hashWhole(buckets);
      return;
    }
    this.#empty(buckets);
    for (let at = 0; at < table.length; at += 2) {
      if (table[at + 1] !== 0) {
        this.#place(table[at]!, table[at + 1]! - 1);
      }
    }
  }

  /** Fills a new table after the hash function has changed. */
  #rehash(buckets = this.mask + 1): void {
    const { pairs } = this;
    const owner = this.sharesHash ? this.#owner : undefined;
    this.missed = undefined;
    this.#empty(buckets);
    let total = 0;
    for (let slot = 0; 2 * slot < pairs.length; slot++) {
      const key = pairs[2 * slot];
      if (typeof key === 'string') {
        const hash = this.#compute(key);
        const probes = this.#place(hash, slot);
        total += probes;
        if (this.isSampling ? total > SAMPLED_PROBES_MAX + 8 * this.size : probes > PROBES_MAX) {
          this.#giveUpHash();
          return;
        }
        if (owner !== undefined) {
          refreshViews();
          words[2 * (owner.records + 2 * slot) + 3] = hash;
        }
      }
    }
  }

  /** Records that the missed `key` collides with `count` keys, including `other`. */
  #noteCollisions(key: string, other: string, count: number): void {
    this.collidedHash = this.missedHash;
    if (this.isSampling && (count > COLLISIONS_MAX || this.score > SCORE_MAX)) {
      this.#addSample(key, other, count > COLLISIONS_MAX);
    }
  }

  /** Samples a place where two colliding keys differ. Only the first sample can be replaced. */
  #addSample(key: string, other: string, mayReplace: boolean): void {
    const { samples, pairs } = this;
    let back = 1;
    while (key.charCodeAt(key.length - back) === other.charCodeAt(other.length - back)) {
      back++;
    }
    // If a number ends within the sample, include its last digits: other keys may differ there.
    back -= /^\d\d?(?!\d)|/.exec(key.slice(key.length - back + 1))![0].length;
    this.score = 0;
    if (samples.length === 0 && mayReplace) {
      samples.push((this.back = back));
      this.#rehash();
    } else if (samples.length < SAMPLES_MAX) {
      samples[0] ??= this.back;
      // The field after a common prefix has a fixed index, whatever the length of the rest.
      const last = Math.max(key.length - back, 2);
      const isAfterPrefix = String(pairs[0]).startsWith(key.slice(0, Math.max(last - 5, 0)));
      samples.push(isAfterPrefix ? -last : back);
      this.back = 0;
      this.#rehash();
    } else if (key.length > LONG && !pairs.some(isTooLongKey)) {
      this.#becomeMap();
    } else {
      this.#hashWhole();
    }
  }

  /** Goes to step 3 or 4, because a search was too long. */
  #giveUpHash(): void {
    if (this.isSampling) {
      this.#hashWhole();
    } else {
      this.#becomeMap();
    }
  }

  #hashWhole(buckets?: number): void {
    this.isSampling = false;
    this.sharesHash = true;
    this.back = 0;
    this.samples = [];
    this.#rehash(buckets);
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
    this.sharesHash = false;
  }

  #putInMap(key: string, slot: number): void {
    this.map!.put(key, slot);
    if (this.isSampling && key.length >= TOO_LONG) {
      this.map = undefined;
      this.#hashWhole(bucketsFor(this.pairs.length / 2));
    }
  }
}

function isTooLongKey(item: unknown, at: number): boolean {
  return at % 2 === 0 && typeof item === 'string' && item.length >= TOO_LONG;
}

/** Returns a hash of the six characters of `key` that end `back` before its end. */
function hashSample(key: string, back: number, seed: number): number {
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

/** Returns a hash of `samples`; of the whole key if it is shorter, or if there is at most one. */
function hashSamples(key: string, samples: readonly number[], seed: number): number {
  const { length } = key;
  if (samples.length < 2 || length < 3 * samples.length) {
    return hashOf(key, seed);
  }
  let hash = Math.imul(seed ^ length, 0x9e3779b1);
  for (let at = 0; at < samples.length; at++) {
    const sample = samples[at]!;
    const last = sample > 0 ? Math.max(length - sample, 2) : Math.min(-sample, length - 1);
    const seeded =
      hash ^
      key.charCodeAt(last) ^
      (key.charCodeAt(last - 1) << 10) ^
      (key.charCodeAt(last - 2) << 20);
    hash = Math.imul(seeded ^ (seeded >>> 13), 0x9e3779b1);
  }
  return hash;
}

/** Returns the number of buckets for `entries`, a power of two. */
function bucketsFor(entries: number): number {
  return 2 << (31 - Math.clz32((entries * (entries > SMALL_CACHE ? 8 : 16)) / 5));
}
