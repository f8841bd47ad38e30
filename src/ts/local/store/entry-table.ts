/**
 * The entries of a cache: which are valid and until when.
 *
 * The deadline in an entry's record is the end of its last stale window; the extras have the end of
 * its TTL. An error of a loader is kept as an entry without a value that is never fresh. It takes
 * up capacity like others, and a write or delete of its key removes it.
 */

import { ALIVE, NEXT_DEADLINE, NO_SLOT, REARM, SET_SWEEPING } from '../slots/board.js';
import type { Callbacks } from './callbacks.js';
import {
  askPlatform,
  now as platformNow,
  platformOffset,
  type MonotonicClock,
} from '../../base/clock.js';
import { closedError } from '../slots/closed-index.js';
import { wrongKey } from '../../base/errors.js';
import { Extras, PLAIN, windowOf, type Extra, type FoundEntry } from './extras.js';
import type { KeyWatches } from './key-watches.js';
import type { Lifetime } from './lifetime.js';
import type { Config } from '../../base/options.js';
import type { SlotTable } from '../slots/slot-table.js';
import { Sweeper, type Swept } from './sweeper.js';
import type { RemovalReason } from '../../base/types.js';

export class EntryTable<V> implements Swept {
  readonly config: Config<V>;
  readonly callbacks: Callbacks<V>;
  readonly slots: SlotTable<V>;
  readonly extras = new Extras();
  readonly watches: KeyWatches;
  readonly sweeper: Sweeper;
  /** The clock that the caller has provided, if any. */
  readonly clock: MonotonicClock | undefined;
  /**
   * Whether a hit only does what its policy needs: the platform's clock, no copies, no sliding or
   * stale entries, and no listeners for hits.
   */
  isPlain = false;
  /** The time of each slot's `set`. */
  created: number[] = [];
  /** The key of the last miss. A `set` of it needs no search. */
  missed: string | undefined = undefined;
  closed = false;
  /** Called when an entry gets another deadline, is about to be set again, or is removed. */
  onChange: ((slot: number, reason?: RemovalReason) => void) | undefined = undefined;

  constructor(config: Config<V>, callbacks: Callbacks<V>, slots: SlotTable<V>) {
    this.config = config;
    this.callbacks = callbacks;
    this.slots = slots;
    this.watches = callbacks.watches;
    this.clock = config.clock;
    this.sweeper = new Sweeper(this, config.cleanupInterval);
    slots.onRemoval = (slot, reason) => {
      if (callbacks.namespaces !== undefined || callbacks.reports(reason)) {
        // An entry with a new value keeps its slot, and its place in the order of its namespace.
        const left = reason === 'replaced' && !slots.isFree(slot) ? undefined : slot;
        callbacks.noteRemoval(slots.keyAt(slot), this.stored(slot), reason, left);
      }
      callbacks.subscriptions?.note(slots.keyAt(slot));
      this.onChange?.(slot, reason);
      this.extras.drop(slot);
    };
    callbacks.onListenersChange = this.#updateIsPlain.bind(this);
    this.#updateIsPlain();
  }

