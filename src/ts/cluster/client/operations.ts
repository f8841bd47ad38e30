/**
 * The steps of a distributed cache's call that are the same for all backends: encode, try the near
 * copy, ask the backend, decode, count.
 *
 * A call reaches the backend in the turn of the event loop in which it is made, so that all
 * requests of a turn to one node share a frame.
 */

import { decode, encode, encodeKey, STRUCTURED, TEXT } from '../../base/codec.js';
import { checkPair } from '../../base/inputs.js';
import { WeakMembers } from '../../base/platform.js';
import { endFlight, Flight, lateLoad } from '../../base/single-flight.js';
import type { Duration, Key } from '../../base/types.js';
import { abortable, checkAborted, within } from '../../base/waiting.js';
import { KEY_BYTES_MAX } from '../../wasm/numbers/wire.js';
import { READ_ONE } from '../../wasm/numbers/client.js';
import { CacheConnectionError, closedError, tooLarge } from '../links/errors.js';
import type {
  BatchLoader,
  DistributedStats,
  Loader,
  LoaderContext,
  NearStore,
} from '../links/types.js';
import type { Backend, EncodedEntry, EncodedKey, FoundEntry, Lease, Lookup } from './backend.js';
import { Breaker, isUnavailable } from './breaker.js';
import { openPool } from './client-source.js';
import {
  readLoaderTtl,
  readReading,
  type CacheConfig,
  type Call,
  type Loading,
  type Reading,
  type Writing,
} from './options.js';
import { CALLS_MAX, Round } from './round.js';

/** The longest time for which a near copy is used without asking, in milliseconds. */
const COPY_MS_MAX = 60_000;
/** The pauses between the rounds of `getOrSetMany` double from the minimum to the maximum. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [20, 250];

/** The operations of one cache, on checked arguments. */
export class CacheOperations<V> {
  readonly backend: Backend;
  readonly #config: CacheConfig<V>;
  readonly #near: NearCopies<V> | undefined;
  readonly #loads: LoaderRuns<V>;
  readonly #reads = new SharedCalls<FoundEntry | undefined>(true);
  readonly #lookups: SharedCalls<Lookup>;
  readonly #breaker = new Breaker();
  readonly #counts = { hits: 0, misses: 0, nearHits: 0, coalesced: 0, unstored: 0 };

  constructor(backend: Backend, config: CacheConfig<V>) {
    this.backend = backend;
    this.#config = config;
    this.#loads = new LoaderRuns(this.#isolatesRequests);
    this.#lookups = new SharedCalls(backend.sharesLeases || this.#isolatesRequests);
    if (config.near !== undefined) {
      this.#near = new NearCopies(config.near);
      backend.onChange(this.#near.drop);
    }
  }

  /** Whether no call may wait for a loader that another request began. */
  get #isolatesRequests(): boolean {
    return openPool !== undefined && this.backend.sharesLoaders !== true;
  }

  /** Resolves with the value, `undefined` on a miss; counted. */
  async get(key: Key, reading: Reading): Promise<V | undefined> {
    const encoded = encodedKey(key);
    const near = this.#near;
    if (
      reading.consistency === READ_ONE &&
      near !== undefined &&
      this.backend.hasValidCopy(encoded)
    ) {
      const copy = await near.get(key);
      if (copy !== undefined) {
        this.#counts.nearHits++;
        this.#counts.hits++;
        return copy;
      }
    }
    const copyMsOf = near && this.backend.watchRead(encoded, reading);
    let found: FoundEntry | undefined;
    let value: V | undefined;
    try {
      found = await this.#read(encoded, reading);
      this.#breaker.answered();
      value = found && this.decode(key, found);
    } finally {
      const copyMs = copyMsOf?.(found) ?? 0;
      if (value !== undefined && copyMs > 0) {
        near?.keep(key, value, copyMs);
      }
    }
    this.#counts[value === undefined ? 'misses' : 'hits']++;
    return value;
  }

  /** Resolves with the entry, undecoded; not counted. */
  async find(key: Key, reading: Reading): Promise<FoundEntry | undefined> {
    return this.#read(encodedKey(key), reading);
  }

