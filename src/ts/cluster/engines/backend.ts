/**
 * An existing engine as the backend of a cache: each call is a command to the engine's store, with
 * a deadline. Keys, values, options and errors are those of a cache on nodes.
 *
 * A load has two rights. The lease keeps other clients from loading; it is short and renewed. The
 * guard lets it store its value; it outlasts a blocked event loop, and any client that removes the
 * key removes the guard with it.
 */

import { unref } from '../../base/clock.js';
import { CacheError, outOfRange, wrongType } from '../../base/errors.js';
import { checkNames } from '../../base/options.js';
import type { Key } from '../../base/types.js';
import {
  BACKEND,
  NodeEvents,
  type Backend,
  type BackendEngine,
  type CacheConfig,
  type EncodedEntry,
  type EncodedKey,
  type Engine,
  type EngineOptions,
  type FoundEntry,
  type Lease,
  type Lookup,
} from '../client/backend.js';
import { finite, readMethods, readTtl, type Reading, type Writing } from '../client/options.js';
import { CacheConnectionError, closedError } from '../links/errors.js';
import type { DistributedStats, NodeHealth } from '../links/types.js';
import { EngineCalls } from './calls.js';
import { pause } from './opening.js';
import {
  HEADER_BYTES,
  type CallSignal,
  type EngineCapabilities,
  type EngineStore,
  type StoreGuard,
  type StoreLease,
} from './store.js';

/** The rights of a load; each is `undefined` if it was not given, or has been used up. */
interface EngineLease extends Lease {
  readonly key: Key;
  guard?: StoreGuard | undefined;
  /** Resolves when no renewal is under way. */
  held?: Promise<StoreLease | undefined> | undefined;
}

/** A read that may leave a near copy, unless the key changes meanwhile. */
interface WatchedRead {
  readonly key: Key;
  isVoid: boolean;
}

/** How long a client that has died keeps a lease, as on nodes. */
const LEASE_MS = 2000;
const RENEW_MS = LEASE_MS / 4;
/** The longest time that a lease is renewed, and that another client is waited for. */
const LOAD_MS_MAX = 60_000;
/** While another client loads a key, the engine is asked for its value in pauses that grow. */
const POLL_MS_MIN = 25;
const POLL_MS_MAX = 250;
/** After a failure the engine is asked to report changes again, but not before this. */
const RETRY_MS = 1000;

/** The numbers of consistencies. */
const ONE = 0;
const ALL = 2;

/** The backend of one cache. */
export class EngineBackend implements Backend {
  readonly valueBytesMax: number;
  readonly sharesLeases = false;
  readonly events = new NodeEvents();
  isClosed = false;
  readonly #name: string;
  readonly #capabilities: EngineCapabilities;
  readonly #store: EngineStore;
  readonly #calls: EngineCalls;
  /** Renewals and returns of leases, which wait behind no calls and go on after {@link close}. */
  readonly #upkeep: EngineCalls;
  /** The leases of loaders that run. */
  readonly #leases = new Map<Key, EngineLease>();
  /** Called with keys that have changed, if the cache has near copies. */
  #onChange: ((key: Key | undefined) => void) | undefined;
  readonly #reads = new Set<WatchedRead>();
  /** Near copies are valid while the engine reports changes. */
  #endWatch: (() => Promise<void>) | undefined;
  #watching: Promise<void> | undefined;
  #watchFailedAt = -Infinity;

