/** `DistributedCache`: the public client of a cluster. */

import { CacheError, describe, wrongType } from '../../base/errors.js';
import { readKeys, readPairs } from '../../base/inputs.js';
import { isMapCallback, unlessMapIndex } from '../../base/mapped-calls.js';
import { checkNames, needFunction } from '../../base/options.js';
import type { Duration, Entry, Key, Operations, Version } from '../../base/types.js';
import type { IfUnknown } from '../../base/load-types.js';
import type {
  BatchLoader,
  CallOptions,
  DistributedEvents,
  DistributedOptions,
  DistributedStats,
  Loader,
  LoaderOf,
  LoadOptions,
  NodeHealth,
  ReadOptions,
  WriteOptions,
} from '../links/types.js';
import { toHex } from '../links/wire.js';
import { BACKEND, type BackendEngine, type EngineOptions } from './backend.js';
import { CacheOperations, encodedKey, mapLimited } from './operations.js';
import {
  checkSuccession,
  readCall,
  readClusterOptions,
  readLoading,
  readMembership,
  readReading,
  readWriting,
  ttlOf,
  type CacheConfig,
} from './options.js';
import { Quorum } from './quorum.js';

/** Last argument of a load: options, a TTL, or the `Date` of the deadline. */
type LoadHow<V> = Duration | Date | LoadOptions<V>;

/**
 * A cache that is replicated over several nodes, with quorum reads and writes.
 *
 * ```ts
 * await using users = new DistributedCache<User>({
 *   nodes: [['a.internal', 5000], ['b.internal', 5000], ['c.internal', 5000]],
 * });
 * await users.set('ada', { name: 'Ada' }, '10m');
 * await users.get('ada'); // { name: 'Ada' }
 * ```
 *
 * A miss is `undefined`, and always possible; a failure of the nodes is never reported as a miss.
 * No hit is older than a write that was acknowledged before the read began. It is not linearizable,
 * so do not use it for locks or counters. Of two concurrent writes, either may win.
 *
 * Values are copied: what JSON can hold, and Map, Set, Date, BigInt, URL, typed arrays and
 * ArrayBuffer, `undefined`, NaN, -0 and cycles, as deep as the stack allows, up to 1 MiB each.
 * Class instances, functions, symbols, regular expressions and `__proto__` keys are refused with
 * `ERR_CACHE_SERIALIZATION`. A `Buffer` comes back as a `Uint8Array`. Keys are strings of at most
 * 1 KiB in UTF-8.
 *
 * Besides their own errors, all methods may reject with:
 * - {@link CacheQuorumError} `ERR_CACHE_QUORUM`: too few nodes answered within `timeout`; its
 *   `causes` say why. A write may still have taken effect, or may yet.
 * - {@link CacheKeyError} `ERR_CACHE_INVALID_KEY`: not a string, or half a surrogate pair in it;
 *   `ERR_CACHE_TOO_LARGE`: too long.
 * - `TypeError`, `RangeError` `ERR_CACHE_INVALID_ARGUMENT`: a wrong argument; nothing was sent.
 * - {@link CacheError} `ERR_CACHE_CLOSED` after {@link close}; `ERR_CACHE_WASM`: the module does
 *   not compile.
 * - the reason of `signal`, as soon as it aborts. The operation itself may still complete.
 */
export class DistributedCache<V = unknown> implements Operations<V>, AsyncDisposable {
  readonly #options: DistributedOptions<V> | EngineOptions<V>;
  readonly #config: CacheConfig<V>;
  readonly #operations: CacheOperations<V>;
  /** `undefined` on an engine. */
  readonly #quorum: Quorum | undefined;

  /** The build shortens class names. A static block would keep bundlers from dropping the class. */
  static readonly name: string = 'DistributedCache';

