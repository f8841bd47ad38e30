/** Keys, values and deadlines in the slots of `src/wasm/local.rs`. */

import { LocalCore } from '../../../../target/wasm/core/core.js';
import {
  ADAPTIVE,
  CANDIDATES,
  CLEAR,
  CUT,
  DEADLINE_FLOOR,
  DRAIN,
  ENTRIES_MAX,
  EVICT,
  EVICTED,
  EXPIRE,
  FIFO,
  HELD,
  HIT_LOG,
  KNOWS_HASHES,
  LEFT,
  LISTS_VICTIMS,
  LOG,
  LOGGED,
  LOGS_HITS,
  NEXT_DEADLINE,
  NO_SLOT,
  POLICIES,
  REASONS,
  RECORDS,
  REMOVALS,
  REMOVE,
  REMOVED,
  RENUMBER,
  RESIZE,
  SIEVE,
  STAMP_LIMIT,
  SWEEP,
} from './board.js';
import { ClosedIndex } from './closed-index.js';
import { hashOf } from '../../base/hash.js';
import { HashIndex } from './hash-index.js';
import type { KeyIndex } from '../../base/storage.js';
import { doubles, refreshViews, words } from '../../wasm/memory.js';
import type { Config } from '../../base/options.js';
import type { RemovalReason } from '../../base/types.js';

/**
 * Keys and values by slot: `pairs` has the key of slot s at 2s and its value at 2s + 1. The records
 * with the deadlines and the marks of the policy are in WebAssembly memory.
 *
 * Each write is one call into WebAssembly. After it the board, a few words of its memory, says
 * where the records are and which slots were freed. Their keys and values are then dropped here.
 *
 * The board also lists the next victims of LRU, FIFO and SIEVE. An insert into a full cache takes
 * over the slot of the next one without a call, unless entries have weights, an entry has expired,
 * or the new deadline is the earliest: see {@link SlotTable.takeOver}. Under `adaptive` it then
 * makes a short call, which only names the victim.
 *
 * Fields are not `#private`, because every hit reads several of them.
 */
export class SlotTable<V> {
  readonly config: Config<V>;
  readonly core: LocalCore;
  /** Called when an entry leaves its slot or gets a new value, while the old one is still there. */
  onRemoval!: (slot: number, reason: RemovalReason) => void;
  /** Its number in {@link POLICIES}. */
  readonly policy: number;
  /** Whether hits go to the log, instead of being written to the marks. */
  readonly logsHits: boolean;
  /** Whether the policy needs the hashes of keys. */
  readonly knowsHashes: boolean;
  /** The index from keys to slots. */
  index: KeyIndex;
  readonly pairs: unknown[] = [];
  /** Position of the records in memory, in units of 8 bytes. */
  records = 0;
  /** Position of the board in memory, in units of 4 bytes. */
  readonly board: number;
  /** Position of the hit log in memory, in units of 4 bytes. */
  readonly log: number;
  /** The stamp of the next use or write. */
  stamp = 0;
  /** Random seed of the hashes, so that nobody can choose keys with equal hashes. */
  readonly seed: number;
  /** Whether inserts may take over slots of victims: there are no weights, and there is a limit. */
  readonly takesOver: boolean;

  constructor(config: Config<V>) {
    this.config = config;
    this.policy = POLICIES.indexOf(config.policy);
    this.logsHits = LOGS_HITS[this.policy]!;
    this.knowsHashes = KNOWS_HASHES[this.policy]!;
    this.core = new LocalCore(this.policy, Math.min(config.maxSize, NO_SLOT), config.maxWeight);
    this.board = this.core.board() >>> 2;
    // Hashes affect these policies, so the same `random` has to give the same results.
    const random = this.knowsHashes ? config.random : Math.random;
    this.seed = (random() * 2 ** 32) | 0;
    const { storage, maxSize } = config;
    this.index = storage?.open() ?? this.makeIndex(maxSize);
    const isWeighed = config.weigh !== undefined || storage !== undefined;
    const namesVictims = LISTS_VICTIMS[this.policy]! || this.policy === ADAPTIVE;
    this.takesOver = namesVictims && !isWeighed && maxSize !== Infinity;
    refreshViews();
    this.log = words[this.board + LOG]! >>> 2;
  }

  /** Returns an index for at most `maxSize` entries. */
  protected makeIndex(maxSize: number): KeyIndex {
    return new HashIndex(maxSize, this.pairs, this.seed, this);
  }