  /** Returns the value of an entry. */
  decode(key: Key, { value, flags }: FoundEntry): V {
    return decode(key, { bytes: value, flags }, this.#config.codec);
  }

  /** Returns an entry as it is sent, or throws. */
  encode(key: Key, value: V): EncodedEntry {
    checkPair(key, value);
    const keyBytes = encodeKey(key, KEY_BYTES_MAX);
    const { bytes, flags } = encode(key, value, this.#config.codec);
    const { valueBytesMax } = this.backend;
    if (bytes.length > valueBytesMax) {
      throw tooLarge(key, bytes.length, valueBytesMax);
    }
    // Copies the bytes, because the caller or its codec may change them before they are sent.
    const isOurs = flags === TEXT || flags === STRUCTURED;
    return { key, keyBytes, flags, bytes: isOurs ? bytes : new Uint8Array(bytes) };
  }

  /** Stores an entry; whether its condition was met. */
  put(entry: EncodedEntry, writing: Writing): Promise<boolean> {
    this.#loads.detach(entry.key);
    return abortable(this.backend.put(entry, writing), writing.signal);
  }

  /** Removes a key; whether a live entry was held. */
  async delete(key: Key, { timeout, signal }: Call): Promise<boolean> {
    const encoded = encodedKey(key);
    this.#loads.detach(key);
    return abortable(this.backend.delete(encoded, timeout), signal);
  }

  /** Extends the TTL of an entry; whether there is one. */
  async touch(key: Key, ttl: number, { timeout, signal }: Call): Promise<boolean> {
    return abortable(this.backend.touch(encodedKey(key), ttl, timeout), signal);
  }

  /** Removes everything. */
  async clear({ timeout, signal }: Call): Promise<void> {
    this.#loads.detach();
    await abortable(this.backend.clear(timeout), signal);
    this.#near?.drop();
  }

  /** Resolves when enough nodes, or the engine, can be reached. */
  async connect(signal: AbortSignal | undefined): Promise<void> {
    await abortable(this.backend.connect(), signal);
  }

  /** Resolves with the stored value, or with the result of one load that all clients share. */
  async load(key: Key, loader: Loader<V>, loading: Loading<V>): Promise<V> {
    return (await this.#begin(key, loader, loading))!.value;
  }

  /** The same for several keys, in rounds. If one key fails, the call aborts the others. */
  async loadMany(
    keys: Key[],
    loader: BatchLoader<V>,
    given: Loading<V>,
  ): Promise<Map<Key, V | undefined>> {
    keys.forEach(encodedKey);
    this.backend.checkOpen();
    const stop = new AbortController();
    const fail = (error: unknown): never => {
      stop.abort(error);
      throw error;
    };
    const run = async (left: Key[], pauseMs: number): Promise<Map<Key, V | undefined>> => {
      const round = new Round(left, loader);
      const loading = { ...given, signal: stop.signal, round };
      const taken = new Set<Key>();
      const own = round.run(async (key, one) => {
        const begin = () => this.#begin(key, one, loading);
        const begun = await round.inTurn(begin, stop.signal).catch(fail);
        if (begun === undefined) {
          taken.add(key);
        }
        round.pass(key);
        return begun?.value as V;
      });
      // Without keys a round is never ready.
      const later = Promise.race([round.ready, own]).then(async () => {
        if (taken.size === 0) {
          return [];
        }
        await within(pauseMs, abortable(new Promise(() => undefined), stop.signal));
        const rest = left.filter((key) => taken.has(key));
        return run(rest, Math.min(2 * pauseMs, PAUSE_MS_MAX));
      });
      return new Map((await Promise.all([own, later])).flatMap((found) => [...found]));
    };
    return abortable(run(keys, PAUSE_MS_MIN), given.signal).catch(fail);
  }

  /** Returns a frozen snapshot of the counters. */
  stats(): DistributedStats {
    const { hits, misses } = this.#counts;
    const none = { repairs: 0, hints: 0, hedges: 0, failovers: 0 };
    return Object.freeze({
      ...this.#counts,
      hitRate: hits === 0 ? 0 : hits / (hits + misses),
      loads: this.#loads.loads,
      loadErrors: this.#loads.errors,
      ...none,
      ...this.backend.counts(),
    });
  }

  /** Rejects pending calls, drops the near copies and closes the connections. */
  async close(): Promise<void> {
    if (!this.backend.isClosed) {
      this.#near?.drop();
      const closing = this.backend.close();
      this.#loads.close(closedError());
      await closing;
    }
  }

  /** Reads a key; calls for it in the same turn share the read. */
  #read(key: EncodedKey, reading: Reading): Promise<FoundEntry | undefined> {
    const name = `${reading.consistency} ${reading.timeout} ${key.key}`;
    const { call, isFirst } = this.#reads.join(name, () => this.backend.get(key, reading));
    this.#counts.coalesced += isFirst ? 0 : 1;
    return call.join(reading.signal);
  }

  /** Finds a value, or joins or starts its load; `undefined` if a round finds the lease taken. */
  async #begin(
    key: Key,
    loader: Loader<V>,
    loading: Loading<V>,
  ): Promise<{ value: V | Promise<V> } | undefined> {
    const encoded = encodedKey(key);
    this.backend.checkOpen();
    let running = this.#loads.find(key);
    if (running === undefined) {
      const found = await (loading.loadsWhenUnavailable
        ? this.#findIfAvailable(encoded, loading)
        : this.#findOrLease(encoded, loading));
      if (found === 'taken') {
        return undefined;
      }
      if (found !== undefined && isEntry(found)) {
        this.#counts.hits++;
        return { value: this.decode(key, found) };
      }
      const name = this.#loaderName(key, found);
      running = this.#loads.find(name) ?? this.#start(name, key, found, loader, loading);
    } else {
      this.#counts.coalesced++;
    }
    this.#counts.misses++;
    return { value: running.join(loading.signal) };
  }

  /**
   * Resolves with the entry, or with a lease to load it. A lease is released if all its callers
   * have aborted, since it would block other clients until it expires.
   */
  async #findOrLease(key: EncodedKey, loading: Loading<V>): Promise<Lookup> {
    // A round must not join a lookup that may wait for another client. The reverse is safe.
    if (loading.round !== undefined && this.#lookups.has(`true ${key.key}`)) {
      return 'taken';
    }
    const waits = loading.round === undefined && !this.#lookups.has(`false ${key.key}`);
    const { call, isFirst } = this.#lookups.join(`${waits} ${key.key}`, () =>
      this.backend.load(key, this.#config.timeout, waits),
    );
    if (isFirst) {
      this.#breaker.watch(call.result, this.#config.timeout);
      const releaseUnused = (found: Lookup): void => {
        const isUnused = call.waiting === 0 && found !== 'taken' && !isEntry(found);
        // A loader of this client that runs by now uses the same lease.
        if (isUnused && this.#loads.find(this.#loaderName(key.key, found)) === undefined) {
          this.backend.release(found);
        }
      };
      call.result.then(releaseUnused, () => undefined);
    }
    this.#counts.coalesced += isFirst ? 0 : 1;
    const found = await call.join(loading.signal);
    if (waits || loading.round !== undefined) {
      return found;
    }
    // The extra Promise delays this call, so that the round, which asked first, starts the load.
    return found === 'taken' ? this.#findOrLease(key, loading) : Promise.resolve(found);
  }

  /** The same, but resolves with `undefined` if the backend is unavailable. */
  async #findIfAvailable(key: EncodedKey, loading: Loading<V>): Promise<Lookup | undefined> {
    const probe = (): void => {
      this.#breaker.watch(this.backend.get(key, readReading(this.#config)), this.#config.timeout);
    };
    try {
      return this.#breaker.isOpen(probe) ? undefined : await this.#findOrLease(key, loading);
    } catch (error) {
      if (isUnavailable(error)) {
        return undefined;
      }
      throw error;
    }
  }