  /**
   * Makes a client. Neither compiles nor connects anything: the first use does, or {@link connect}.
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an option of the wrong type, or unknown.
   * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: an option out of range; quorums that do not
   * overlap (R + W ≤ N or 2W ≤ N); `Infinity` for a TTL on nodes; two nodes with one id.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option that the engine does not support.
   */
  constructor(options: DistributedOptions<V> | EngineOptions<V>) {
    this.#options = { ...options };
    if (isOnEngine(options)) {
      const engine = options.engine as Partial<BackendEngine> | undefined;
      if (typeof engine?.[BACKEND] !== 'function') {
        throw wrongType(`engine is ${describe(engine)}; give a redisEngine() or natsEngine()`);
      }
      const { backend, config } = engine[BACKEND](options);
      this.#config = config;
      this.#operations = new CacheOperations(backend, config);
    } else {
      const config = readClusterOptions(options);
      this.#config = config;
      this.#quorum = new Quorum(config);
      this.#operations = new CacheOperations(this.#quorum, config);
    }
  }

  /** The name of the class. Vue does not wrap objects with such a tag in a Proxy. */
  get [Symbol.toStringTag](): string {
    return 'DistributedCache';
  }

  /** The last known states of the nodes, in the order in which they were given. Sends nothing. */
  get nodes(): readonly NodeHealth[] {
    return this.#operations.backend.nodes();
  }

  /**
   * Calls `listener` whenever this client sees a node become up, suspect or down. Opens no
   * connection. Returns a function that removes the listener. Errors of a listener are only logged.
   */
  on<E extends keyof DistributedEvents>(
    event: E,
    listener: (payload: DistributedEvents[E]) => void,
  ): () => void {
    const { backend } = this.#operations;
    backend.checkOpen();
    return backend.events.on(event, listener, backend.nodes());
  }

