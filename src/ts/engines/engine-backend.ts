/**
 * An existing engine as the backend of a cache: each call is a command to the engine's store, with
 * a deadline. Keys, values, options and errors are those of a cache on nodes.
 */

import { CacheError, outOfRange } from '../base/errors.js';
import type { Key } from '../base/types.js';
import { DELAY_MAX_MS } from '../base/waiting.js';
import type {
  Backend,
  EncodedEntry,
  EncodedKey,
  FoundEntry,
  Lease,
} from '../cluster/client/backend.js';
import type { Reading, Writing } from '../cluster/client/calls.js';
import { NodeEvents } from '../cluster/client/node-events.js';
import { CacheConnectionError, closedError } from '../cluster/links/cluster-errors.js';
import type { DistributedStats, NodeHealth } from '../cluster/links/types.js';
import type { EngineCapabilities, EngineStore } from './engine-store.js';
import { HEADER_BYTES } from './stored-value.js';

/** The right to load a key, and whether what is loaded may still be stored. */
interface EngineLease extends Lease {
  readonly key: Key;
  readonly giveBack: () => Promise<void>;
  isVoid: boolean;
}

/** A read that may leave a near copy, unless the key changes meanwhile. */
interface WatchedRead {
  readonly key: Key;
  isVoid: boolean;
}

/** While another client loads a key, the engine is asked for its value every so often. */
const POLL_MS = 25;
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
  /**
   * Rejects each call in progress, when the cache is closed. Not one signal for all of them: in
   * edge workers a request may not use the objects of another one.
   */
  readonly #endings = new Set<(reason: unknown) => void>();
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

  async get(
    { key }: EncodedKey,
    { consistency, timeout }: Reading,
  ): Promise<FoundEntry | undefined> {
    if (consistency === ALL) {
      throw this.#unsupported("has no consistency 'all'; leave it out");
    }
    return this.#read(key, timeout);
  }

  async put({ key, bytes, flags }: EncodedEntry, writing: Writing): Promise<boolean> {
    const { ttl, ifAbsent, ifVersion, timeout } = writing;
    const how = {
      flags,
      ttlMs: this.#checkedTtl(ttl),
      ...(ifAbsent === true && { ifAbsent }),
      ...(ifVersion !== undefined && { ifVersion }),
    };
    const version = await this.#write(key, timeout, (signal) =>
      this.#store.put(key, bytes, how, signal),
    );
    return version !== undefined;
  }

  async delete({ key }: EncodedKey, timeoutMs: number): Promise<boolean> {
    return (await this.#write(key, timeoutMs, (signal) => this.#store.delete([key], signal))) > 0;
  }

  async touch({ key }: EncodedKey, ttlMs: number, timeoutMs: number): Promise<boolean> {
    if (!this.#capabilities.touch) {
      throw this.#unsupported('cannot touch; set the value again');
    }
    const ttl = this.#checkedTtl(ttlMs);
    return this.#call(timeoutMs, (signal) =>
      this.#store.touch(key, ttl, signal).finally(() => {
        this.#changed(key);
      }),
    );
  }

  async clear(timeoutMs: number): Promise<void> {
    await this.#write(undefined, timeoutMs, (signal) => this.#store.clear(signal));
  }

  async load({ key }: EncodedKey, timeoutMs: number): Promise<FoundEntry | Lease> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const found = await this.#read(key, timeoutMs);
      if (found !== undefined) {
        return found;
      }
      const giveBack = await this.#call(timeoutMs, (signal) =>
        this.#store.lease(key, Math.ceil(timeoutMs), signal),
      ).catch((error: unknown) => {
        // An engine that is full or read-only still has values, but no leases.
        if (error instanceof CacheConnectionError) {
          return () => Promise.resolve();
        }
        throw error;
      });
      if (giveBack !== undefined) {
        // Between the read and the lease another client may have stored a value.
        const stored = await this.#read(key, timeoutMs);
        if (stored === undefined) {
          return this.#newLease(key, giveBack);
        }
        giveBack().catch(() => undefined);
        return stored;
      }
      if (performance.now() > end) {
        // Loads without the right to: the other client takes too long.
        return this.#newLease(key, () => Promise.resolve());
      }
      await new Promise((resolve) => setTimeout(resolve, POLL_MS * (0.5 + Math.random())));
    }
  }

  async fill(
    lease: EngineLease,
    { key, bytes, flags }: EncodedEntry,
    ttl: number,
    timeoutMs: number,
  ): Promise<boolean> {
    const condition = this.#capabilities.compareAndSet && { ifAbsent: true };
    const how = { flags, ttlMs: this.#checkedTtl(ttl), ...condition };
    const version = lease.isVoid
      ? undefined
      : await this.#call(timeoutMs, (signal) => this.#store.put(key, bytes, how, signal));
    return version !== undefined;
  }

  release(lease: EngineLease): void {
    if (this.#leases.get(lease.key) === lease) {
      this.#leases.delete(lease.key);
    }
    lease.giveBack().catch(() => undefined);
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
    for (const end of this.#endings) {
      end(closedError());
    }
    const end = this.#endWatch;
    this.#endWatch = undefined;
    await end?.().catch(() => undefined);
    await this.#store.close();
  }

  async #read(key: Key, timeoutMs: number): Promise<FoundEntry | undefined> {
    const [held] = await this.#call(timeoutMs, (signal) => this.#store.read([key], signal));
    if (held === undefined) {
      return undefined;
    }
    const { bytes, flags, createdAtMs, remainingMs, version } = held;
    return { value: bytes, flags, createdAtMs, expiresAtMs: Date.now() + remainingMs, version };
  }

  /** Writes a key, or all: what loaders of this client have begun to load is then not stored. */
  #write<T>(
    key: Key | undefined,
    timeoutMs: number,
    write: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    for (const lease of this.#leases.values()) {
      lease.isVoid ||= key === undefined || lease.key === key;
    }
    return this.#call(timeoutMs, (signal) =>
      write(signal).finally(() => {
        this.#changed(key);
      }),
    );
  }

  /** Settles as the store does, at the latest after `timeoutMs` or when the cache is closed. */
  async #call<T>(timeoutMs: number, call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    this.checkOpen();
    // Node refuses fractions, and takes a longer delay for none.
    const deadline = AbortSignal.timeout(Math.min(Math.ceil(timeoutMs), DELAY_MAX_MS));
    let end!: (reason: unknown) => void;
    const ended = new Promise<never>((_, reject) => {
      end = reject;
    });
    this.#endings.add(end);
    try {
      return await Promise.race([call(deadline), ended]);
    } catch (error) {
      // The errors of the engine's own client become the cause of one of ours.
      if (String((error as { code?: unknown } | undefined)?.code).startsWith('ERR_CACHE_')) {
        throw error;
      }
      const message =
        deadline.aborted && error === deadline.reason
          ? `did not answer within ${timeoutMs} ms; a write may have acted`
          : `failed: ${String((error as Error | undefined)?.message)}`;
      const text = `the engine '${this.#name}' ${message}`;
      throw new CacheConnectionError('ERR_CACHE_CONNECTION', text, { cause: error });
    } finally {
      this.#endings.delete(end);
      this.#updateEvents();
    }
  }

  #newLease(key: Key, giveBack: () => Promise<void>): EngineLease {
    const lease = { key, giveBack, isVoid: false };
    this.#leases.set(key, lease);
    return lease;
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
