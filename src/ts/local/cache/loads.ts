/**
 * `getOrSet`. Returns the first of: a fresh entry, a stale entry within `staleWhileRevalidate`, the
 * value of a load, a stale entry within `staleIfError` if the load fails, the error.
 * docs/loading.md has this as a table.
 *
 * Calls for the same key share a load. Its value is not stored if all callers have left, or if
 * meanwhile the key was written, deleted or expired, or one of its tags was invalidated.
 */

import { Batch } from '../../base/batch.js';
import { CacheLoadError } from '../../base/errors.js';
import { asOptions, milliseconds } from '../../base/inputs.js';
import { defaultsOf, lifetimeOf, readTtl, SET_NAMES } from '../../base/lifetime.js';
import { isUsable, needsRefresh, readLoad, statusOf } from '../../base/load-rules.js';
import type { CheckedLoad } from '../../base/load-rules.js';
import type { BatchLoader, Loaded, Loader, LoadHow } from '../../base/load-types.js';
import { checkNames, needFunction } from '../../base/options.js';
import { after, endFlight, Flight, lateLoad } from '../../base/single-flight.js';
import type { Entry, Key, SetOptions } from '../../base/types.js';
import { checkAborted, reasonOf } from '../../base/waiting.js';
import type { FoundEntry } from '../store/entry-table.js';
import type { KeyWatch } from '../store/key-watches.js';
import type { Store } from '../store/store.js';
import type { Scope } from './scope.js';

interface Load<V> extends CheckedLoad<V> {
  /** The call of `getOrSetMany` that this key belongs to. */
  readonly batch?: Pick<Batch<V, never>, 'open' | 'pass' | 'isFirst'>;
}

/** One call for one key. */
interface Call<V> {
  readonly store: Store<V>;
  readonly key: string;
  /** The key with the prefix of its namespace. */
  readonly storeKey: string;
  /** The entry when the call began. */
  readonly held: FoundEntry<V> | undefined;
  readonly loader: Loader<V>;
  readonly load: Load<V>;
}

/** The loads of one cache or namespace. */
export class Loads<V> {
  readonly #scope: Scope<V>;
  readonly #flights: Map<string, SharedLoad<V>>;
  /** The options of a call without any. */
  readonly #plain: Load<V>;

  constructor(scope: Scope<V>) {
    this.#scope = scope;
    this.#flights = scope.namespace.flights as Map<string, SharedLoad<V>>;
    this.#plain = readLoad(scope.config, {});
  }