  /** Returns the name by which callers join a loader: the key, or in edge workers the lease. */
  #loaderName(key: Key, lease: Lease | undefined): unknown {
    return this.#isolatesRequests ? (lease ?? {}) : key;
  }

  /** Starts a loader. Without a lease, its value is not stored. */
  #start(
    name: unknown,
    key: Key,
    lease: Lease | undefined,
    loader: Loader<V>,
    loading: Loading<V>,
  ): Flight<V> {
    const { round } = loading;
    const mayLapse = round !== undefined && round.leasesLeft-- <= 0;
    const endKeeping = lease && !mayLapse ? this.backend.keep(lease) : undefined;
    return this.#loads.start(name, key, loader, loading, {
      release: () => {
        endKeeping?.();
        if (lease !== undefined) {
          this.backend.release(lease, mayLapse);
        }
      },
      readTtl: (options) => readLoaderTtl(this.#config, options),
      store: async (value, ttl) => {
        let isStored = false;
        try {
          const entry = this.encode(key, value);
          const fill = () => this.backend.fill(lease!, entry, ttl, this.#config.timeout);
          isStored = lease !== undefined && (await (round?.inTurn(fill) ?? fill()));
        } catch (error) {
          // The callers get the loaded value even if it cannot be stored.
          if (!(error instanceof CacheConnectionError)) {
            throw error;
          }
        }
        this.#counts.unstored += isStored ? 0 : 1;
      },
    });
  }
}