  constructor(name: string, capabilities: EngineCapabilities, store: EngineStore) {
    this.valueBytesMax = capabilities.maxValueBytes - HEADER_BYTES;
    this.#name = name;
    this.#capabilities = capabilities;
    this.#store = store;
    this.#calls = new EngineCalls(name, store, () => {
      this.#updateEvents();
    });
    this.#upkeep = new EngineCalls(name, store, () => undefined);
  }

  checkOpen(): void {
    if (this.isClosed) {
      throw closedError();
    }
  }

  nodes(): readonly NodeHealth[] {
    return Object.freeze(this.#store.servers().map((server) => Object.freeze({ ...server })));
  }

  counts(): Partial<DistributedStats> {
    this.checkOpen();
    return {};
  }

  async connect(): Promise<void> {
    this.checkOpen();
    try {
      await this.#store.connect();
      await (this.#onChange && this.#watch());
    } finally {
      this.#updateEvents();
    }
  }

  get({ key }: EncodedKey, { consistency, timeout }: Reading): Promise<FoundEntry | undefined> {
    return consistency === ALL
      ? Promise.reject(this.#unsupported("has no consistency 'all'; leave it out"))
      : this.#read(key, timeout);
  }

  async put({ key, bytes, flags }: EncodedEntry, writing: Writing): Promise<boolean> {
    const { ttl, ifAbsent, ifVersion, timeout } = writing;
    const how = { flags, ttlMs: this.#checkedTtl(ttl), ifAbsent, ifVersion };
    return await this.#write(key, timeout, (signal) => this.#store.put(key, bytes, how, signal));
  }

  delete({ key }: EncodedKey, timeoutMs: number): Promise<boolean> {
    return this.#write(key, timeoutMs, (signal) => this.#store.delete(key, signal));
  }

  async touch({ key }: EncodedKey, ttlMs: number, timeoutMs: number): Promise<boolean> {
    if (!this.#capabilities.touch) {
      throw this.#unsupported('cannot touch; set the value again');
    }
    const ttl = this.#checkedTtl(ttlMs);
    return this.#call(timeoutMs, (signal) => this.#store.touch(key, ttl, signal)).finally(() => {
      this.#changed(key);
    });
  }

  async clear(timeoutMs: number): Promise<void> {
    await this.#write(undefined, timeoutMs, (signal) => this.#store.clear(signal));
  }

  async load({ key }: EncodedKey, timeoutMs: number, waits: boolean): Promise<Lookup> {
    const start = performance.now();
    for (;;) {
      const found = await this.#read(key, timeoutMs);
      if (found !== undefined) {
        return found;
      }
      let held: StoreLease | undefined;
      try {
        held = await this.#call(timeoutMs, (signal) => this.#store.lease(key, LEASE_MS, signal));
      } catch (error) {
        // An engine that is full or read-only still has values, but no leases.
        if (error instanceof CacheConnectionError) {
          return { key };
        }
        throw error;
      }
      const waitedMs = performance.now() - start;
      if (held !== undefined || waitedMs > LOAD_MS_MAX) {
        return this.#beginLoad({ key, held: Promise.resolve(held) }, timeoutMs);
      }
      if (!waits) {
        return 'taken';
      }
      const pauseMs = Math.min(Math.max(waitedMs / 8, POLL_MS_MIN), POLL_MS_MAX);
      await pause(pauseMs * (0.5 + Math.random()));
    }
  }

  async fill(
    lease: EngineLease,
    { bytes, flags }: EncodedEntry,
    ttl: number,
    timeoutMs: number,
  ): Promise<boolean> {
    const how = { flags, ttlMs: this.#checkedTtl(ttl) };
    const { guard } = lease;
    if (guard === undefined) {
      return false;
    }
    const isStored = await this.#call(timeoutMs, (signal) => guard.fill(bytes, how, signal));
    lease.guard = undefined;
    return isStored;
  }

  keep(lease: EngineLease): () => void {
    let left = (LOAD_MS_MAX - LEASE_MS) / RENEW_MS;
    let isRenewing = false;
    const renew = async (held: StoreLease | undefined): Promise<StoreLease | undefined> => {
      const renewal = held && this.#upkeep.run(LEASE_MS, (signal) => held.renew(signal));
      const isHeld = await renewal?.catch(() => true);
      isRenewing = false;
      return isHeld === true ? held : undefined;
    };
    const timer = setInterval(() => {
      // A loader that hangs does not keep the other clients waiting for ever.
      if (left-- <= 0 || lease.held === undefined) {
        clearInterval(timer);
      } else if (!isRenewing) {
        isRenewing = true;
        lease.held = lease.held.then(renew);
      }
    }, RENEW_MS);
    unref(timer);
    return () => {
      clearInterval(timer);
    };
  }

  release(lease: EngineLease): void {
    const { key, guard, held } = lease;
    lease.guard = lease.held = undefined;
    if (this.#leases.get(key) === lease) {
      this.#leases.delete(key);
    }
    const giveBack = async (right: StoreGuard | StoreLease | undefined): Promise<unknown> =>
      right && this.#upkeep.run(LEASE_MS, (signal) => right.release(signal)).catch(() => undefined);
    // The guard first, or the next loader would share one that is about to go.
    void giveBack(guard).then(async () => giveBack(await held));
  }

  onChange(listener: (key: Key | undefined) => void): void {
    this.#onChange = listener;
  }

  hasValidCopy(): boolean {
    if (this.#endWatch === undefined && performance.now() - this.#watchFailedAt > RETRY_MS) {
      this.#watch().catch(() => undefined);
    }
    return this.#endWatch !== undefined;
  }

  watchRead({ key }: EncodedKey, reading: Reading): (found: FoundEntry | undefined) => number {
    const read = { key, isVoid: this.#endWatch === undefined || reading.consistency !== ONE };
    this.#reads.add(read);
    return (found) => {
      this.#reads.delete(read);
      return read.isVoid || found === undefined ? 0 : found.expiresAtMs - Date.now();
    };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.#calls.close(closedError());
    const end = this.#endWatch;
    this.#endWatch = undefined;
    await end?.().catch(() => undefined);
    await this.#store.close();
  }

  #read(key: Key, timeoutMs: number): Promise<FoundEntry | undefined> {
    return this.#call(timeoutMs, (signal) => this.#store.read(key, signal));
  }

  /** Sets the guard, and reads again: another client may have stored a value meanwhile. */
  async #beginLoad(lease: EngineLease, timeoutMs: number): Promise<FoundEntry | Lease> {
    const { key } = lease;
    const guarding = this.#call(timeoutMs, (signal) => this.#store.guard(key, signal));
    const [guard, read] = await Promise.allSettled([guarding, this.#read(key, timeoutMs)]);
    // Without a guard the callers get what is loaded, and it is not stored.
    lease.guard = guard.status === 'fulfilled' ? guard.value : undefined;
    if (read.status === 'fulfilled' && read.value === undefined) {
      this.#leases.set(key, lease);
      return lease;
    }
    this.release(lease);
    if (read.status === 'rejected') {
      throw read.reason;
    }
    return read.value!;
  }

  /** Writes a key, or all. Loads of this client are then not stored, and nobody waits for them. */
  #write<T>(
    key: Key | undefined,
    timeoutMs: number,
    write: (signal: CallSignal) => Promise<T>,
  ): Promise<T> {
    for (const lease of key === undefined ? this.#leases.values() : [this.#leases.get(key)]) {
      if (lease !== undefined) {
        this.release(lease);
      }
    }
    const writing = this.#call(timeoutMs, write);
    return this.#onChange === undefined
      ? writing
      : writing.finally(() => {
          this.#changed(key);
        });
  }

  /** Settles as the store does, at the latest after `timeoutMs` or when the cache is closed. */
  #call<T>(timeoutMs: number, call: (signal: CallSignal) => Promise<T>): Promise<T> {
    return this.isClosed ? Promise.reject(closedError()) : this.#calls.run(timeoutMs, call);
  }

  /** Drops the near copy of a key, or of all. */
  #changed(key: Key | undefined): void {
    for (const read of this.#reads) {
      read.isVoid ||= key === undefined || read.key === key;
    }
    this.#onChange?.(key);
  }

  /** Has the engine report changes; resolves when it does. */
  #watch(): Promise<void> {
    return (this.#watching ??= this.#startWatch().catch((error: unknown) => {
      this.#watchFailedAt = performance.now();
      this.#watching = undefined;
      throw error;
    }));
  }

  async #startWatch(): Promise<void> {
    // Nobody knows how old the copies are that were there before.
    this.#changed(undefined);
    const end = await this.#store.watch((key) => {
      this.#changed(key);
    });
    if (this.isClosed) {
      await end();
    } else {
      this.#endWatch = end;
    }
  }

  #updateEvents(): void {
    if (this.events.isUsed) {
      this.events.update(this.#store.servers());
    }
  }

  #checkedTtl(ttl: number): number {
    const { minTtlMs } = this.#capabilities;
    if (ttl < minTtlMs) {
      throw outOfRange(
        `the ttl is ${ttl} ms; '${this.#name}' keeps entries ${minTtlMs} ms at least`,
      );
    }
    return ttl;
  }

  #unsupported(what: string): CacheError {
    return new CacheError('ERR_CACHE_UNSUPPORTED', `the engine '${this.#name}' ${what}`);
  }
}

