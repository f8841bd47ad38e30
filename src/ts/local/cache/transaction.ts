/**
 * Optimistic transactions that apply all writes or none.
 *
 * Each key is watched from its first read on. The commit fails if such a key was written meanwhile,
 * even with the same value, or was removed or expired. The check and the writes are one synchronous
 * step, so no other call comes between them.
 */

import { DELAY_MAX_MS } from '../../base/waiting.js';
import { setTimer } from '../../base/clock.js';
import { checkPair, milliseconds } from '../../base/inputs.js';
import {
  CacheConflictError,
  CacheError,
  describe,
  outOfRange,
  wrongType,
} from '../../base/errors.js';
import type { Host } from './hooks.js';
import { KeyedQueue } from '../../base/single-flight.js';
import { readLifetime, totalWeight } from '../store/lifetime.js';
import { checkCount, checkNames } from '../../base/options.js';
import type { StoreView } from './namespace-store.js';
import type { Prepared } from '../store/lifetime.js';
import type { SetHow, Transaction, TransactionOptions } from '../../base/types.js';
import { unlessAdded } from '../../base/mapped-calls.js';
import { warnOnce } from '../../base/warning.js';
import type { KeyWatch } from '../store/key-watches.js';

/** The state of a key at its first read. */
interface Read {
  readonly watch: Readonly<KeyWatch>;
  readonly writes: number;
  readonly held: boolean;
}

/** A transaction on one store. */
export class StoreTransaction<V> implements Transaction<V> {
  readonly #host: Host<V>;
  readonly #deadline: Deadline;
  readonly #reads = new Map<string, Read>();
  /** The last write of each key; `undefined` for a delete. */
  readonly #writes = new Map<string, Prepared<V> | undefined>();
  /** Runs the calls for one key in their order, even if a hook is slow. */
  readonly #calls = new KeyedQueue();
  /** Calls in progress; the commit waits for them. */
  readonly #pending = new Set<Promise<unknown>>();
  #store: StoreView<V> | undefined;
  #ended: 'committed' | 'rolled back' | undefined;

  constructor(host: Host<V>, options: TransactionOptions = {}) {
    this.#host = host;
    const { retries, timeout } = readOptions(options);
    if (retries !== 0) {
      warnOnce('retries needs a function: transaction(work, { retries })');
    }
    this.#deadline = new Deadline(timeout, () => {
      this.#end('rolled back');
    });
  }

  /** Whether it was committed or rolled back. */
  get hasEnded(): boolean {
    return this.#ended !== undefined;
  }

  get<D = undefined>(key: string, defaultValue?: D): Promise<V | D>;
  get<D>(key: string, defaultValue?: D, list?: unknown): Promise<V | D> {
    const given = unlessAdded(key, defaultValue, list, StoreTransaction.prototype.get) as D;
    return this.#call(key, async (store) => {
      const value = this.#writes.has(key)
        ? this.#ownValue(key)
        : await this.#host.postGet(
            key,
            this.#read(store, key, () => store.get(key)),
          );
      return value === undefined ? given : value;
    });
  }

  has(key: string): Promise<boolean> {
    return this.#call(key, async (store) => this.#holds(store, key));
  }

  set(key: string, value: V, ttlOrOptions?: SetHow): Promise<boolean> {
    return this.#call(key, async (store) => {
      const lifetime = readLifetime(this.#host.config, ttlOrOptions);
      if (lifetime.ifVersion !== undefined) {
        throw wrongType(
          'a transaction checks versions by itself: read the key instead of ifVersion',
        );
      }
      checkPair(key, value);
      if (lifetime.ifAbsent && this.#holds(store, key)) {
        return false;
      }
      const stored = await this.#host.preSet(key, value);
      this.#checkOpen();
      const prepared = store.prepare(key, stored, {
        ...lifetime,
        ifAbsent: false,
        conditional: false,
      });
      this.#writes.set(key, prepared);
      return true;
    });
  }

  delete(key: string): Promise<boolean> {
    return this.#call(key, async (store) => {
      const held = this.#holds(store, key);
      this.#writes.set(key, undefined);
      return held;
    });
  }

  async commit(): Promise<void> {
    const store = await this.#open();
    try {
      await Promise.race([this.#settled(), this.timedOut]);
      this.#checkOpen();
      this.#checkRoom();
      this.#checkReads(store);
      store.writes.reserve(this.#sets());
      this.#apply(store);
    } catch (error) {
      this.#end('rolled back');
      store.callbacks.run();
      throw error;
    }
    this.#end('committed');
    store.callbacks.run();
    if (this.#sets().length < this.#writes.size) {
      return this.#host.afterRemoval(undefined);
    }
  }

  async rollback(): Promise<void> {
    this.#end('rolled back');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end('rolled back');
  }

  /** Runs `work` after earlier calls for `key`. The commit waits for it. */
  #call<R>(key: string, work: (store: StoreView<V>) => Promise<R>): Promise<R> {
    const call = this.#calls.run(key, async () => work(await this.#open()));
    const settled = (): void => {
      this.#pending.delete(call);
    };
    this.#pending.add(call);
    call.then(settled, settled);
    return call;
  }

  /**
   * Resolves after all calls of this transaction, and after earlier sets of its keys in the cache.
   */
  async #settled(): Promise<void> {
    await Promise.all(this.#pending);
    for (const [key, write] of this.#host.isHooked() ? this.#writes : []) {
      if (write !== undefined) {
        await this.#host.shared.sets.turn(key);
      }
    }
  }

  #holds(store: StoreView<V>, key: string): boolean {
    return this.#writes.has(key)
      ? this.#writes.get(key) !== undefined
      : this.#read(store, key, () => store.peek(key)) !== undefined;
  }

  /** Rejects when the timeout has passed. */
  get timedOut(): Promise<never> {
    return this.#deadline.passed;
  }

  async #open(): Promise<StoreView<V>> {
    this.#checkOpen();
    this.#store ??= this.#host.atOnce() ?? (await this.#host.ready());
    this.#checkOpen();
    return this.#store;
  }

  #checkOpen(): void {
    this.#deadline.check();
    if (this.#ended !== undefined) {
      throw new CacheError(
        'ERR_CACHE_CLOSED',
        `this transaction was ${this.#ended}; begin another`,
      );
    }
  }

  /** Reads a key with `look`. The commit compares the key with the state at its first read. */
  #read(store: StoreView<V>, key: string, look: () => V | undefined): V | undefined {
    this.#checkOpen();
    const watch = this.#reads.has(key) ? undefined : store.watch(key);
    try {
      const value = look();
      if (watch !== undefined) {
        this.#reads.set(key, { watch, writes: watch.writes, held: value !== undefined });
      }
      return value;
    } catch (error) {
      if (watch !== undefined) {
        store.unwatch(key);
      }
      throw error;
    }
  }

  /** Returns the value that this transaction will write: a copy if the cache copies values. */
  #ownValue(key: string): V | undefined {
    const { clone } = this.#host.config;
    const value = this.#writes.get(key)?.value;
    return value === undefined || clone === undefined ? value : clone(value);
  }

  #checkRoom(): void {
    const { maxSize, maxWeight, enabled } = this.#host.config;
    const sets = enabled ? this.#sets() : [];
    if (sets.length > maxSize) {
      throw outOfRange(
        `this transaction sets ${sets.length} keys and the cache holds at most ${maxSize}`,
      );
    }
    const weight = totalWeight(sets);
    if (weight > maxWeight) {
      throw outOfRange(
        `this transaction sets a weight of ${weight} and the cache holds at most ${maxWeight}`,
      );
    }
  }

  #sets(): Prepared<V>[] {
    return [...this.#writes.values()].filter((write) => write !== undefined);
  }

  #checkReads(store: StoreView<V>): void {
    for (const [key, { watch, writes, held }] of this.#reads) {
      if (watch.writes !== writes || store.holds(key) !== held) {
        throw new CacheConflictError(
          'ERR_CACHE_CONFLICT',
          `${describe(key)} has changed since this transaction read it; nothing was applied`,
          { key },
        );
      }
    }
  }

  /** Deletes come first, so that no set evicts an entry although a delete frees a place. */
  #apply(store: StoreView<V>): void {
    const now = store.table.exactNow();
    for (const [key, write] of this.#writes) {
      if (write === undefined) {
        store.discard(key);
      }
    }
    store.writes.putAll(this.#sets(), now);
  }

  #end(how: 'committed' | 'rolled back'): void {
    if (this.#ended === undefined) {
      this.#ended = how;
      this.#deadline.clear();
      for (const key of this.#reads.keys()) {
        this.#store?.unwatch(key);
      }
    }
  }
}