/**
 * Merges concurrent calls that have the same name.
 *
 * Only reads that begin in the same turn are merged: a read that joined an earlier request could
 * miss a write acknowledged in between. Frames are sent when the turn is over. If a lease is valid
 * for one call only, other calls have to wait until that call settles.
 */
class SharedCalls<T> {
  readonly #open = new Map<string, Flight<T>>();
  readonly #endsWithTurn: boolean;

  constructor(endsWithTurn: boolean) {
    this.#endsWithTurn = endsWithTurn;
  }

  has(name: string): boolean {
    return this.#open.has(name);
  }

  /** Returns the call of this name, begun by `begin` if there is none to join. */
  join(name: string, begin: () => Promise<T>): { call: Flight<T>; isFirst: boolean } {
    const open = this.#open.get(name);
    if (open !== undefined) {
      return { call: open, isFirst: false };
    }
    const call = new Flight<T>();
    call.result = begin();
    if (!this.#endsWithTurn) {
      const end = (): boolean => this.#open.delete(name);
      call.result.then(end, end);
    } else if (this.#open.size === 0) {
      queueMicrotask(() => {
        this.#open.clear();
      });
    }
    this.#open.set(name, call);
    return { call, isFirst: true };
  }
}

/**
 * Decoded copies for reads of consistency `one`, in a cache that the caller provides. The backend
 * tracks which are valid. An error of that cache counts as a miss, since the backend has the value.
 */
class NearCopies<V> {
  readonly #store: NearStore<V>;

  constructor(store: NearStore<V>) {
    this.#store = store;
  }

  get(key: Key): Promise<V | undefined> {
    return attempt(() => this.#store.get(key));
  }

  keep(key: Key, value: V, ms: number): void {
    const ttl = Math.max(1, Math.min(COPY_MS_MAX, Math.floor(ms)));
    void attempt(() => this.#store.set(key, value, ttl));
  }

  /**
   * Drops the copy of a key, or all copies. The backend's connections hold this function, so it
   * must not refer to the cache, or an unclosed cache could not be garbage-collected.
   */
  readonly drop = (key?: Key): void => {
    void attempt<unknown>(() =>
      key === undefined ? this.#store.clear() : this.#store.delete(key),
    );
  };
}

/** Resolves with the result of `use`, or with `undefined` if it fails. */
async function attempt<T>(use: () => Promise<T>): Promise<T | undefined> {
  try {
    return await use();
  } catch {
    return undefined;
  }
}

/** Returns a key as backends take it, or throws. */
export function encodedKey(key: Key): EncodedKey {
  return { key, keyBytes: encodeKey(key, KEY_BYTES_MAX) };
}

function isEntry(found: FoundEntry | Lease): found is FoundEntry {
  return 'value' in found;
}

/**
 * Resolves with the results of `call` for all items, in their order. The first {@link CALLS_MAX}
 * calls begin in this turn; after a failure none begins.
 */
export async function mapLimited<T, R>(
  items: readonly T[],
  call: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < items.length) {
      const at = next++;
      try {
        results[at] = await call(items[at]!);
      } catch (error) {
        next = items.length;
        throw error;
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(CALLS_MAX, items.length) }, work));
  return results;
}

