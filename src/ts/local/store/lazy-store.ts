/** Creates the store of a cache at its first use, because that compiles the module. */

import type { Callbacks } from './callbacks.js';
import { closedError } from '../slots/closed-index.js';
import { NO_COUNTS, type Counts } from './counts.js';
import { CacheError, named } from '../../base/errors.js';
import type { Extension } from '../../base/extension.js';
import { hostOf } from './extension-host.js';
import { checkCount, type Config } from '../../base/options.js';
import { Store } from './store.js';
import { core, startCore } from '../../wasm/core.js';

named(Store, 'SyncCache');

/** More microtasks than a call needs to continue after the store was loaded. */
const STEPS = 8;

/** Resolves when the calls that have waited for the store have taken effect. */
async function afterWaitingCalls(): Promise<void> {
  for (let step = 0; step < STEPS; step++) {
    await Promise.resolve();
  }
}

/** A store that is created at its first use. */
export class LazyStore<V> {
  /** The store, from its creation until it is closed. */
  store: Store<V> | undefined;
  closed = false;
  readonly #config: Config<V>;
  readonly #callbacks: Callbacks<V>;
  /** The extension of the option `persist`. */
  readonly #persist: Extension | undefined;
  #stopped = false;
  #starting: Promise<Store<V>> | undefined;

  constructor(config: Config<V>, callbacks: Callbacks<V>) {
    this.#config = config;
    this.#callbacks = callbacks;
    this.#persist = config.extensions.find((extension) => 'flush' in extension);
  }

  /** Returns the store; creates it synchronously if necessary. */
  open(): Store<V> {
    if (this.closed) {
      throw closedError();
    }
    if (this.store === undefined) {
      if (this.#isExtended()) {
        throw new CacheError(
          'ERR_CACHE_UNSUPPORTED',
          'sync has to wait until the cache is loaded; await cache.start() first',
        );
      }
      this.#compile();
      this.#publish(this.#make());
    }
    return this.store!;
  }

  /**
   * Returns the store if it can be created synchronously, so that calls take effect in their order.
   * Returns `undefined` if extensions have to load first, or if the engine compiles only
   * asynchronously: then use {@link ready}.
   */
  atOnce(): Store<V> | undefined {
    if (this.store !== undefined) {
      return this.store;
    }
    if (!this.closed) {
      if (this.#isExtended()) {
        return undefined;
      }
      try {
        this.#compile();
      } catch {
        return undefined;
      }
    }
    return this.open();
  }

  /**
   * Resolves with the store, which is compiled asynchronously if necessary. Calls that wait for
   * extensions get it even if {@link close} is called meanwhile.
   */
  async ready(): Promise<Store<V>> {
    if (!this.closed) {
      if (this.#isExtended()) {
        return this.store ?? (await (this.#starting ??= this.#extend()));
      }
      await this.#compileLater();
    }
    return this.open();
  }

  /** Starts the extensions one after the other. Until then only they can use the store. */
  async #extend(): Promise<Store<V>> {
    try {
      await this.#compileLater();
      const store = this.#make();
      const host = hostOf(store as Store<unknown>);
      for (const extension of this.#config.extensions) {
        await extension.start(host);
      }
      // `maxSize` may have changed meanwhile.
      store.table.resize();
      if (!this.closed) {
        this.#publish(store);
        // Only now can subscribers read what was restored.
        this.#callbacks.subscriptions?.note(undefined);
        this.#callbacks.run();
      }
      return store;
    } finally {
      this.#starting = undefined;
    }
  }

  #make(): Store<V> {
    return new Store(this.#config, this.#callbacks);
  }

  #isExtended(): boolean {
    return this.#config.extensions.length !== 0;
  }

  #publish(store: Store<V>): void {
    this.store = store;
    if (this.#stopped) {
      store.table.stopSweeping();
    }
  }

  /** Most entries that the cache holds. Surplus entries are evicted at once. */
  get maxSize(): number {
    return this.#config.maxSize;
  }

  set maxSize(maxSize: number) {
    checkCount(maxSize, 'maxSize', 1);
    this.#config.maxSize = maxSize;
    this.store?.table.resize();
  }

  /** Returns the counters. Creates no store for that. */
  counts(): Counts {
    return this.isUnused() ? NO_COUNTS : this.open().counts();
  }

  /** Creates the store if necessary, and resumes sweeping. */
  async start(): Promise<void> {
    this.#stopped = false;
    (this.atOnce() ?? (await this.ready())).table.startSweeping();
  }

  /** Stops sweeping, also of a store that is created later. */
  stop(): void {
    this.#stopped = true;
    this.store?.table.stopSweeping();
  }

  /** Returns the `result` of a removal, or a Promise of it if the removal has to be stored. */
  afterRemoval<R>(result: R): R | Promise<R> {
    return this.#persist?.afterRemoval?.()?.then(() => result) ?? result;
  }

  /** Resolves when all changes so far are stored, also those of calls that wait for the store. */
  async flush(): Promise<void> {
    if (this.atOnce() === undefined) {
      await this.ready();
      await afterWaitingCalls();
    }
    await this.#persist?.flush?.();
  }

  /**
   * Closes the store, after calls that wait for its extensions. Resolves when the extensions have
   * ended.
   */
  async close(): Promise<void> {
    if (!this.closed) {
      this.closed = true;
      let { store } = this;
      this.store = undefined;
      if (this.#starting !== undefined) {
        store = await this.#starting.catch(() => undefined);
        await afterWaitingCalls();
      }
      const ends = this.#config.extensions.map((extension) => extension.close());
      store?.close();
      await Promise.all(ends);
    }
  }

  /** Whether the store was neither created nor closed. */
  isUnused(): boolean {
    return this.store === undefined && !this.closed;
  }

  async #compileLater(): Promise<void> {
    await startCore();
    await this.#config.storage?.start();
  }

  #compile(): void {
    core.compileSync();
    this.#config.storage?.startSync();
  }
}