/** Runs `work` in transactions until one commits, up to `retries` more times after conflicts. */
export async function runTransaction<V, R>(
  host: Host<V>,
  work: (tx: Transaction<V>) => R | PromiseLike<R>,
  options: TransactionOptions = {},
): Promise<R> {
  const { retries, timeout } = readOptions(options);
  const until = Date.now() + timeout;
  for (let attempt = 0; ; attempt++) {
    // No timer fires while the attempts only use microtasks, so the time is checked here.
    const left = timeout === Infinity ? Infinity : until - Date.now();
    if (left <= 0) {
      throw timeoutError();
    }
    const tx = new StoreTransaction(host, { timeout: left });
    try {
      const result = await Promise.race([work(tx), tx.timedOut]);
      if (!tx.hasEnded) {
        await tx.commit();
      }
      return result;
    } catch (error) {
      await tx.rollback();
      if (!(error instanceof CacheConflictError) || attempt >= retries) {
        throw error;
      }
    }
  }
}

/** The timeout of a transaction. */
class Deadline {
  readonly passed: Promise<never>;
  readonly #onPassed: () => void;
  /** End of the timeout, on `Date.now`. */
  readonly #until: number;
  #clearTimer: (() => void) | undefined;
  #isOver = false;

  constructor(timeout: number, onPassed: () => void) {
    this.#onPassed = onPassed;
    this.#until = Date.now() + timeout;
    this.passed = new Promise((_, reject) => {
      // No timer can be set for a longer timeout; later calls notice its end.
      if (timeout <= DELAY_MAX_MS) {
        this.#clearTimer = setTimer(() => {
          this.#isOver = true;
          onPassed();
          reject(timeoutError());
        }, timeout);
      }
    });
    this.passed.catch(() => undefined);
  }

  /** Throws if the timeout has passed, even if the program was too busy for the timer to fire. */
  check(): void {
    if (!this.#isOver && Date.now() >= this.#until) {
      this.#isOver = true;
      this.#onPassed();
    }
    if (this.#isOver) {
      throw timeoutError();
    }
  }

  clear(): void {
    this.#clearTimer?.();
  }
}

function timeoutError(): CacheError {
  return new CacheError(
    'ERR_CACHE_TRANSACTION_TIMEOUT',
    'this transaction took longer than its timeout; nothing was applied',
  );
}

function readOptions(options: TransactionOptions): { retries: number; timeout: number } {
  checkNames(options, ['retries', 'timeout']);
  const { retries = 0, timeout = Infinity } = options;
  checkCount(retries, 'retries', 0);
  return { retries, timeout: milliseconds(timeout, 'timeout') };
}
