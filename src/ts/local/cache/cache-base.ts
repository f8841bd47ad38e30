/**
 * The parts of a cache that do not concern single entries: clearing, iteration, hooks, events,
 * statistics, start and end.
 */

import { Callbacks } from '../store/callbacks.js';
import { copyOf } from '../../base/clone.js';
import { NO_COUNTS, snapshot, type Metrics } from '../store/counts.js';
import { CacheError, wrongType } from '../../base/errors.js';
import { HOST, type ExtensionHost } from '../../base/extension.js';
import { Hooks, type Host } from './hooks.js';
import { hostOf } from '../store/extension-host.js';
import { checkPair } from '../../base/inputs.js';
import { LazyNamespace, type Lazy } from './lazy-namespace.js';
import { LazyStore } from '../store/lazy-store.js';
import { readTags } from '../store/lifetime.js';
import { stackOf } from '../../base/mapped-calls.js';
import { needFunction, readOptions, type Config } from '../../base/options.js';
import type { Namespace } from '../store/namespace.js';
import type { StoreView } from './namespace-store.js';
import { Subscriptions } from '../store/subscriptions.js';
import type { CacheEvents, CacheOptions, CacheStats, Key, SyncCache } from '../../base/types.js';
import { warnOnce } from '../../base/warning.js';

/** The internals of a cache. */
export interface Inside<V> extends Host<V> {
  readonly callbacks: Callbacks<V>;
  readonly lazy: Lazy<V>;
  /** The store of the whole cache, of which a namespace is a part. */
  readonly root: LazyStore<V>;
  /** Prefix of the keys of this namespace in the store; `''` for a cache. */
  readonly prefix: string;
  readonly hooks: Hooks<V>;
}

/** Returns the internals of a cache to modules of this package; not exported to users. */
export let insideOf: <V>(cache: CacheBase<V>) => Inside<V>;

/** Passed to the constructor in place of options to make a namespace. */
export class View<V> {
  readonly of: Inside<V>;
  readonly config: Config<V>;
  readonly namespace: Namespace;

  constructor(of: Inside<V>, config: Config<V>, namespace: Namespace) {
    this.of = of;
    this.config = config;
    this.namespace = namespace;
  }
}

/** How many entries `console.log` shows of a cache: as many as Node shows of a Map. */
const SHOWN_MAX = 100;
/** The caches that are being shown, to detect cycles. */
const shown = new Set<unknown>();

/** The hooks of a class that does not override them. */
export let plainPreSet: unknown;
export let plainPostGet: unknown;

const COME = 'iterate with for await, or use cache.sync';

/** The base of {@link TTLCache}; not for use by itself. */
export abstract class CacheBase<V> implements AsyncDisposable {
  readonly #inside: Inside<V>;

