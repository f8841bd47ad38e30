/**
 * The part of a store that belongs to one namespace, with the methods of a store. Keys get the
 * namespace's prefix. Counters are updated in the namespace and in the store.
 */

import type { Counts } from '../store/counts.js';
import type { FoundEntry } from '../store/extras.js';
import { wrongKey } from '../../base/errors.js';
import { checkPair } from '../../base/inputs.js';
import { readLifetime, type Lifetime } from '../store/lifetime.js';
import type { Config } from '../../base/options.js';
import type { Namespace } from '../store/namespace.js';
import type { Prepared } from '../store/lifetime.js';
import type { Store } from '../store/store.js';
import type { Entry, RemovalReason, SetHow } from '../../base/types.js';

/** The synchronous methods that stores of caches and namespaces share. */
export type StoreView<V> = Pick<
  Store<V>,
  Exclude<keyof NamespaceStore<V>, 'namespace' | 'store' | 'config' | 'inside'>
>;

/** The store of a namespace. */
export class NamespaceStore<V> {
  readonly store: Store<V>;
  readonly namespace: Namespace;
  readonly config: Config<V>;

  constructor(store: Store<V>, namespace: Namespace, config: Config<V>) {
    this.store = store;
    this.namespace = namespace;
    this.config = config;
  }

  get callbacks(): Store<V>['callbacks'] {
    return this.store.callbacks;
  }

  get writes(): Store<V>['writes'] {
    return this.store.writes;
  }

  get table(): Store<V>['table'] {
    return this.store.table;
  }

  /** O(n) in the number of its entries. */
  get size(): number {
    return this.table.closed ? 0 : [...this.keys()].length;
  }

  get(key: string): V | undefined {
    return this.counted(this.store.get(this.inside(key)));
  }

  take(key: string): V | undefined {
    return this.counted(this.store.take(this.inside(key)));
  }

  set(key: string, value: V, ttlOrOptions?: SetHow): boolean {
    const lifetime = readLifetime(this.config, ttlOrOptions);
    const isSet = this.writes.put(this.prepare(key, value, lifetime), this.table.exactNow());
    this.callbacks.run();
    return isSet;
  }

  has(key: string): boolean {
    return this.store.has(this.inside(key));
  }

  peek(key: string): V | undefined {
    return this.store.peek(this.inside(key));
  }

  getEntry(...given: Parameters<Store<V>['getEntry']>): Entry<V> | undefined {
    // That method checks the options and calls `entry`.
    return this.store.getEntry.apply(this, given);
  }

  delete(key: string): boolean {
    return this.store.delete(this.inside(key));
  }

  clear(): void {
    this.store.clearNamespace(this.namespace.prefix);
  }

  *keys(): IterableIterator<string> {
    for (const [key] of this.entries()) {
      yield key;
    }
  }

  entries(): IterableIterator<[string, V]> {
    return this.store.entriesOf(this.namespace.prefix);
  }

  touch(key: string, ttl: number): boolean {
    return this.store.touch(this.inside(key), ttl);
  }

  entry(key: string, touch: boolean, allowStale?: boolean): Entry<V> | undefined {
    const entry = this.store.entry(this.inside(key), touch, allowStale);
    if (touch) {
      this.counted(entry);
    }
    return entry && { ...entry, key };
  }

  expire(key: string): boolean {
    return this.store.expire(this.inside(key));
  }

  invalidateTags(tags: readonly string[]): number {
    return this.store.invalidateTags(tags);
  }

  increment(key: string, by: number, lifetime: Lifetime): V {
    return this.store.increment(this.inside(key), by, lifetime);
  }

  holds(key: string): boolean {
    return this.store.holds(this.inside(key));
  }

  discard(key: string, reason?: RemovalReason): boolean {
    return this.store.discard(this.inside(key), reason);
  }

  prepare(key: string, value: V, lifetime: Lifetime): Prepared<V> {
    checkPair(key, value);
    return this.store.prepare(this.inside(key), value, lifetime);
  }

  watch(key: string): ReturnType<Store<V>['watch']> {
    return this.store.watch(this.inside(key));
  }

  unwatch(key: string): void {
    this.store.unwatch(this.inside(key));
  }

  held(key: string): FoundEntry<V> | undefined {
    return this.store.held(this.inside(key));
  }

  fail(key: string, error: unknown, span: number): void {
    this.store.fail(this.inside(key), error, span);
  }

  reportLoad(key: string, error: unknown): void {
    this.store.reportLoad(this.inside(key), error);
  }

  noteHit(key: string, slot: number, now: number, state: 'fresh' | 'stale'): void {
    this.namespace.counts.hits++;
    this.store.noteHit(this.inside(key), slot, now, state);
  }

  noteMiss(key: string): void {
    this.namespace.counts.misses++;
    this.store.noteMiss(this.inside(key));
  }

  count(counter: Parameters<Store<V>['count']>[0]): void {
    this.namespace.counts[counter]++;
    this.store.count(counter);
  }

  counts(): Counts {
    const { wasmBytes } = this.store.counts();
    let weight = 0;
    for (const [key, value] of this.entries()) {
      weight += this.writes.weigh(this.inside(key), value);
    }
    return { ...this.namespace.counts, items: this.size, weight, wasmBytes };
  }

  /** Counts a read with the result `found`, and returns it. */
  private counted<T>(found: T): T {
    this.namespace.counts[found === undefined ? 'misses' : 'hits']++;
    return found;
  }

  /** Returns the key in the store. */
  inside(key: string): string {
    if (typeof key !== 'string') {
      throw wrongKey(key);
    }
    return this.namespace.prefix + key;
  }
}