  /** Resolves with the values of several keys. */
  async runMany(keys: Key[], loader: BatchLoader<V>, how: LoadHow<V> = {}): Promise<Map<Key, V>> {
    needFunction(loader, 'the loader');
    const batch = new Batch(keys, loader);
    const load = { ...readLoad(this.#scope.config, how), batch };
    checkAborted(load.signal);
    // A closed cache rejects even without keys.
    this.#scope.root.atOnce();
    return batch.run(async (key, one) => (await this.run(key, one, undefined, load)).value);
  }

  /** Resolves with a value and its source. `own` applies if there is no `how`. */
  async run(key: Key, loader: Loader<V>, how?: LoadHow<V>, own = this.#plain): Promise<Loaded<V>> {
    needFunction(loader, 'the loader');
    const scope = this.#scope;
    const load: Load<V> = how === undefined ? own : readLoad(scope.config, how);
    checkAborted(load.signal);
    const store = scope.root.atOnce() ?? (await scope.root.ready());
    const storeKey = scope.keyOf(key);
    if (scope.hooks.areOverridden() && (load.fresh || !store.holds(storeKey))) {
      // Earlier sets whose hooks still run come first.
      await scope.namespace.sets.turn(key);
    }
    const held = store.table.held(storeKey);
    const call = { store, key, storeKey, held, loader, load };
    const status = held === undefined || load.fresh ? undefined : this.#serve(call, held);
    if (status === undefined) {
      scope.namespace.counts.misses++;
      store.noteMiss(storeKey);
      store.callbacks.run();
    } else {
      const value = scope.hooks.areOverridden()
        ? await scope.getWithHook(key, () => store.table.copy(held!.value!))
        : store.table.copy(held!.value!);
      if (value !== undefined) {
        return { value, status };
      }
    }
    let flight = this.#flights.get(key);
    if (load.fresh || flight?.canJoin(load.lifetime.tags) !== true) {
      if (!load.fresh && held !== undefined && held.until > store.table.now()) {
        return this.#staleOrThrow(call, held, held.error);
      }
      flight = this.#start(call, false);
    } else {
      this.#count(store, 'coalesced');
      flight.onJoin?.();
    }
    load.batch?.pass(key);
    return this.#wait(call, flight);
  }

  /**
   * Returns the status if the entry may be served at once. Then it counts a hit, and starts a load
   * in the background if one is due.
   */
  #serve(call: Call<V>, held: FoundEntry<V>): 'hit' | 'stale' | undefined {
    const { store, key, load } = call;
    const now = store.table.hitTime();
    const status = statusOf(held, load, now);
    if (status === undefined) {
      return undefined;
    }
    const isFresh = status === 'hit';
    const isBusy = this.#flights.get(key)?.canJoin(load.lifetime.tags) === true;
    this.#scope.namespace.counts.hits++;
    store.noteHit(call.storeKey, held.slot, now, isFresh ? 'fresh' : 'stale');
    if (needsRefresh(held, load, now) && !isBusy && !(held.until > now)) {
      this.#inBackground(call, this.#start(call, true).wait(key, load.timeout));
    }
    store.callbacks.run();
    if (!isFresh) {
      this.#count(store, 'staleHits');
    }
    return status;
  }

  /** Resolves with the value of a load, or with the stale entry if the load is slow or fails. */
  async #wait(call: Call<V>, flight: SharedLoad<V>): Promise<Loaded<V>> {
    const { store, key, held, load } = call;
    const canServe = !load.fresh && isUsable(held, load, store.table.now());
    try {
      const softTimeout = canServe ? load.softTimeout : Infinity;
      const value = await flight.wait(key, load.timeout, load.signal, softTimeout);
      if (!(value instanceof TooSlow)) {
        const status = held?.value === undefined ? 'miss' : 'refreshed';
        const own = flight.waiting > 1 ? copyOf(store, value) : value;
        return { value: own, status: load.fresh ? 'bypass' : status };
      }
      this.#inBackground(call, value.rest);
    } catch (error) {
      if (load.fresh || (load.signal?.aborted === true && error === reasonOf(load.signal))) {
        throw error;
      }
      return this.#staleOrThrow(call, flight.isUntouched() ? held : undefined, error);
    }
    this.#count(store, 'staleHits');
    return { value: store.table.copy(held!.value!), status: 'stale' };
  }