  static {
    insideOf = (cache) => cache.#inside;
    plainPreSet = this.prototype.preSet;
    plainPostGet = this.prototype.postGet;
    // For `tidecache/metrics`, which does not import this class.
    const metrics = function (this: CacheBase<unknown>): Metrics {
      const { config, lazy, callbacks, prefix } = this.#inside;
      const counts = lazy.closed ? NO_COUNTS : lazy.counts();
      return { name: config.name, counts, of: callbacks, prefix };
    };
    // For `tidecache/persist`, which does not import this class.
    const host = async function (this: CacheBase<unknown>): Promise<ExtensionHost> {
      const { prefix, root } = this.#inside;
      if (prefix !== '') {
        throw wrongType('the cache is a namespace; give the cache that it is a part of');
      }
      return hostOf(await root.ready());
    };
    // For adapters: the TTL of an entry that their host wants kept; `undefined`: `defaultTtl`.
    const forEver = function (this: object): number | undefined {
      // Not for an object that only inherits from a cache.
      if (!(#inside in this) || this.#inside.config.hasOwnTtl) {
        return undefined;
      }
      const { config, root } = this.#inside;
      if (Math.min(root.maxSize, config.maxWeight) < Infinity) {
        return Infinity;
      }
      warnOnce('entries without a TTL end after 5 minutes; give maxSize, maxWeight or defaultTtl');
      return undefined;
    };
    // For `console.log` in Node, Deno and Bun.
    const show = function (
      this: CacheBase<unknown>,
      depth: number | null,
      options: object,
      inspect: (shown: unknown, options: object) => string,
    ): string {
      // A Proxy, or an object that only inherits from a cache.
      if (!(#inside in this)) {
        return inspect(this, { ...options, customInspect: false });
      }
      const title = `${this.constructor.name}(${this.size})`;
      // A value may refer to the cache that holds it.
      if (shown.has(this) || (depth !== null && depth < 0)) {
        return `[${title}]`;
      }
      shown.add(this);
      try {
        const held = new Map<string, unknown>();
        for (const [key, value] of this.#inside.lazy.store?.entries() ?? []) {
          if (held.set(key, value).size === SHOWN_MAX) {
            break;
          }
        }
        return `${title} ${inspect(held, { ...options, depth })}`;
      } finally {
        shown.delete(this);
      }
    };
    Object.defineProperties(this.prototype, {
      // Not an accessor of the class, so that a subclass may have a field of this name.
      maxSize: {
        get(this: CacheBase<unknown>) {
          return this.#inside.root.maxSize;
        },
        set(this: CacheBase<unknown>, maxSize: number | undefined) {
          if (maxSize !== undefined) {
            this.#inside.root.maxSize = maxSize;
          }
        },
      },
      [Symbol.for('nodejs.util.inspect.custom')]: { value: show },
      [Symbol.for('tidecache.metrics')]: { value: metrics },
      [Symbol.for('tidecache.forEver')]: { value: forEver },
      [HOST]: { value: host },
    });
  }

  constructor(options: CacheOptions<V> = {}) {
    const view = options instanceof View ? (options as View<V>) : undefined;
    const config = view?.config ?? readOptions(options, copyOf);
    if (config.storage !== undefined && typeof options.clone === 'function') {
      warnOnce('a storage of bytes never calls clone');
    }
    const callbacks = view?.of.callbacks ?? new Callbacks(config);
    const root = view?.of.root ?? new LazyStore(config, callbacks);
    const namespace = view?.namespace ?? callbacks.namespace;
    const lazy = view === undefined ? root : new LazyNamespace(root, namespace, config);
    const host: Host<V> = {
      config,
      shared: namespace,
      atOnce: () => lazy.atOnce(),
      ready: () => lazy.ready(),
      afterRemoval: (result) => root.afterRemoval(result),
      isHooked: () => this.preSet !== plainPreSet || this.postGet !== plainPostGet,
      preSet: async (key, value) => {
        const changed = await this.preSet(key, value);
        return changed === undefined ? value : changed;
      },
      postGet: async (key, value) => this.postGet(key, value),
    };
    const { prefix } = namespace;
    // A spread would give each cache a shape of its own.
    this.#inside = Object.assign(host, { callbacks, lazy, root, prefix, hooks: new Hooks(host) });
  }

  /**
   * The same cache without Promises.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: the class overrides `preSet` or `postGet`, which
   * may be asynchronous. `ERR_CACHE_WASM`: the module is not compiled yet; `await init()` first.
   */
  get sync(): SyncCache<V> {
    if (this.#inside.isHooked()) {
      throw new CacheError(
        'ERR_CACHE_UNSUPPORTED',
        `${this.constructor.name} overrides preSet or postGet, which may wait; await its methods`,
      );
    }
    return this.#inside.lazy.open();
  }

  /**
   * Most entries that the cache holds, those of all namespaces included. Set it to resize the
   * cache: surplus entries are evicted at once.
   * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: neither a whole number of at least 1 nor
   * `Infinity`.
   */
  declare maxSize: number;

  /**
   * Number of valid entries; 0 once closed. O(1) unless some have expired since the last sweep,
   * then O(n).
   */
  get size(): number {
    return this.#inside.lazy.store?.size ?? 0;
  }

  /** Whether {@link close} was called. */
  get closed(): boolean {
    return this.#inside.lazy.closed;
  }

  /** Returns the counters, frozen. @throws {CacheError} `ERR_CACHE_CLOSED`, `ERR_CACHE_WASM` */
  getStats(): CacheStats {
    return snapshot(this.#inside.lazy.counts(), this.#inside.shared.before);
  }

  /** Sets the counters to zero. @throws {CacheError} `ERR_CACHE_CLOSED` */
  resetStats(): void {
    this.#inside.shared.before = this.#inside.lazy.counts();
  }

  /** Calls `listener` at each event. Returns a function that ends this. */
  on<E extends keyof CacheEvents<V>>(
    event: E,
    listener: (payload: CacheEvents<V>[E]) => void,
  ): () => void {
    return this.#inside.callbacks.on(event, listener, this.#inside.prefix);
  }

  /**
   * Calls `listener` after the value of `key` has come, changed or gone, for whatever reason, also
   * when its TTL ends. Returns a function that ends this. It fits React's `useSyncExternalStore`.
   *
   * ```ts
   * const end = users.subscribe('ada', () => show(users.sync.peek('ada')));
   * ```
   */
  subscribe(key: Key, listener: () => void): () => void {
    checkPair(key, null);
    needFunction(listener, 'the listener');
    const { callbacks, prefix, root } = this.#inside;
    callbacks.subscriptions ??= new Subscriptions(root, callbacks);
    return callbacks.subscriptions.add(prefix + key, listener);
  }

  /** Removes all entries in one step. Counters stay. */
  async clear(): Promise<void> {
    (this.#inside.atOnce() ?? (await this.#inside.ready())).clear();
    return this.#inside.root.afterRemoval(undefined);
  }

  /** Removes all entries with one of these tags, in all namespaces; resolves with their number. */
  async invalidateTags(...tags: string[]): Promise<number> {
    const wanted = readTags(tags);
    const store = this.#inside.atOnce() ?? (await this.#inside.ready());
    return this.#inside.root.afterRemoval(store.invalidateTags(wanted));
  }

  /** Resolves with all valid entries, in no particular order. `postGet` is not called. */
  async items(): Promise<[Key, V][]> {
    const store = this.#inside.atOnce() ?? (await this.#inside.ready());
    return [...store.entries()];
  }

  /**
   * Iterates over the valid entries. Entries that are added or removed meanwhile may be missing.
   */
  entries(): AsyncIterableIterator<[Key, V]> {
    return this.#walk((store) => store.entries());
  }

  /** Iterates over the keys of valid entries. */
  keys(): AsyncIterableIterator<Key> {
    return this.#walk((store) => store.keys());
  }

  /** The same as {@link entries}. */
  [Symbol.asyncIterator](): AsyncIterableIterator<[Key, V]> {
    return this.entries();
  }

  /** Loads the cache, as the first use does, and resumes sweeping after {@link stop}. */
  async start(): Promise<void> {
    await this.#inside.lazy.start();
  }

  /** Stops sweeping until {@link start}. Entries stay, and expired ones are still misses. */
  async stop(): Promise<void> {
    this.#inside.lazy.stop();
  }

  /**
   * Resolves when `persist` has stored all changes so far, those of all namespaces included;
   * without `persist`, at once.
   *
   * ```ts
   * await settings.set('language', 'de');
   * await settings.flush();
   * location.reload();
   * ```
   * @throws {CacheError} `ERR_CACHE_CALLBACK`: the store has failed; its error is the `cause`.
   */
  async flush(): Promise<void> {
    await this.#inside.root.flush();
  }

  /**
   * Closes the cache: removes its entries (reason `cleared`) and frees its timer and WebAssembly
   * memory.
   */
  async close(): Promise<void> {
    await this.#inside.lazy.close();
  }

  /** The same as {@link close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Returns an asynchronous iterator. A synchronous loop over it gets an error or a warning. */
  #walk<T>(of: (store: StoreView<V>) => Iterable<T>): AsyncIterableIterator<T> {
    const { atOnce, ready } = this.#inside;
    const walk = (async function* () {
      yield* of(atOnce() ?? (await ready()));
    })();
    const refuse = (): Iterator<T> => {
      // `Array.from` got no entries in earlier versions, and still gets none, with a warning. So
      // does every caller if the engine does not show which one it is.
      if (/^.*(?:$|\n.*from \()/.test(stackOf(refuse))) {
        warnOnce(COME);
        return [].values();
      }
      throw wrongType(COME);
    };
    return Object.assign(walk, { [Symbol.iterator]: refuse });
  }

  /**
   * Called with each value before it is stored; the result is stored instead, unless it is
   * `undefined`. Override it in a subclass. It runs for `set`, `setMany`, transactions and wrapped
   * functions, and for one key in the order of the calls.
   */
  protected preSet(key: Key, value: V): V | void | Promise<V | void>;
  protected preSet(): undefined {
    return undefined;
  }

  /**
   * Called with the value of each `get` and `getMany`; the result is returned instead, `undefined`
   * as a miss. Override it in a subclass. For one key it runs in the order of the calls.
   */
  protected postGet(_key: Key, value: V | undefined): V | undefined | Promise<V | undefined> {
    return value;
  }
}
