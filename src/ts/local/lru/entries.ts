/**
 * The entries of `LRUCache`: keeps slots, TTLs and sizes consistent.
 *
 * A slot holds a value or a {@link Pending} fetch, which has the previous value. A cache pays only
 * for what it uses: TTLs, sizes and callbacks each have a part that is missing otherwise.
 */

import { wrongType } from '../../base/errors.js';
import { nodeBuiltin } from '../../base/platform.js';
import { warnOnce } from '../../base/warning.js';
import { core } from '../../wasm/core.js';
import { Ages } from './ages.js';
import { isPositive } from './check-options.js';
import { Disposals } from './disposals.js';
import { LruSlots } from './lru-slots.js';
import { platformPerf } from './platform-perf.js';
import type { DisposeReason, GetOptions, LRUOptions, LRUStatus, Perf } from './types.js';
import type { SetOptions, SizeCalculator } from './types.js';

type Getting<K, V> = GetOptions & Pick<SetOptions<K, V>, 'status'>;
type Callbacks = 'dispose' | 'disposeAfter' | 'onInsert';
type Functions = Callbacks | 'fetchMethod' | 'memoMethod' | 'sizeCalculation' | 'perf';

/** The properties of the cache, which are the defaults of its calls. Programs may assign them. */
export interface Settings<K, V> extends Required<Omit<LRUOptions<K, V>, Functions>> {
  sizeCalculation: SizeCalculator<K, V> | undefined;
}

/** A fetch in progress. It is in the slot of its key until it ends. */
export class Pending<V> {
  readonly controller = new AbortController();
  /** The previous value of the key, until that is purged. */
  stale: V | undefined;
  promise!: Promise<V | undefined>;
}

/** Node's diagnostics channels, on which lru-cache publishes its operations. */
export const channels = nodeBuiltin('diagnostics_channel') as
  Record<'channel' | 'tracingChannel', (name: string) => Channel> | undefined;
const metrics = channels?.channel('lru-cache:metrics');

export interface Channel {
  readonly hasSubscribers: boolean;
}

/** Warns that subscribers of lru-cache's channels get nothing. */
export function warnOfChannels(): void {
  warnOnce("LRUCache does not publish on lru-cache's diagnostics channels; use status");
}

/** The entries of one cache. */
export class Entries<K, V> {
  readonly cache: Settings<K, V>;
  readonly slots: LruSlots;
  readonly perf: Perf;
  ages: Ages | undefined;
  told: Disposals<K, V> | undefined;
  readonly sizes: number[] | undefined;
  /** Total size of the entries. */
  weight = 0;
  /** Whether a slot may hold a fetch. Until then a hit does not read its value's memory. */
  #hasFetched = false;

  constructor(cache: Settings<K, V>, options: Pick<LRUOptions<K, V>, Callbacks | 'perf'>) {
    core.compileSync();
    this.cache = cache;
    this.slots = new LruSlots(cache.max, cache.maxSize, cache.evictionPolicy, (slot) => {
      this.#leave(slot, 'evict');
    });
    this.perf = options.perf ?? platformPerf;
    this.sizes = cache.maxEntrySize === 0 ? undefined : [];
    if (options.dispose || options.disposeAfter || options.onInsert) {
      this.told = new Disposals(options);
    }
    if (cache.ttl !== 0) this.#trackAges();
  }

  keyAt(slot: number): K {
    return this.slots.keyAt(slot) as K;
  }

  /** Returns the value in `slot`; during a fetch the previous one. */
  valueAt(slot: number): V | undefined {
    const kept = this.slots.valueAt(slot);
    return this.#isPending(kept) ? kept.stale : (kept as V);
  }

  /** Returns the fetch in `slot`, if there is one. */
  pendingAt(slot: number): Pending<V> | undefined {
    const kept = this.slots.valueAt(slot);
    return this.#isPending(kept) ? kept : undefined;
  }

  isStale(slot: number): boolean {
    return this.ages !== undefined && this.ages.isStale(slot);
  }