  /** Returns the stale entry that may be served instead of `error`, or throws `error`. */
  #staleOrThrow(call: Call<V>, before: FoundEntry<V> | undefined, error: unknown): Loaded<V> {
    const { store, storeKey, load } = call;
    // An entry that was evicted meanwhile may be served; one that was deleted may not.
    const held = store.table.closed ? before : (store.table.held(storeKey) ?? before);
    if (!isUsable(held, load, store.table.now())) {
      throw error;
    }
    this.#count(store, 'staleHits');
    store.callbacks.reportLoad(error, storeKey);
    return { value: store.table.copy(held!.value!), status: 'stale' };
  }

  /** Reports the error of a load that no caller waits for, and passes the load to `waitUntil`. */
  #inBackground({ store, storeKey }: Call<V>, work: Promise<unknown>): void {
    const settled = work.catch((error: unknown) => {
      store.callbacks.reportLoad(error, storeKey);
    });
    this.#scope.config.waitUntil?.(settled);
  }

  /** Starts a load. Callers that have joined an earlier load of the key still get its value. */
  #start(call: Call<V>, background: boolean): SharedLoad<V> {
    const { store, key, storeKey, held, load } = call;
    const before = this.#flights.get(key);
    let { timeout } = load;
    if (before !== undefined) {
      // If every load outlasted its timeout, none would be stored. So the next one gets more time.
      timeout += before.isLate() ? before.timeout : 0;
      before.isAbandoned = true;
    }
    const watch = store.table.watches.begin(storeKey);
    const flight = new SharedLoad<V>(watch, load.lifetime.tags, timeout);
    const stale = held && this.#scope.view(store).getEntry(key, { allowStale: true });
    this.#flights.set(key, flight);
    // Avoids a deadlock: a batch waits for its keys' hooks, and a hook may join this load.
    flight.onJoin = load.batch?.open;
    if (load.batch?.isFirst('loads') !== false) {
      this.#count(store, 'loads');
    }
    flight.onEnd = (reason) => {
      if (reason instanceof CacheLoadError) {
        keepError(call, flight, reason);
      }
      this.#end(call, flight, true);
      flight.isAbandoned = true;
    };
    // Asynchronous, because the loader may load the same key.
    flight.result = Promise.resolve().then(() => this.#load(call, flight, stale, background));
    return flight;
  }

  #end({ store, key, storeKey, load }: Call<V>, flight: SharedLoad<V>, hasFailed: boolean): void {
    if (!flight.isEnded) {
      flight.isEnded = true;
      store.table.watches.end(storeKey);
      if (hasFailed && load.batch?.isFirst('loadErrors') !== false) {
        this.#count(store, 'loadErrors');
      }
      endFlight(this.#flights, key, flight);
    }
    store.callbacks.run();
  }

  /** Calls the loader, stores its value, and resolves with it. */
  async #load(
    call: Call<V>,
    flight: SharedLoad<V>,
    stale: Entry<V> | undefined,
    background: boolean,
  ): Promise<V> {
    const { store, key, storeKey, loader, load } = call;
    const { config, hooks, namespace } = this.#scope;
    let { lifetime } = load;
    let { ttl } = load.given;
    let isSkipped = false;
    let hasFailed = true;
    const begun = store.table.exactNow();
    try {
      const value = await loader({
        key,
        get signal() {
          return flight.signal;
        },
        stale,
        background,
        setOptions: (given) => {
          const options: SetOptions = asOptions(given);
          checkNames(options, SET_NAMES);
          ttl = options.ttl ?? ttl;
          // The options so far are the defaults of the new ones.
          const { ifAbsent, ifVersion } = lifetime;
          const all = { ifAbsent, ifVersion, ...options } as SetOptions;
          lifetime = lifetimeOf({ ...config, ...defaultsOf(lifetime) }, all, !load.fresh);
        },
        skip: () => {
          isSkipped = true;
        },
      });
      hasFailed = false;
      // `undefined` is a miss: it is returned and not stored.
      if (value !== undefined && !isSkipped && (load.given.shouldCache?.(value) ?? true)) {
        const stored = hooks.areOverridden()
          ? await namespace.sets.run(key, () => hooks.preSet(key, value))
          : value;
        if (flight.isCurrent(lifetime.tags)) {
          const given = typeof ttl === 'function' ? ttl(value) : ttl;
          if (given !== undefined) {
            // The deadline may have passed already.
            const positive = typeof given === 'number' ? Math.max(given, Number.MIN_VALUE) : given;
            lifetime = { ...lifetime, ttl: readTtl(config, positive) };
          }
          const prepared = store.prepare(storeKey, stored, lifetime);
          const now = store.table.exactNow();
          if (store.put(prepared, now) && stale !== undefined) {
            store.callbacks.emit('refresh', { key: storeKey, durationMs: now - begun });
          }
        }
      }
      return value;
    } catch (error) {
      if (hasFailed) {
        keepError(call, flight, error);
      }
      throw error;
    } finally {
      this.#end(call, flight, hasFailed);
    }
  }

  #count(store: Store<V>, counter: keyof Store<V>['counters']): void {
    store.counters[counter]++;
    this.#scope.namespace.counts[counter]++;
  }
}

