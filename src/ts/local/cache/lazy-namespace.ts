/** The store of a namespace, created when the store of its cache is. */

import { NO_COUNTS, type Counts } from '../store/counts.js';
import { named } from '../../base/errors.js';
import type { LazyStore } from '../store/lazy-store.js';
import type { Config } from '../../base/options.js';
import { NamespaceStore, type StoreView } from './namespace-store.js';
import type { Namespace } from '../store/namespace.js';
import type { Store } from '../store/store.js';

/** The store of a cache or namespace, which may not exist yet. */
export interface Lazy<V> {
  readonly store: StoreView<V> | undefined;
  readonly closed: boolean;
  open(): StoreView<V>;
  atOnce(): StoreView<V> | undefined;
  ready(): Promise<StoreView<V>>;
  counts(): Counts;
  start(): Promise<void>;
  stop(): void;
  close(): Promise<void>;
}

named(NamespaceStore, 'SyncCache');

/** The store of a namespace. Sweeping and closing affect the whole cache. */
export class LazyNamespace<V> implements Lazy<V> {
  #store: NamespaceStore<V> | undefined;
  readonly #lazy: LazyStore<V>;
  readonly #namespace: Namespace;
  readonly #config: Config<V>;

  constructor(lazy: LazyStore<V>, namespace: Namespace, config: Config<V>) {
    this.#lazy = lazy;
    this.#namespace = namespace;
    this.#config = config;
  }

  get store(): NamespaceStore<V> | undefined {
    return this.#of(this.#lazy.store);
  }

  get closed(): boolean {
    return this.#lazy.closed;
  }

  open(): NamespaceStore<V> {
    return this.#of(this.#lazy.open());
  }

  atOnce(): NamespaceStore<V> | undefined {
    return this.#of(this.#lazy.atOnce());
  }

  async ready(): Promise<NamespaceStore<V>> {
    return this.#of(await this.#lazy.ready());
  }

  counts(): Counts {
    return this.#lazy.isUnused() ? NO_COUNTS : this.open().counts();
  }

  start(): Promise<void> {
    return this.#lazy.start();
  }

  stop(): void {
    this.#lazy.stop();
  }

  async close(): Promise<void> {
    // A namespace is closed with its cache.
  }

  #of<S extends Store<V> | undefined>(store: S): NamespaceStore<V> | (S & undefined) {
    return store && (this.#store ??= new NamespaceStore(store, this.#namespace, this.#config));
  }
}