const NAMES: readonly (keyof EngineOptions<unknown>)[] = [
  'engine',
  'token',
  'near',
  'codec',
  'defaultTtl',
  'timeout',
];
/** What the engine decides by itself. */
const OF_NODES = [
  'nodes',
  'epoch',
  'replicationFactor',
  'readQuorum',
  'writeQuorum',
  'readRepair',
  'hedge',
  'maxTtl',
  'WebSocket',
];

/** Takes what opens the engine's gateway, where it has one. */
type TakeToken = (token: EngineOptions<unknown>['token']) => void;

/** By this symbol tests reach the store of an engine. */
const STORE = Symbol.for('tidecache.engine');

/** Returns an engine that works by `store`. */
export function makeEngine(
  name: string,
  capabilities: EngineCapabilities,
  store: EngineStore,
  takeToken?: TakeToken,
): Engine {
  let isTaken = false;
  const engine: BackendEngine & { readonly [STORE]: EngineStore } = {
    name,
    capabilities: Object.freeze({ ...capabilities }),
    [STORE]: store,
    [BACKEND]: (options) => {
      const config = readEngineOptions(name, capabilities, options, takeToken);
      if (isTaken) {
        throw wrongType('this engine has a cache already; make one for each');
      }
      takeToken?.(options.token);
      isTaken = true;
      return { backend: new EngineBackend(name, capabilities, store), config };
    },
  };
  return Object.freeze(engine);
}