/** Keeps the error of a load if the call has `cacheErrors`. */
function keepError<V>(call: Call<V>, flight: SharedLoad<V>, error: unknown): void {
  const { store, storeKey, load } = call;
  const { cacheErrors = false } = load.given;
  try {
    const span = typeof cacheErrors === 'function' ? cacheErrors(error) : cacheErrors;
    if (span !== false && flight.isCurrent(load.lifetime.tags)) {
      store.fail(storeKey, error, milliseconds(span, 'cacheErrors'));
    }
  } catch (cause) {
    store.callbacks.reportLoad(cause, storeKey);
  }
}

/** Returns a copy if the cache copies values, or the value itself if it cannot be copied. */
function copyOf<V>(store: Store<V>, value: V): V {
  try {
    return store.table.copy(value) ?? value;
  } catch {
    return value;
  }
}

/** The result of {@link SharedLoad.wait} when the soft timeout has passed. */
class TooSlow {
  /** Settles with the load, or rejects at the timeout. */
  readonly rest: Promise<unknown>;

  constructor(rest: Promise<unknown>) {
    this.rest = rest;
  }
}

/** A load in progress and its callers. */
class SharedLoad<V> extends Flight<V> {
  /** Whether all callers have left, or a later load has replaced this one. */
  isAbandoned = false;
  /** Whether it has been counted and has stopped watching its key. */
  isEnded = false;
  /** Called when a further caller joins. */
  onJoin: (() => void) | undefined;
  /** How long other callers may join, in milliseconds. */
  readonly timeout: number;
  readonly #begun = Date.now();
  readonly #watch: Readonly<KeyWatch>;
  readonly #writes: number;
  readonly #deletes: number;
  readonly #invalidations: number;
  readonly #tags: readonly string[];

  constructor(watch: Readonly<KeyWatch>, tags: readonly string[], timeout: number) {
    super();
    this.timeout = timeout;
    this.#tags = tags;
    this.#watch = watch;
    this.#writes = watch.writes;
    this.#deletes = watch.deletes;
    this.#invalidations = watch.tags.count;
  }

  /**
   * Whether the value may be stored: since the load began, the key was not changed, and none of its
   * tags and of `tags` was invalidated.
   */
  isCurrent(tags: readonly string[]): boolean {
    const { last, others } = this.#watch.tags;
    return (
      !this.isAbandoned &&
      this.isUntouched() &&
      ![...this.#tags, ...tags].some((tag) => (last.get(tag) ?? others) > this.#invalidations)
    );
  }

  /**
   * Whether it has run longer than its timeout. That happens if the platform has cancelled the
   * request that started it: then its timers never fire.
   */
  isLate(): boolean {
    return Date.now() - this.#begun >= this.timeout;
  }

  /** Whether a call with these tags may join. */
  canJoin(tags: readonly string[]): boolean {
    return this.isCurrent(tags) && !this.isLate();
  }

  /** Whether the key was not changed since the load began. */
  isUntouched(): boolean {
    return this.#watch.writes === this.#writes && this.#watch.deletes === this.#deletes;
  }

  /**
   * Waits for the value until the timeout or the signal. After the `soft` timeout it returns
   * {@link TooSlow}, and from then on only the timeout ends the waiting.
   */
  wait(key: string, timeout: number, signal?: AbortSignal, soft = Infinity): Promise<V | TooSlow> {
    const late = (): Error => lateLoad(key, timeout);
    const tooSlow = (): TooSlow => new TooSlow(this.join(undefined, after(timeout - soft, late)));
    return soft < timeout
      ? this.join<TooSlow>(signal, after(soft, tooSlow, true))
      : this.join(signal, after(timeout, late));
  }
}