  /** Number of entries, expired ones included. */
  get size(): number {
    refreshViews();
    return words[this.board + HELD]!;
  }

  /** Records a use for the policy. */
  use(slot: number): void {
    if (this.stamp >= STAMP_LIMIT) {
      this.#renumber();
    }
    refreshViews();
    this.mark(slot);
  }

  /** The same for plain hits: the views are fresh, and the stamp is below its limit. */
  mark(slot: number): void {
    const stamp = this.stamp++;
    if (this.logsHits) {
      this.#noteInLog(slot);
    } else if (this.policy !== FIFO) {
      words[2 * (this.records + 2 * slot) + 2] = stamp;
    }
  }

  /** Adds a hit to the log. */
  #noteInLog(slot: number): void {
    const logged = words[this.board + LOGGED]!++;
    words[this.log + logged] = slot;
    if (logged === HIT_LOG - 1) {
      this.core.act(DRAIN, 0, 0);
    }
  }

  /** Stores a new entry. Returns its slot, or `NO_SLOT` if the policy refuses it. */
  insert(key: string, value: V, now: number, deadline: number, weight: number): number {
    let slot = this.takesOver ? this.takeOver(key, value, now, deadline) : NO_SLOT;
    if (slot === NO_SLOT) {
      const stamp = this.nextStamp();
      const own = this.index.hash?.(key);
      // The record keeps the hash for the policy or for the index.
      const hash = this.knowsHashes
        ? (this.index.policyHash?.(key) ?? hashOf(key, this.seed))
        : (own ?? 0);
      slot = this.core.insert(hash, stamp, now, deadline, weight);
      this.playRemovals();
      if (slot !== NO_SLOT) {
        this.write(key, value, slot, own);
      }
    }
    return slot;
  }

  /**
   * Stores a new entry in the slot of the next victim, as `Slots::insert` would. Returns the slot,
   * or `NO_SLOT` if this needs a call. O(1) but for candidates that were used meanwhile.
   */
  protected takeOver(key: string, value: V, now: number, deadline: number): number {
    refreshViews();
    const { board, index, pairs, stamp } = this;
    const times = board >>> 1;
    if (
      stamp >= STAMP_LIMIT ||
      words[board + HELD] !== this.config.maxSize ||
      !(now < doubles[times + NEXT_DEADLINE]!) ||
      deadline < doubles[times + DEADLINE_FLOOR]!
    ) {
      return NO_SLOT;
    }
    if (this.policy === ADAPTIVE) {
      return this.#passOn(key, value, deadline);
    }
    const candidates = words[board + CANDIDATES]! >>> 2;
    const cut = words[board + CUT]!;
    let left = words[board + LEFT]! | 0;
    while (left !== 0) {
      const slot = words[candidates + --left]!;
      const at = this.records + 2 * slot;
      if (words[2 * at + 2]! <= cut) {
        words[board + LEFT] = left;
        words[board + EVICTED]!++;
        this.stamp = stamp + 1;
        this.onRemoval(slot, 'evicted');
        index.delete(pairs[2 * slot] as string, slot, words[2 * at + 3]! | 0);
        const hash = index.hash?.(key);
        doubles[at] = deadline;
        words[2 * at + 2] = this.policy === SIEVE ? 0 : stamp;
        words[2 * at + 3] = hash!; // Nobody reads it where there is none.
        this.write(key, value, slot, hash);
        return slot;
      }
      if (this.policy === SIEVE) {
        words[2 * at + 2] = 0;
        words[candidates + left] = ~slot;
      }
    }
    words[board + LEFT] = 0;
    return NO_SLOT;
  }

  /** The same under `adaptive`, which names its victim in a short call and writes the mark. */
  #passOn(key: string, value: V, deadline: number): number {
    const { index } = this;
    const hash = index.policyHash!(key);
    const slot = this.core.passOn(hash);
    const at = this.records + 2 * slot;
    refreshViews();
    words[this.board + EVICTED]!++;
    this.stamp++;
    this.onRemoval(slot, 'evicted');
    index.delete(this.pairs[2 * slot] as string, slot, words[2 * at + 3]! | 0);
    doubles[at] = deadline;
    words[2 * at + 3] = hash;
    this.write(key, value, slot, hash);
    return slot;
  }

  /** Replaces the value of an entry. Returns its slot, or `NO_SLOT` if it had to go. */
  replace(
    key: string,
    value: V,
    slot: number,
    now: number,
    deadline: number,
    weight: number,
  ): number {
    const isKept = this.core.replace(slot, this.nextStamp(), now, deadline, weight);
    this.playRemovals();
    this.onRemoval(slot, 'replaced');
    if (isKept) {
      this.rewrite(key, value, slot);
      return slot;
    }
    this.index.delete(key, slot);
    this.forgetPair(slot);
    return NO_SLOT;
  }

  /** Removes an entry. */
  remove(slot: number, reason: RemovalReason): void {
    refreshViews();
    const hash = words[2 * (this.records + 2 * slot) + 3]!;
    this.core.act(reason === 'expired' ? EXPIRE : REMOVE, slot, 0);
    this.#drop(slot, reason, hash);
  }

  /** Evicts the policy's next victim. */
  evictNext(now: number): void {
    this.core.act(EVICT, this.nextStamp(), now);
    this.playRemovals();
  }

  /** Applies the `maxSize` of the configuration: evicts surplus entries. */
  resize(now: number): void {
    const entries = Math.min(this.config.maxSize, ENTRIES_MAX);
    while (this.size > entries) {
      this.evictNext(now);
    }
    this.core.act(RESIZE, entries, 0);
  }

  /** Frees some expired entries. Returns whether there may be more. */
  sweep(now: number): boolean {
    const more = this.core.act(SWEEP, 0, now) !== 0;
    this.playRemovals();
    return more;
  }

  /** Removes all entries without calling {@link onRemoval}. */
  clear(): void {
    this.core.act(CLEAR, 0, 0);
    this.index.clear();
    this.pairs.length = 0;
  }

  /** Frees the memory. Later use throws `ERR_CACHE_CLOSED`. */
  close(): void {
    this.index = new ClosedIndex();
    this.core.free();
  }

  /** Reads the board after a call: drops removed entries, updates the position of the records. */
  protected playRemovals(): void {
    refreshViews();
    const { board } = this;
    this.records = words[board + RECORDS]! >>> 3;
    const removed = words[board + REMOVED]!;
    for (let at = words[board + REMOVALS]! >>> 2, n = 0; n < removed; n++, at += 3) {
      this.#drop(words[at]!, REASONS[words[at + 1]!]!, words[at + 2]!);
    }
  }

  /** Drops the key and value of a freed slot, whose record had `hash`. */
  #drop(slot: number, reason: RemovalReason, hash: number): void {
    this.onRemoval(slot, reason);
    this.index.delete(this.pairs[2 * slot] as string, slot, hash);
    this.forgetPair(slot);
  }

  protected write(key: string, value: V, slot: number, hash: number | undefined): void {
    this.pairs[2 * slot] = key;
    this.pairs[2 * slot + 1] = value;
    this.index.put(key, slot, hash);
  }

  protected rewrite(_key: string, value: V, slot: number): void {
    this.pairs[2 * slot + 1] = value;
  }

  protected forgetPair(slot: number): void {
    this.pairs[2 * slot] = undefined;
    this.pairs[2 * slot + 1] = undefined;
  }

  protected nextStamp(): number {
    if (this.stamp >= STAMP_LIMIT) {
      this.#renumber();
    }
    return this.stamp++;
  }

  #renumber(): void {
    this.stamp = this.core.act(RENUMBER, 0, 0);
  }

  /** Returns a number of the board. It may be behind what was done without a call. */
  posted(at: number): number {
    refreshViews();
    return doubles[(this.board >>> 1) + at]!;
  }

  /** Returns when the entry in `slot` expires. */
  deadlineOf(slot: number): number {
    refreshViews();
    return doubles[this.records + 2 * slot]!;
  }

  /** Returns the policy's mark of the entry in `slot`; `undefined` without a slot. */
  markOf(slot: number | undefined): number | undefined {
    refreshViews();
    // Without a slot the position is NaN, and the result `undefined`.
    return words[2 * (this.records + 2 * slot!) + 2];
  }

  isFree(slot: number): boolean {
    return this.pairs[2 * slot] === undefined;
  }

  /** Returns the key in `slot`. */
  keyAt(slot: number): string {
    return this.pairs[2 * slot] as string;
  }

  /** Returns the value in `slot`. */
  valueAt(slot: number): V {
    return this.pairs[2 * slot + 1] as V;
  }
}