/**
 * Returns the checked options.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: what this engine cannot do.
 */
function readEngineOptions<V>(
  name: string,
  capabilities: EngineCapabilities,
  options: EngineOptions<V>,
  takeToken: TakeToken | undefined,
): CacheConfig<V> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const foreign = given.find(([option]) => OF_NODES.includes(option))?.[0];
  if (foreign !== undefined) {
    throw lacking(name, `the option '${foreign}'`);
  }
  checkNames(options, NAMES);
  if (options.token !== undefined && takeToken === undefined) {
    throw lacking(name, "the option 'token' of the cache; its own credentials are its options");
  }
  if (options.near !== undefined && !capabilities.watch) {
    throw lacking(name, "the option 'near', for it does not tell of changes");
  }
  const { defaultTtl = '5m', timeout = '1s' } = options;
  return {
    defaultTtl: readTtl(defaultTtl, 'defaultTtl', capabilities.maxTtlMs),
    maxTtl: capabilities.maxTtlMs,
    canCompare: capabilities.compareAndSet,
    timeout: finite(timeout, 'timeout'),
    near: readMethods(options.near, 'near', ['get', 'set', 'delete', 'clear'], 'a TTLCache'),
    codec: readMethods(options.codec, 'codec', ['encode', 'decode'], '{ encode, decode }'),
  };
}

function lacking(name: string, what: string): CacheError {
  return new CacheError('ERR_CACHE_UNSUPPORTED', `the engine '${name}' has no use for ${what}`);
}
