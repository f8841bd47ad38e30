/**
 * Reads and writes through the hooks of a subclass. For each key they run in the order of the
 * calls.
 */

import { checkPair } from '../../base/inputs.js';
import { readLifetime } from '../store/lifetime.js';
import type { Config } from '../../base/options.js';
import type { Namespace } from '../store/namespace.js';
import type { StoreView } from './namespace-store.js';
import type { SetHow } from '../../base/types.js';

/** The part of a cache that transactions and loads use. */
export interface Host<V> {
  readonly config: Config<V>;
  readonly shared: Namespace;
  atOnce(): StoreView<V> | undefined;
  ready(): Promise<StoreView<V>>;
  /** Returns the `result` of a removal, or a Promise of it if the removal has to be stored. */
  afterRemoval<R>(result: R): R | Promise<R>;
  /** Whether a subclass overrides a hook. */
  isHooked(): boolean;
  /** Resolves with the value to store. */
  preSet(key: string, value: V): Promise<V>;
  /** Resolves with the value to return. */
  postGet(key: string, value: V | undefined): Promise<V | undefined>;
}

/** Runs the hooks of one cache. */
export class Hooks<V> {
  readonly #host: Host<V>;

  constructor(host: Host<V>) {
    this.#host = host;
  }

  /** Reads a value and resolves with the result of `postGet`. */
  get(store: StoreView<V>, key: string): Promise<V | undefined> {
    return this.#host.shared.gets.run(key, async () => this.#host.postGet(key, store.get(key)));
  }

  /** Stores the result of `preSet`, unless the key is deleted meanwhile. */
  async set(
    store: StoreView<V>,
    key: string,
    value: V,
    ttlOrOptions: SetHow | undefined,
  ): Promise<boolean> {
    readLifetime(this.#host.config, ttlOrOptions);
    checkPair(key, value);
    const watch = store.watch(key);
    const { deletes } = watch;
    try {
      return await this.#host.shared.sets.run(key, async () => {
        const stored = await this.#host.preSet(key, value);
        return watch.deletes === deletes && store.set(key, stored, ttlOrOptions);
      });
    } finally {
      store.unwatch(key);
    }
  }

  /** Stores the result of `updater`. Repeats this if the key is written meanwhile. */
  update(
    store: StoreView<V>,
    key: string,
    updater: (old: V | undefined) => V,
    options: SetHow | undefined,
  ): Promise<V | undefined> {
    return this.#host.shared.sets.run(key, async () => {
      const watch = store.watch(key);
      try {
        for (;;) {
          const { writes, deletes } = watch;
          const made = updater(await this.#host.postGet(key, store.peek(key)));
          checkPair(key, made);
          const stored = await this.#host.preSet(key, made);
          if (watch.writes === writes && watch.deletes === deletes) {
            return store.set(key, stored, options)
              ? stored
              : await this.#host.postGet(key, store.peek(key));
          }
        }
      } finally {
        store.unwatch(key);
      }
    });
  }
}