  /** Updates {@link isPlain}. */
  #updateIsPlain(): void {
    const isSimple = this.clock === undefined && this.config.clone === undefined && !this.closed;
    this.isPlain = isSimple && !this.extras.affectsHits && !this.callbacks.hasListeners;
  }

  /** Returns the current time. `spent` is that of the platform's `now`. */
  now(spent?: number): number {
    return this.clock === undefined ? platformNow(spent) : this.clock.now();
  }

  /** Returns the current time without using a shared reading, so that a TTL begins exactly now. */
  exactNow(): number {
    return this.clock === undefined ? askPlatform() : this.clock.now();
  }

  /** Returns what to subtract from a time to get milliseconds since the epoch. */
  offset(): number {
    return this.clock?.offset ?? platformOffset();
  }

  /** O(1) unless entries have expired since the last sweep or may be stale; then O(n). */
  get size(): number {
    if (this.closed) {
      return 0;
    }
    const now = this.now();
    let size = this.slots.core.act(ALIVE, 0, now);
    if (this.extras.hasStale) {
      this.extras.all.forEach((extra, slot) => {
        const isStale = extra !== undefined && !(extra.fresh > now);
        size -= isStale && this.slots.deadlineOf(slot) > now ? 1 : 0;
      });
    }
    return size;
  }

  /** Returns the slot of a fresh entry. Removes the entry if its stale windows have ended. */
  findFresh(key: string): number | undefined {
    const slot = this.findHeld(key);
    const { affectsHits } = this.extras;
    return affectsHits && slot !== undefined && !this.isFresh(slot, this.now()) ? undefined : slot;
  }

  /** Returns the slot of a fresh or stale entry. Removes the entry if it is neither. */
  findHeld(key: string): number | undefined {
    if (typeof key !== 'string') {
      throw wrongKey(key);
    }
    // First, because the caller's clock may use the cache.
    const now = this.now();
    const slot = this.slots.index.find(key);
    if (slot === undefined || this.slots.deadlineOf(slot) > now) {
      return slot;
    }
    this.remove(slot, 'expired');
    return undefined;
  }

  /** Returns when the TTL of the entry in `slot` ends; stale windows may follow. */
  freshUntil(slot: number): number {
    return this.extras.of(slot)?.fresh ?? this.slots.deadlineOf(slot);
  }

  isFresh(slot: number, now: number): boolean {
    return this.freshUntil(slot) > now;
  }

  /** Returns the stored value in `slot`, not a copy; `undefined` for an error. */
  stored(slot: number): V {
    const isError = this.extras.of(slot)?.fresh === -Infinity;
    return isError ? (undefined as V) : this.slots.valueAt(slot);
  }

  /** Returns the value that a caller gets for a stored one: a copy with `clone`. */
  copy(value: V): V {
    const { clone } = this.config;
    return clone === undefined || value === undefined ? value : clone(value);
  }

  valueOf(slot: number): V {
    const value = this.stored(slot);
    // A storage has made a copy.
    return this.config.storage === undefined ? this.copy(value) : value;
  }

  /** Throws `ERR_CACHE_CLOSED` if this cache is closed. */
  checkOpen(): void {
    if (this.closed) {
      throw closedError();
    }
  }

  /** Returns the entry that a load may use: fresh, stale, or an error. */
  held(key: string): FoundEntry<V> | undefined {
    const slot = this.findHeld(key);
    if (slot === undefined) {
      return undefined;
    }
    const { whileRevalidate, ifError, until, error } = this.extras.of(slot) ?? PLAIN;
    const [value, fresh, created] = [this.stored(slot), this.freshUntil(slot), this.created[slot]!];
    return { slot, value, created, fresh, whileRevalidate, ifError, until, error };
  }

  /**
   * Stores a value; false if a condition failed or it is too heavy. `found` is the slot of the key,
   * `span` the TTL after jitter.
   */
  put(
    key: string,
    value: V,
    found: number | undefined,
    lifetime: Lifetime,
    span: number,
    weight: number,
    now: number,
  ): boolean {
    const { slots, callbacks, extras } = this;
    let slot = found;
    this.missed = undefined;
    if (slot !== undefined && !(slots.deadlineOf(slot) > now)) {
      this.remove(slot, 'expired');
      slot = undefined;
    }
    if (lifetime.conditional && !this.#meetsConditions(slot, lifetime, now)) {
      return false;
    }
    if (this.watches.count !== 0) {
      if (slot !== undefined) {
        this.onChange?.(slot);
      }
      this.watches.noteWrite(key, lifetime.isLoaded);
    }
    const deadline = now + span + lifetime.window;
    // An entry that has already expired must not evict another.
    if (slot === undefined && deadline <= now) {
      return this.#written(key, lifetime, false);
    }
    const placed =
      slot === undefined
        ? slots.insert(key, value, now, deadline, weight)
        : slots.replace(key, value, slot, now, deadline, weight);
    if (placed === NO_SLOT) {
      callbacks.noteRemoval(key, value, 'refused', slot);
      return this.#written(key, lifetime, false);
    }
    this.created[placed] = now;
    callbacks.namespaces?.note(key, placed);
    if (extras.isUsed || lifetime.needsExtra) {
      extras.renew(placed);
      if (lifetime.needsExtra) {
        const { sliding, tags, whileRevalidate, ifError } = lifetime;
        const slide = sliding ? span : 0;
        const fresh = now + span;
        this.addExtra(placed, { ...PLAIN, slide, fresh, whileRevalidate, ifError, tags });
      }
    }
    if (callbacks.hasListeners) {
      callbacks.emit('set', { key, version: extras.versionOf(placed) });
    }
    if (span < this.sweeper.armBelowMs) {
      this.sweeper.arm();
    }
    return this.#written(key, lifetime, true);
  }

  /** The end of a write, when a storage of bytes may search again. Returns `isStored`. */
  #written(key: string, lifetime: Lifetime, isStored: boolean): boolean {
    if (this.watches.hasPrefixes && !lifetime.isLoaded && lifetime.isRestored !== true) {
      this.discardResults(key, 'invalidated');
    }
    return isStored;
  }

  /** Removes an entry, without running callbacks. Returns whether it was fresh. */
  discard(key: string, reason: RemovalReason): boolean {
    const slot = this.findHeld(key);
    if (this.watches.count !== 0) {
      this.watches.noteDelete(key);
    }
    if (slot === undefined) {
      return false;
    }
    const isFresh = !this.extras.affectsHits || this.isFresh(slot, this.now());
    this.remove(slot, reason);
    return isFresh;
  }

  /**
   * Removes what wrapped functions with a `keyPrefix` have stored for `key`. Returns whether any of
   * it was fresh. O(number of prefixes).
   */
  discardResults(key: string, reason: RemovalReason): boolean {
    const { namespaces, namespace } = this.callbacks;
    const place = namespaces?.prefixOf(key) ?? '';
    let isAny = false;
    for (const prefix of (place === '' ? namespace : namespaces!.find(place))?.keyPrefixes ?? []) {
      isAny = this.discard(place + prefix + key.slice(place.length), reason) || isAny;
    }
    return isAny;
  }

  /** Replaces the value of an entry, which keeps its deadline, stale windows and tags. */
  replaceValue(
    key: string,
    value: V,
    slot: number,
    lifetime: Lifetime,
    weight: number,
    now: number,
  ): boolean {
    const extra = this.extras.of(slot);
    const kept = { ...lifetime, window: windowOf(extra), needsExtra: false };
    const isPut = this.put(key, value, slot, kept, this.freshUntil(slot) - now, weight, now);
    if (extra !== undefined && isPut) {
      this.addExtra(slot, extra);
    }
    return isPut;
  }

  #meetsConditions(slot: number | undefined, { ifAbsent, ifVersion }: Lifetime, now: number): boolean {
    return slot === undefined || !this.isFresh(slot, now)
      ? ifVersion === undefined
      : !ifAbsent && (ifVersion === undefined || this.extras.versionOf(slot) === ifVersion);
  }

  /** Keeps a loader's error for `span` milliseconds, in the key's entry or in a new one. */
  fail(key: string, error: unknown, span: number, weight: number): void {
    const now = this.exactNow();
    const until = now + span;
    this.missed = undefined;
    let slot = this.findHeld(key);
    if (slot === undefined) {
      slot = this.slots.insert(key, undefined as V, now, until, weight);
      if (slot === NO_SLOT) {
        return;
      }
      this.created[slot] = now;
      this.callbacks.namespaces?.note(key, slot);
      this.addExtra(slot, { ...PLAIN, fresh: -Infinity, until, error });
    } else {
      const fresh = this.freshUntil(slot);
      this.addExtra(slot, { ...PLAIN, ...this.extras.of(slot), fresh, until, error });
      this.#setDeadline(slot, Math.max(this.slots.deadlineOf(slot), until));
    }
    this.sweeper.arm();
  }

  addExtra(slot: number, extra: Extra): void {
    this.extras.put(slot, extra);
    if (this.isPlain) {
      this.#updateIsPlain();
    }
  }

  /** Changes when the TTL of an entry ends, and with it its stale windows. */
  rearm(slot: number, deadline: number): void {
    const extra = this.extras.of(slot);
    if (extra !== undefined) {
      extra.fresh = deadline;
    }
    this.#setDeadline(slot, deadline + windowOf(extra));
    this.callbacks.subscriptions?.note(this.slots.keyAt(slot));
    this.onChange?.(slot);
  }

  /** Restarts the TTL of an entry with `span`. */
  touch(slot: number, span: number): void {
    const extra = this.extras.of(slot);
    if (extra !== undefined && extra.slide !== 0) {
      extra.slide = span;
    }
    this.rearm(slot, this.exactNow() + span);
    if (span < this.sweeper.armBelowMs) {
      this.sweeper.arm();
    }
  }

  /** Ends the TTL of an entry, so that its stale windows begin. */
  expire(slot: number): void {
    if (windowOf(this.extras.of(slot)) === 0) {
      this.remove(slot, 'expired');
    } else {
      this.rearm(slot, this.exactNow());
      this.sweeper.arm();
    }
  }

  /** Changes the deadline in the record of an entry. */
  #setDeadline(slot: number, deadline: number): void {
    this.slots.core.act(REARM, slot, deadline);
  }

  remove(slot: number, reason: RemovalReason): void {
    this.slots.remove(slot, reason);
    if (this.slots.size === 0) {
      this.sweeper.armForEmpty();
    }
  }

  /** Removes the entries of the namespace with `prefix`; `''`: all entries. O(n). */
  clear(prefix = ''): void {
    const { callbacks, slots } = this;
    this.watches.noteClear(prefix);
    if (prefix !== '') {
      for (const slot of callbacks.namespaces!.slotsOf(prefix)) {
        this.remove(slot, 'cleared');
      }
      return;
    }
    // Includes expired entries, whose removal was not reported yet.
    for (const slot of callbacks.reports('cleared') ? this.created.keys() : []) {
      if (!slots.isFree(slot)) {
        callbacks.noteRemoval(slots.keyAt(slot), this.stored(slot), 'cleared');
      }
    }
    this.#forgetAll();
  }

  #forgetAll(): void {
    this.slots.clear();
    this.created = [];
    this.extras.clear();
    this.callbacks.namespaces?.noteClear();
  }

  /** Makes one step of the sweep for the timer. Returns whether there may be more to free. */
  sweep(): boolean {
    const more = this.slots.sweep(this.now());
    if (this.slots.size === 0) {
      this.#forgetAll();
    }
    this.callbacks.run();
    return more;
  }

  untilNextDeadline(): number {
    return this.slots.posted(NEXT_DEADLINE) - this.now();
  }

  /** Applies a new `maxSize`: evicts surplus entries. */
  resize(): void {
    this.slots.resize(this.exactNow());
    this.callbacks.run();
  }

  /** Resumes sweeping, by the timer and during inserts. */
  startSweeping(): void {
    this.slots.core.act(SET_SWEEPING, 1, 0);
    this.sweeper.start();
  }

  /** Stops sweeping. The entries stay. */
  stopSweeping(): void {
    if (!this.closed) {
      this.slots.core.act(SET_SWEEPING, 0, 0);
      this.sweeper.stop();
    }
  }

  /** Removes all entries and frees the memory. Later use throws `ERR_CACHE_CLOSED`. */
  close(): void {
    this.sweeper.stop();
    this.clear();
    this.closed = true;
    this.#updateIsPlain();
    this.missed = undefined;
    this.slots.close();
  }
}
