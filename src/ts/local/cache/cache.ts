/**
 * `TTLCache`: the store behind Promises, with hooks. `await cache.get(key)` calls the store at
 * once, unless a subclass overrides a hook. Then the hooks of one key run one after the other, in
 * the order of the calls, so that a slow one cannot reorder two sets. A `delete` or `clear` does
 * not wait for them, and cancels the sets of its keys whose hooks still run.
 */

import { CacheBase, insideOf, plainPostGet, plainPreSet, View } from './cache-base.js';
import { CacheKeyError, describe, named, wrongNumber } from '../../base/errors.js';
import { asOptions, checkPair, readKeys, readPairs } from '../../base/inputs.js';
import { defaultsOf, lifetimeOf, readLifetime, unconditional } from '../store/lifetime.js';
import type { BatchLoader, IfUnknown, Loaded, Loader } from './load-types.js';
import type { LoaderOf, LoadHow, LoadOptions } from './load-types.js';
import { Loads } from './loads.js';
import { checkNames, needFunction, readString } from '../../base/options.js';
import type { StoreView } from './namespace-store.js';
import { namespacesOf } from '../store/namespaces.js';
import { runTransaction, StoreTransaction } from './transaction.js';
import type {
  CacheOptions,
  Duration,
  Entry,
  Key,
  Operations,
  SetHow,
  SetOptions,
  Transaction,
  TransactionOptions,
  Version,
} from '../../base/types.js';
import { isAdded, unlessAdded } from '../../base/mapped-calls.js';
import { warnOnce } from '../../base/warning.js';

/**
 * A cache with lifetimes and a limited capacity.
 *
 * ```ts
 * const users = new TTLCache<User>({ defaultTtl: '5m', maxSize: 10_000 });
 * await users.set('ada', { name: 'Ada' });
 * await users.get('ada'); // { name: 'Ada' }
 * ```
 *
 * A miss is `undefined`; `null` is a value like any other. Wrong keys are a {@link CacheKeyError},
 * other wrong arguments a `TypeError` or `RangeError` with `code: 'ERR_CACHE_INVALID_ARGUMENT'`;
 * both change nothing. After {@link close} all methods reject with `ERR_CACHE_CLOSED`.
 */
export class TTLCache<V = unknown> extends CacheBase<V> implements Operations<V> {
  readonly #inside = insideOf<V>(this);
  /** The store, after the first `get`. Reading it here is faster than through `#inside`. */
  #store: StoreView<V> | undefined;
  #loads: Loads<V> | undefined;

  static {
    named(this, 'TTLCache');
  }

  /**
   * Creates a cache. The module is compiled and the timer starts at the first use.
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an option is unknown or has the wrong type.
   * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: an option is out of range.
   */
  constructor(options: CacheOptions<V> = {}) {
    super(options);
  }

  /** Resolves with the value, or `undefined` on a miss. Counts a hit or miss, and is a use. */
  get(key: Key): Promise<V | undefined>;
  /** The same, for callers that know the type of the value more exactly than the cache. */
  get<T extends V>(key: Key): Promise<T | undefined>;
  /** Resolves with the value, or `defaultValue` on a miss. Counts a hit or miss, and is a use. */
  get<D>(key: Key, defaultValue: D): Promise<V | D>;
  async get<D>(key: Key, defaultValue?: D, list?: unknown): Promise<V | D | undefined> {
    const store = this.#store ?? this.#atOnce();
    if (store === undefined || this.postGet !== plainPostGet) {
      // Without `await`, which would make the function slower even where it is not reached.
      return this.#getSlowly(key, defaultValue, list);
    }
    const value = store.get(key);
    return value === undefined && defaultValue !== undefined
      ? unlessAdded(key, defaultValue, list, TTLCache.prototype.get)
      : value;
  }

  /**
   * Resolves with the value. Counts a hit or miss, and is a use.
   * @throws {CacheKeyError} `ERR_CACHE_KEY_NOT_FOUND`: no valid entry is held.
   */
  async getOrThrow(key: Key): Promise<V> {
    const value = await this.get(key);
    if (value === undefined) {
      const message = `there is no live entry for ${describe(key)}`;
      throw new CacheKeyError('ERR_CACHE_KEY_NOT_FOUND', message, { key });
    }
    return value;
  }