/** The functions of a cache that a running loader uses. */
interface LoadHost<V> {
  /** Returns the TTL that a loader asks for, or throws. */
  readTtl(options: { ttl?: Duration }): number | undefined;
  /** Stores the loaded value under the version of its lease. */
  store(loaded: V, ttl: number): Promise<void>;
  /**
   * Releases the lease. Called once: after the loader has ended and its value is stored, or when no
   * caller waits for it any more.
   */
  release(): void;
}

type RunsByName<V> = Pick<Map<unknown, Flight<V>>, 'get' | 'set' | 'delete'> & { clear?(): void };

/**
 * The running loaders of one client, one for each key. After a write by this client, later callers
 * do not join the key's loader, which may have read older data. Closing rejects all callers.
 */
class LoaderRuns<V> {
  loads = 0;
  errors = 0;
  #running: RunsByName<V> = new Map<unknown, Flight<V>>();
  /** All running loaders, including detached loaders that new callers cannot join. */
  #all: Set<Flight<V>> | WeakMembers<Flight<V>> = new Set();

  /**
   * With `isolatesRequests`, in edge workers, the names are objects and loaders are held weakly,
   * because the loader of a cancelled request never ends.
   */
  constructor(isolatesRequests: boolean) {
    if (openPool !== undefined && isolatesRequests) {
      this.#running = new WeakMap() as unknown as RunsByName<V>;
      this.#all = new WeakMembers();
    }
  }

  /** Returns the running loader that was started as `name`, which is usually its key. */
  find(name: unknown): Flight<V> | undefined {
    return this.#running.get(name);
  }

  /** Keeps later callers from joining the loader of a key, or of all keys. */
  detach(key?: Key): void {
    if (key === undefined) {
      this.#running.clear?.();
    } else {
      this.#running.delete(key);
    }
  }

  /** Starts a loader; its result is stored before any caller gets it. */
  start(
    name: unknown,
    key: Key,
    loader: Loader<V>,
    loading: Loading<V>,
    host: LoadHost<V>,
  ): Flight<V> {
    const flight = new Flight<V>();
    const end = (): void => {
      if (this.#all.delete(flight)) {
        endFlight(this.#running, name, flight);
        host.release();
      }
    };
    let fail!: (reason: unknown) => void;
    const aborted = new Promise<never>((_, reject) => (fail = reject));
    flight.onEnd = (reason) => {
      end();
      fail(reason);
    };
    flight.result = Promise.race([this.#load(key, loader, loading, host, flight), aborted]);
    this.#running.set(name, flight);
    this.#all.add(flight);
    flight.result.then(end, end);
    return flight;
  }

  /** Rejects all callers, and aborts the signals of all loaders. */
  close(reason: unknown): void {
    for (const flight of [...this.#all]) {
      flight.abort(reason);
    }
  }

  async #load(
    key: Key,
    loader: Loader<V>,
    loading: Loading<V>,
    host: LoadHost<V>,
    flight: Flight<V>,
  ): Promise<V> {
    let { ttl } = loading;
    let isSkipped = false;
    const context: LoaderContext<V> = {
      key,
      signal: flight.signal,
      stale: undefined,
      background: false,
      setOptions: (options) => {
        ttl = host.readTtl(options) ?? ttl;
      },
      skip: () => {
        isSkipped = true;
      },
    };
    const { round } = loading;
    if (round !== undefined) {
      // The timeout is for the loader, not for the lookups of the other keys.
      await round.ready;
      checkAborted(flight.signal);
    }
    this.loads += Number(round?.isFirst('loads') ?? true);
    let late: Error | undefined;
    let value: V;
    try {
      const work = (async () => loader(context))();
      value = await within(loading.timeout, work, () => {
        late = lateLoad(key, loading.timeout);
        throw late;
      });
    } catch (error) {
      this.errors += Number(round?.isFirst('loadErrors') ?? true);
      if (late !== undefined) {
        flight.abort(late);
      }
      throw error;
    }
    // `undefined` is a miss, which is passed on and not stored.
    if (value !== undefined && !isSkipped && (loading.shouldCache?.(value) ?? true)) {
      await host.store(value, ttl);
    }
    return value;
  }
}