  /**
   * Resolves with the value, or `undefined` on a miss. Counts a hit or miss. Reads of one key that
   * begin in the same turn of the event loop share one request.
   * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: the value cannot be decoded.
   */
  get(key: Key): Promise<V | undefined>;
  /** The same, with a narrower type for the value than that of the cache. */
  get<T extends V>(key: Key): Promise<T | undefined>;
  /** Resolves with the value, or `defaultValue` on a miss; `options` are for this read alone. */
  get<D>(key: Key, defaultValue: D, options?: ReadOptions): Promise<V | D>;
  async get<D>(key: Key, defaultValue?: D, options?: ReadOptions): Promise<V | D | undefined> {
    const isMapped = isMapCallback(key, defaultValue, options, DistributedCache.prototype.get);
    const reading = readReading(this.#config, isMapped ? undefined : options);
    const value = await this.#operations.get(key, reading);
    return value === undefined && !isMapped ? defaultValue : value;
  }

  /**
   * Resolves with the entry and its deadline, or `undefined`. Not counted; always asks the
   * nodes. `version` changes with every write of the key.
   * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: the value cannot be decoded.
   */
  getEntry(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined>;
  async getEntry(key: Key, options?: ReadOptions, list?: unknown): Promise<Entry<V> | undefined> {
    const given = unlessMapIndex(key, options, list, DistributedCache.prototype.getEntry);
    const hit = await this.#operations.find(key, readReading(this.#config, given));
    return hit === undefined
      ? undefined
      : {
          key,
          value: this.#operations.decode(key, hit),
          createdAt: hit.createdAtMs,
          expiresAt: hit.expiresAtMs,
          state: 'fresh',
          version: toHex(hit.version) as unknown as Version,
          tags: [],
        };
  }

  /**
   * Stores a value on a write quorum, or in the engine; resolves with whether it was stored, which
   * only `ifAbsent` and `ifVersion` prevent.
   * @param ttlOrOptions how long it lives, 1 ms or more and at most `maxTtl`; default `defaultTtl`
   * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: the codec cannot carry the value.
   * @throws {CacheConnectionError} `ERR_CACHE_TOO_LARGE`: more than 1 MiB.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option of local caches that nodes lack.
   */
  async set(key: Key, value: V, ttlOrOptions?: Duration | Date | WriteOptions): Promise<boolean> {
    const writing = readWriting(this.#config, ttlOrOptions);
    return await this.#operations.put(this.#operations.encode(key, value), writing);
  }

  /** Whether a live entry is held. Not counted; the value is still transferred. */
  has(key: Key, options?: ReadOptions): Promise<boolean>;
  async has(key: Key, options?: ReadOptions, list?: unknown): Promise<boolean> {
    const given = unlessMapIndex(key, options, list, DistributedCache.prototype.has);
    return (await this.#operations.find(key, readReading(this.#config, given))) !== undefined;
  }

  /**
   * Removes an entry on a write quorum; resolves with whether any of those nodes held a live entry.
   * An earlier value never reappears.
   */
  delete(key: Key, options?: CallOptions): Promise<boolean>;
  async delete(key: Key, options?: CallOptions, list?: unknown): Promise<boolean> {
    const given = unlessMapIndex(key, options, list, DistributedCache.prototype.delete);
    return this.#operations.delete(key, readCall(this.#config, given));
  }

  /**
   * Removes all entries written before the call, by any client. Needs more nodes than a write: at
   * most N - W of all nodes may be missing.
   */
  async clear(options?: CallOptions): Promise<void> {
    await this.#operations.clear(readCall(this.#config, options));
  }

  /**
   * Extends the TTL of an entry to `ttl` from now, at most to `maxTtl` after it was written.
   * Resolves with whether there is an entry. Nodes never shorten a TTL.
   */
  async touch(key: Key, ttl?: Duration | Date, options?: CallOptions): Promise<boolean> {
    const isMapped = isMapCallback(key, ttl, options, DistributedCache.prototype.touch);
    const call = readCall(this.#config, isMapped ? undefined : options);
    return this.#operations.touch(key, ttlOf(this.#config, isMapped ? undefined : ttl), call);
  }

  /**
   * Resolves with a value or `undefined` for each key, in the order of the keys. Up to 64 reads run
   * at once, batched in one frame per node. Rejects if any read fails.
   */
  async getMany(keys: Iterable<Key>, options?: ReadOptions): Promise<Map<Key, V | undefined>> {
    const wanted = readKeys(keys);
    const reading = readReading(this.#config, options);
    const values = await mapLimited(wanted, (key) => this.#operations.get(key, reading));
    return new Map(wanted.map((key, at) => [key, values[at]]));
  }

  /**
   * Stores several values; stores none if any is invalid. Rejects if one write fails; the others
   * may have taken effect. Up to 64 writes run at once.
   */
  async setMany(
    entries: Iterable<readonly [Key, V]> | Readonly<Record<string, V>>,
    ttlOrOptions?: Duration | Date | WriteOptions,
  ): Promise<void> {
    const writing = readWriting(this.#config, ttlOrOptions);
    const encoded = readPairs(entries).map(([key, value]) => this.#operations.encode(key, value));
    await mapLimited(encoded, (entry) => this.#operations.put(entry, writing));
  }

  /** Removes several entries; resolves with how many live ones were held. */
  async deleteMany(keys: Iterable<Key>, options?: CallOptions): Promise<number> {
    const wanted = readKeys(keys);
    const call = readCall(this.#config, options);
    const held = await mapLimited(wanted, (key) => this.#operations.delete(key, call));
    return held.filter(Boolean).length;
  }

  /**
   * Resolves with the cached value, or runs `loader` and stores its result. The TTL starts when it
   * is stored, and ends at most `maxTtl` after the load began. Counts a hit or miss.
   *
   * A key is loaded once in the whole cluster: concurrent callers wait for that value, for at most
   * a minute. If the key is written, deleted or cleared while the loader runs, the result is
   * returned but not stored; likewise if it is too large or too few nodes answer the write.
   * `undefined` is returned and not stored. A loader's error is passed on unchanged. If the cache
   * cannot be read, the call rejects, unless `whenUnavailable` is `'load'`.
   * @throws {CacheLoadError} `ERR_CACHE_LOAD_TIMEOUT`: the loader took longer than `timeout`.
   * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: the codec cannot carry the value.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option of local caches that nodes lack.
   */
  getOrSet<R extends V>(
    this: IfUnknown<V>,
    key: Key,
    loader: LoaderOf<V, R>,
    options?: Duration | Date | LoadOptions<R & {}>,
  ): Promise<R>;
  getOrSet(key: Key, loader: Loader<V>, options?: Duration | Date | LoadOptions<V>): Promise<V>;
  /** The same, with a loader that may find nothing. */
  getOrSet(
    key: Key,
    loader: LoaderOf<V, V | undefined>,
    options?: Duration | Date | LoadOptions<V>,
  ): Promise<V | undefined>;
  // `ReturnType` and `Parameters` see only the last signature, so the released one stays last.
  // eslint-disable-next-line @typescript-eslint/unified-signatures
  getOrSet(key: Key, loader: Loader<V>, options?: LoadOptions<V>): Promise<V>;
  async getOrSet(key: Key, loader: Loader<V>, options?: LoadHow<V>): Promise<V> {
    needFunction(loader, 'the loader');
    return this.#operations.load(key, loader, readLoading(this.#config, options));
  }

  /**
   * {@link getOrSet} for several keys. Calls `loader` once for the keys that are neither cached nor
   * being loaded, and again for keys that another client was loading and did not store. Resolves
   * with a value or `undefined` for each key, in the order of the keys.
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
    needFunction(loader, 'the loader');
    return this.#operations.loadMany(readKeys(keys), loader, readLoading(this.#config, options));
  }

  /**
   * Stores a value if the current entry has this version from {@link getEntry}; resolves with
   * whether it was stored. Engines only: plain nodes cannot compare and set.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`.
   */
  async compareAndSet(key: Key, expectedVersion: Version, value: V): Promise<boolean> {
    if (this.#config.canCompare !== true) {
      throw new CacheError('ERR_CACHE_UNSUPPORTED', 'compareAndSet needs an engine; use set');
    }
    return this.set(key, value, { ifVersion: expectedVersion });
  }

  /**
   * Returns a frozen snapshot of this client's counters.
   * @throws {CacheError} `ERR_CACHE_CLOSED`.
   */
  getStats(): DistributedStats {
    return this.#operations.stats();
  }

  /**
   * Resolves with the ids of the `replicationFactor` nodes responsible for a key, in the order of
   * preference, whether or not they can be reached. Sends nothing.
   * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an engine places keys by itself.
   */
  async replicas(key: Key): Promise<readonly string[]> {
    return this.#nodesOnly().replicas(encodedKey(key));
  }

  /**
   * Switches to the nodes of another epoch. No call fails if they run alongside the old nodes.
   * Clients in different epochs do not see each other's writes, so call `clear` after the last
   * client has switched. Within an epoch, only the addresses of the nodes may change.
   * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: a lower epoch, or other nodes in the same.
   */
  async reconfigure(nodes: DistributedOptions<V>['nodes'], epoch: number): Promise<void> {
    const quorum = this.#nodesOnly();
    const next = readMembership(this.#options as DistributedOptions<V>, nodes, epoch);
    checkSuccession(quorum.membership, next);
    await quorum.reconfigure(next);
  }

  /**
   * Resolves when enough nodes for reads and writes are reachable, and all reachable nodes have
   * warmed up. In its first half second a node refuses versions that it may have lost in a restart,
   * so writes in that time may reach fewer nodes. The wait for warm-up ends after the cache's
   * `timeout`, and the call then resolves anyway.
   * @throws {CacheQuorumError} `ERR_CACHE_QUORUM`: not within the cache's `timeout`; at once if too
   * many nodes refuse the token. `ERR_CACHE_NODES`: other clients know other nodes.
   */
  async connect(options: Pick<CallOptions, 'signal'> = {}): Promise<void> {
    checkNames(options, ['signal']);
    await this.#operations.connect(readCall(this.#config, options).signal);
  }

  /**
   * Closes the links. Pending and later calls reject with `ERR_CACHE_CLOSED`.
   * The near cache is emptied, not closed.
   */
  async close(): Promise<void> {
    await this.#operations.close();
  }

  /** The same as {@link close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #nodesOnly(): Quorum {
    if (this.#quorum === undefined) {
      throw new CacheError('ERR_CACHE_UNSUPPORTED', 'this method needs nodes, not an engine');
    }
    return this.#quorum;
  }
}

function isOnEngine<V>(
  options: DistributedOptions<V> | EngineOptions<V>,
): options is EngineOptions<V> {
  return Object(options) === options && 'engine' in options;
}