  /**
   * Resolves with an entry and its deadline, or `undefined`; so a stored null differs from a miss.
   * Neither counted nor a use, unless `touch` is true. Returns a stale entry only if `allowStale`
   * is true. `postGet` is not called.
   */
  async getEntry(
    key: Key,
    options: { touch?: boolean; allowStale?: boolean } = {},
  ): Promise<Entry<V> | undefined> {
    return (this.#atOnce() ?? (await this.#ready())).getEntry(key, options);
  }

  /**
   * Stores a value; resolves with false if `ifAbsent` or `ifVersion` fails, or if it is heavier
   * than `maxWeight` (then an older value of the key is removed).
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `undefined` as value, or an unknown option.
   * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: the TTL is not more than 0.
   */
  async set(key: Key, value: V, ttlOrOptions?: SetHow): Promise<boolean> {
    const store = this.#atOnce() ?? (await this.#ready());
    return this.preSet === plainPreSet
      ? store.set(key, value, ttlOrOptions)
      : this.#inside.hooks.set(store, key, value, ttlOrOptions);
  }

  /** Whether a valid entry is held. Neither counted nor a use. */
  async has(key: Key): Promise<boolean> {
    const store = this.#atOnce() ?? (await this.#ready());
    return store.has(key);
  }

  /** Removes an entry; resolves with whether a valid one was held. */
  async delete(key: Key): Promise<boolean> {
    const store = this.#atOnce() ?? (await this.#ready());
    return this.#inside.root.afterRemoval(store.delete(key));
  }

  /**
   * Restarts the TTL of an entry, with the cache's default TTL or the given one; resolves with
   * false if no valid entry is held. Not a use.
   */
  touch(key: Key, ttl?: Duration | Date | { ttl?: Duration }): Promise<boolean>;
  async touch(key: Key, ttl?: SetHow, list?: unknown): Promise<boolean> {
    const given = asOptions(unlessAdded(key, ttl, list, TTLCache.prototype.touch));
    checkNames(given, ['ttl']);
    const span = lifetimeOf(this.#inside.config, given).ttl;
    const store = this.#atOnce() ?? (await this.#ready());
    return store.touch(key, span);
  }

  /** Removes an entry and resolves with its value, or `undefined`. Counts a hit or miss. */
  async take(key: Key): Promise<V | undefined> {
    const store = this.#atOnce() ?? (await this.#ready());
    return this.#inside.root.afterRemoval(store.take(key));
  }

  /** Resolves with a value or `undefined` for each key, in the order of the keys. */
  getMany(keys: Iterable<Key>): Promise<Map<Key, V | undefined>>;
  /** Resolves with a value or `defaultValue` for each key, in the order of the keys. */
  getMany<D>(keys: Iterable<Key>, defaultValue: D): Promise<Map<Key, V | D>>;
  async getMany<D>(
    keys: Iterable<Key>,
    given?: D,
    list?: unknown,
  ): Promise<Map<Key, V | D | undefined>> {
    const defaultValue = unlessAdded(keys, given, list, TTLCache.prototype.getMany);
    const wanted = readKeys(keys);
    const store = this.#atOnce() ?? (await this.#ready());
    const found = new Map<Key, V | D | undefined>();
    if (this.#inside.isHooked()) {
      const values = await Promise.all(wanted.map((key) => this.get(key, defaultValue)));
      wanted.forEach((key, at) => found.set(key, values[at]));
      return found;
    }
    for (const key of wanted) {
      const value = store.get(key);
      found.set(key, value === undefined ? defaultValue : value);
    }
    return found;
  }

  /**
   * Stores several values; if one of them is invalid, none. If they fit into the cache together,
   * all of them are held afterwards; else some are missing, as after single sets. If a subclass
   * overrides a hook, each value is stored on its own when its hook has finished.
   */
  async setMany(
    entries: Iterable<readonly [Key, V]> | Readonly<Record<string, V>>,
    ttlOrOptions?: SetHow,
  ): Promise<void> {
    const pairs = readPairs(entries);
    const store = this.#atOnce() ?? (await this.#ready());
    const lifetime = readLifetime(this.#inside.config, ttlOrOptions);
    if (this.#inside.isHooked()) {
      for (const [key, value] of pairs) {
        checkPair(key, value);
      }
      await Promise.all(pairs.map(([key, value]) => this.set(key, value, ttlOrOptions)));
      return;
    }
    const ready = pairs.map(([key, value]) => store.prepare(key, value, lifetime));
    store.writes.reserve(ready);
    store.writes.putAll(ready, store.table.exactNow());
    store.callbacks.run();
  }

  /** Removes several entries; resolves with how many valid ones were held. */
  async deleteMany(keys: Iterable<Key>): Promise<number> {
    const wanted = readKeys(keys);
    const store = this.#atOnce() ?? (await this.#ready());
    return this.#inside.root.afterRemoval(wanted.filter((key) => store.delete(key)).length);
  }

  /**
   * Resolves with the value that is held, else with the result of `loader`, which is stored.
   * Concurrent calls for a key share one load. If it fails, all of them reject.
   *
   * ```ts
   * const user = await users.getOrSet('ada', ({ signal }) => db.user('ada', { signal }), {
   *   ttl: '1m', staleWhileRevalidate: '10m', tags: ['users'],
   * });
   * ```
   * @throws {CacheLoadError} `ERR_CACHE_LOAD_TIMEOUT`: the load took longer than `timeout`. Errors
   * of the loader are passed on as they are.
   */
  getOrSet<R extends V>(
    this: IfUnknown<V>,
    key: Key,
    loader: LoaderOf<V, R>,
    options?: LoadHow<R & {}>,
  ): Promise<R>;
  getOrSet(key: Key, loader: Loader<V>, options?: LoadHow<V>): Promise<V>;
  /** The same, with a loader that may find nothing. */
  getOrSet(
    key: Key,
    loader: LoaderOf<V, V | undefined>,
    options?: LoadHow<V>,
  ): Promise<V | undefined>;
  // TypeScript's `ReturnType` uses the last signature, so the oldest one stays last.
  // eslint-disable-next-line @typescript-eslint/unified-signatures
  getOrSet(key: Key, loader: Loader<V>, options?: LoadOptions<V>): Promise<V>;
  async getOrSet(key: Key, loader: Loader<V>, options?: LoadHow<V>): Promise<V> {
    return (await this.#load(key, loader, options)).value;
  }

  /** The same as {@link getOrSet}, with the source of the value. */
  getOrSetEntry<R extends V>(
    this: IfUnknown<V>,
    key: Key,
    loader: LoaderOf<V, R>,
    options?: LoadHow<R & {}>,
  ): Promise<Loaded<R>>;
  getOrSetEntry(key: Key, loader: Loader<V>, options?: LoadHow<V>): Promise<Loaded<V>>;
  getOrSetEntry(
    key: Key,
    loader: LoaderOf<V, V | undefined>,
    options?: LoadHow<V>,
  ): Promise<Loaded<V | undefined>>;
  // eslint-disable-next-line @typescript-eslint/unified-signatures
  getOrSetEntry(key: Key, loader: Loader<V>, options?: LoadOptions<V>): Promise<Loaded<V>>;
  async getOrSetEntry(key: Key, loader: Loader<V>, options?: LoadHow<V>): Promise<Loaded<V>> {
    return this.#load(key, loader, options);
  }

  /**
   * {@link getOrSet} for several keys, with one call of `loader` for those that are neither held
   * nor being loaded. Resolves with a value or `undefined` for each key, in the order of the keys.
   *
   * ```ts
   * const found = await users.getOrSetMany(['ada', 'alan'], (missing) => db.usersById(missing));
   * ```
   */
  getOrSetMany<R extends V>(
    this: IfUnknown<V>,
    keys: Iterable<Key>,
    loader: BatchLoader<V, R>,
    options?: LoadHow<R & {}>,
  ): Promise<Map<Key, R | undefined>>;
  getOrSetMany(
    keys: Iterable<Key>,
    loader: BatchLoader<V>,
    options?: LoadHow<V>,
  ): Promise<Map<Key, V | undefined>>;
  async getOrSetMany(
    keys: Iterable<Key>,
    loader: BatchLoader<V>,
    options?: LoadHow<V>,
  ): Promise<Map<Key, V | undefined>> {
    return (this.#loads ??= new Loads(this.#inside)).runMany(readKeys(keys), loader, options);
  }

  /**
   * Replaces a value by the result of `updater` in one step. Resolves with the value that is held
   * afterwards: another one if `ifAbsent` or `ifVersion` failed, `undefined` if it was too heavy.
   */
  async update(
    key: Key,
    updater: (old: V | undefined) => V,
    options?: SetHow,
  ): Promise<V | undefined> {
    needFunction(updater, 'the updater');
    readLifetime(this.#inside.config, options);
    // The namespace's `ifAbsent` applies to `set` only.
    const how = this.#inside.config.ifAbsent ? { ifAbsent: false, ...asOptions(options) } : options;
    const store = this.#atOnce() ?? (await this.#ready());
    if (this.#inside.isHooked()) {
      return this.#inside.hooks.update(store, key, updater, how);
    }
    const value = updater(store.peek(key));
    return store.set(key, value, how) ? value : store.peek(key);
  }

  /**
   * Adds `by` to the number that is held, or to 0, and resolves with the sum, or with the number
   * that is held, or 0, if the sum was not stored (`ifAbsent`, `ifVersion`, `maxWeight`). The
   * options are for a new entry; an existing one keeps its deadline, as a counter per minute needs.
   */
  async increment(this: TTLCache<number>, key: Key, by = 1, options?: SetHow): Promise<number> {
    if (!Number.isFinite(by)) {
      throw wrongNumber(by, `by is ${describe(by)}; give a number that is finite`);
    }
    isAdded(key, by, undefined, TTLCache.prototype.increment);
    const lifetime = readLifetime(unconditional(this.#inside.config), options);
    const store = this.#atOnce() ?? (await this.#ready());
    if (this.#inside.isHooked()) {
      // Earlier sets whose hooks still run come first.
      await this.#inside.shared.sets.turn(key);
    }
    return store.increment(key, by, lifetime);
  }

  /** Stores a value if the entry still has this version; resolves with whether it was stored. */
  async compareAndSet(
    key: Key,
    expectedVersion: Version,
    value: V,
    options?: SetHow,
  ): Promise<boolean> {
    // NaN matches no version, whereas `undefined` would be no condition.
    const given: SetOptions = asOptions(options);
    const isOne = (given.ifVersion ?? expectedVersion) === expectedVersion;
    const ifVersion = isOne ? (expectedVersion ?? NaN) : (NaN as unknown as Version);
    return this.set(key, value, { ...given, ifVersion });
  }

  /** Ends the TTL of an entry; its stale windows begin. Resolves with whether it was fresh. */
  async expire(key: Key): Promise<boolean> {
    const store = this.#atOnce() ?? (await this.#ready());
    return this.#inside.root.afterRemoval(store.expire(key));
  }

  /**
   * Returns a part of this cache with its own keys, statistics, `size`, `items` and `clear`, whose
   * entries have these `defaults`. Capacity, policy, timer and `close` are those of this cache.
   */
  namespace<W extends V = V>(name: string, defaults: Duration | SetOptions = {}): TTLCache<W> {
    const lifetime = readLifetime(this.#inside.config, defaults);
    if (lifetime.ifVersion !== undefined) {
      warnOnce('ifVersion is not for a namespace');
    }
    const { callbacks, prefix, root } = this.#inside;
    const namespace = namespacesOf(callbacks).of(prefix, readString(name, 'name'));
    const config = {
      ...this.#inside.config,
      ...defaultsOf(lifetime),
      hasOwnTtl: this.#inside.config.hasOwnTtl || asOptions(defaults).ttl !== undefined,
      get maxSize() {
        return root.maxSize;
      },
    };
    const view = new TTLCache<V>(new View(this.#inside, config, namespace) as object);
    if (this.#inside.isHooked()) {
      view.preSet = this.preSet.bind(this);
      view.postGet = this.postGet.bind(this);
    }
    return view as unknown as TTLCache<W>;
  }

  /**
   * Returns a transaction. Disposal rolls it back unless `commit` was called.
   *
   * ```ts
   * await using tx = cache.transaction();
   * await tx.set('to', (await tx.get('from')) ?? 0);
   * await tx.commit();
   * ```
   */
  transaction(options?: TransactionOptions): Transaction<V>;
  /**
   * Runs `work` with a transaction and commits after it; rolls back if it throws. After a conflict
   * `work` runs again, up to `retries` times.
   * @throws {CacheConflictError} `ERR_CACHE_CONFLICT`: a key that was read was changed; nothing was
   * applied.
   */
  transaction<R>(
    work: (tx: Transaction<V>) => R | PromiseLike<R>,
    options?: TransactionOptions,
  ): Promise<R>;
  transaction<R>(
    work?: TransactionOptions | ((tx: Transaction<V>) => R | PromiseLike<R>),
    options?: TransactionOptions,
  ): Transaction<V> | Promise<R> {
    return typeof work === 'function'
      ? runTransaction(this.#inside, work, options)
      : new StoreTransaction(this.#inside, work);
  }

  #atOnce(): StoreView<V> | undefined {
    return (this.#store = this.#inside.lazy.atOnce());
  }

  #ready(): Promise<StoreView<V>> {
    return this.#inside.ready();
  }

  #load(key: Key, loader: Loader<V>, options?: LoadHow<V>): ReturnType<Loads<V>['run']> {
    return (this.#loads ??= new Loads(this.#inside)).run(key, loader, options);
  }

  /** A read that has to wait for a hook or for the module. */
  async #getSlowly<D>(key: Key, defaultValue: D, list: unknown): Promise<V | D | undefined> {
    const store = this.#atOnce() ?? (await this.#ready());
    const isPlain = this.postGet === plainPostGet;
    const value = isPlain ? store.get(key) : await this.#inside.hooks.get(store, key);
    return value === undefined ? unlessAdded(key, defaultValue, list, undefined) : value;
  }
}