  /** Returns the value of `key` and records the use, or removes it if it is stale. */
  get(key: K, options: Getting<K, V> | undefined): V | undefined {
    const status = options?.status;
    const slot = this.slots.find(key);
    if (slot === undefined) {
      if (status) status.get = 'miss';
      return undefined;
    }
    if (status) {
      this.ages?.report(slot, status);
      status.get = this.pendingAt(slot) ? 'fetching' : 'hit';
    }
    if (this.isStale(slot)) {
      return this.#getStale(slot, options);
    }
    this.use(slot, options);
    return this.valueAt(slot);
  }

  /** Records a read of a fresh entry. */
  use(slot: number, options: GetOptions | undefined): void {
    this.slots.useSlot(slot);
    if (this.ages !== undefined && (options?.updateAgeOnGet ?? this.cache.updateAgeOnGet)) {
      this.ages.renew(slot);
    }
  }

  /** Stores a value or fetch, unless it is too large. `ended` is the fetch whose value it is. */
  set(key: K, kept: V | Pending<V>, options?: SetOptions<K, V>, ended?: Pending<V>): void {
    const { cache, slots } = this;
    if (metrics?.hasSubscribers) warnOfChannels();
    const mayHaveSize = this.sizes ?? options ?? cache.sizeCalculation;
    const size = mayHaveSize ? this.#sizeOf(key, kept, options) : 0;
    if (size !== 0 && cache.maxEntrySize !== 0 && size > cache.maxEntrySize) {
      this.delete(key, 'set');
      Object.assign(options?.status ?? {}, { set: 'miss', maxEntrySizeExceeded: true });
      return;
    }
    // A key that was just missed is often stored next.
    let slot = key !== undefined && key === slots.missed ? undefined : slots.find(key);
    const before = slot === undefined ? undefined : this.valueAt(slot);
    if (slot === undefined) {
      slot = slots.add(key, kept, size);
    } else if (!this.#exchange(slot, kept, size, options, ended)) {
      this.ages?.arm(slot, 0);
      slot = undefined;
    }
    if (slot !== undefined) {
      this.#weigh(slot, size);
      // `null` and `false` are no TTL, rather than the default.
      const ttl = options?.ttl === undefined ? cache.ttl : options.ttl;
      const ages = this.ages ?? (ttl === 0 ? undefined : this.#trackAges());
      if (before === undefined || !(options?.noUpdateTTL ?? cache.noUpdateTTL)) {
        ages?.begin(slot, ttl || 0, options?.start);
      }
      if (options?.status ?? this.told) {
        this.#report(slot, before, options?.status);
      }
    }
    this.told?.tell(cache);
  }

  /** Puts a fetch in the place of the value of `key`, which is no use of it. */
  setPending(key: K, pending: Pending<V>, size: number): void {
    this.#hasFetched = true;
    this.told ??= new Disposals({});
    const slot = pending.stale === undefined ? undefined : this.slots.find(key);
    if (slot === undefined) {
      // The TTL starts with the value.
      this.set(key, pending, { size, ttl: 0 });
    } else {
      this.slots.setValueAt(slot, pending);
    }
  }

  /** Removes `key`. Returns whether it was held. */
  delete(key: K, reason: DisposeReason): boolean {
    const slot = this.slots.find(key);
    if (slot !== undefined) {
      this.#leave(slot, reason);
      this.slots.free(slot);
    }
    this.told?.tell(this.cache);
    return slot !== undefined;
  }

  /** Removes the stale value in `slot`. A fetch for its key continues. */
  expire(slot: number): void {
    const pending = this.pendingAt(slot);
    if (pending === undefined) {
      this.delete(this.keyAt(slot), 'expire');
    } else {
      this.told?.left(pending.stale, this.keyAt(slot), 'expire');
      pending.stale = undefined;
      this.ages?.begin(slot, 0);
      this.told?.tell(this.cache);
    }
  }

  /** Removes all entries. */
  clear(): void {
    if (this.told !== undefined || this.ages?.purge) {
      for (const slot of this.slots.inOrder()) {
        this.#leave(slot, 'delete');
      }
    }
    this.slots.freeAll();
    this.sizes?.splice(0);
    this.weight = 0;
    this.told?.tell(this.cache);
  }

  /** Evicts entries until one had a value, and returns that value. */
  pop(): V | undefined {
    let value: V | undefined;
    while (value === undefined && this.slots.held !== 0) {
      const kept = this.slots.evict();
      value = this.#isPending(kept) ? kept.stale : (kept as V);
    }
    this.told?.tell(this.cache);
    return value;
  }

  #isPending(kept: unknown): kept is Pending<V> {
    return this.#hasFetched && kept instanceof Pending;
  }

  #trackAges(): Ages {
    const purge = this.cache.ttlAutopurge ? this.expire.bind(this) : undefined;
    return (this.ages = new Ages(this.cache, this.perf, purge));
  }

  #getStale(slot: number, options: Getting<K, V> | undefined): V | undefined {
    const status = options?.status;
    const value = (options?.allowStale ?? this.cache.allowStale) ? this.valueAt(slot) : undefined;
    const pending = this.pendingAt(slot);
    if (status) {
      status.get = pending ? 'stale-fetching' : 'stale';
      if (value !== undefined) status.returnedStale = true;
    }
    if (!pending && !(options?.noDeleteOnStaleGet ?? this.cache.noDeleteOnStaleGet)) {
      this.expire(slot);
    }
    return value;
  }

  /** Returns the size of a value, 0 if the cache has no sizes. */
  #sizeOf(key: K, kept: V | Pending<V>, options: SetOptions<K, V> | undefined): number {
    const calculate = options?.sizeCalculation ?? this.cache.sizeCalculation;
    if (this.sizes === undefined) {
      if (options?.size || calculate) {
        throw wrongType('cannot set size without setting maxSize or maxEntrySize on cache');
      }
      return 0;
    }
    const given = options?.size;
    if (isPositive(given) || this.#isPending(kept)) {
      return isPositive(given) ? given : this.cache.backgroundFetchSize;
    }
    if (typeof calculate !== 'function') {
      throw wrongType('beside maxSize or maxEntrySize give size, or a function sizeCalculation');
    }
    const size = calculate(kept, key);
    if (!isPositive(size)) {
      throw wrongType(`sizeCalculation gave ${String(size)}; give a positive integer`);
    }
    return size;
  }

  /** Replaces the value in `slot`. Returns whether its key is still held. */
  #exchange(
    slot: number,
    kept: V | Pending<V>,
    size: number,
    options: SetOptions<K, V> | undefined,
    ended: Pending<V> | undefined,
  ): boolean {
    const value = this.valueAt(slot);
    const pending = this.pendingAt(slot);
    if (pending !== undefined && pending !== ended) {
      this.told?.ended(pending.controller, 'replaced');
    }
    if (this.told && value !== kept && !(options?.noDisposeOnSet ?? this.cache.noDisposeOnSet)) {
      this.told.left(value, this.keyAt(slot), 'set');
    }
    if (options?.status && value !== undefined && (pending || value !== kept)) {
      options.status.oldValue = value;
    }
    this.#weigh(slot, 0);
    return this.slots.exchange(slot, kept, size);
  }

  /** Tells `onInsert` and the status of a value that was stored in the place of `before`. */
  #report(slot: number, before: V | undefined, status: LRUStatus<K, V> | undefined): void {
    const value = this.valueAt(slot) as V;
    const set = before === undefined ? 'add' : before === value ? 'update' : 'replace';
    if (this.pendingAt(slot) === undefined) {
      this.told?.came(value, this.keyAt(slot), set);
    }
    if (status) {
      const sizes = this.sizes && { entrySize: this.sizes[slot], totalCalculatedSize: this.weight };
      Object.assign(status, { set }, sizes);
      this.ages?.report(slot, status);
    }
  }

  #weigh(slot: number, size: number): void {
    if (this.sizes !== undefined) {
      this.weight += size - (this.sizes[slot] ?? 0);
      this.sizes[slot] = size;
    }
  }

  #leave(slot: number, reason: DisposeReason): void {
    if (this.told !== undefined) {
      const pending = this.pendingAt(slot);
      if (pending !== undefined) {
        this.told.ended(pending.controller, reason === 'evict' ? 'evicted' : 'deleted');
      }
      this.told.left(this.valueAt(slot), this.keyAt(slot), reason);
    }
    this.#weigh(slot, 0);
    this.ages?.arm(slot, 0);
  }
}
