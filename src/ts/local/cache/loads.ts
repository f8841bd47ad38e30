/**
 * `getOrSet`. Returns the first of: a fresh entry, a stale entry within `staleWhileRevalidate`, the
 * value of a load, a stale entry within `staleIfError` if the load fails, the error. Calls for the
 * same key share a load. docs/loading.md has this as a table.
 */

import { Batch } from '../../base/batch.js';
import { checkAborted, reasonOf } from '../../base/waiting.js';
import { asOptions, checkSignal, milliseconds, readWindow } from '../../base/inputs.js';
import type { FoundEntry } from '../store/extras.js';
import { CacheLoadError } from '../../base/errors.js';
import { endFlight } from '../../base/single-flight.js';
import { SharedLoad, TooSlow, type Patience } from '../store/shared-load.js';
import type { Host } from './hooks.js';
import {
  defaultsOf,
  lifetimeOf,
  readTtl,
  SET_NAMES,
  type Defaults,
  type Lifetime,
  unconditional,
} from '../store/lifetime.js';
import type { BatchLoader, Loaded, Loader, LoadHow, LoadingOptions } from './load-types.js';
import {
  checkFunction,
  checkNames,
  needFunction,
  readFlag,
  readFraction,
} from '../../base/options.js';
import type { StoreView } from './namespace-store.js';
import type { Entry, Key, SetOptions } from '../../base/types.js';

/** The checked options of a call. */
interface Load<V> extends Patience {
  readonly given: LoadingOptions<V>;
  readonly lifetime: Lifetime;
  readonly refreshAhead: number | undefined;
  readonly softTimeout: number;
  readonly fresh: boolean;
  /** Limits for the stale windows of an entry. */
  readonly whileRevalidate: number;
  readonly ifError: number;
  /** Of `getOrSetMany`. */
  readonly batch?: Pick<Batch<V, never>, 'open' | 'pass' | 'isFirst'>;
}

const NAMES = [
  ...SET_NAMES,
  'refreshAhead',
  'timeout',
  'softTimeout',
  'cacheErrors',
  'shouldCache',
  'fresh',
  'signal',
];

/** The loads of one cache. */
export class Loads<V> {
  readonly #host: Host<V>;
  readonly #flights: Map<string, SharedLoad<V>>;
  readonly #plain: Load<V>;

  constructor(host: Host<V>) {
    this.#host = host;
    this.#flights = host.shared.flights as Map<string, SharedLoad<V>>;
    this.#plain = readLoad(host.config, {});
  }

  /** Resolves with the values of several keys. */
  async runMany(keys: Key[], loader: BatchLoader<V>, how: LoadHow<V> = {}): Promise<Map<Key, V>> {
    needFunction(loader, 'the loader');
    const batch = new Batch(keys, loader);
    const load = { ...readLoad(this.#host.config, how), batch };
    checkAborted(load.signal);
    // A closed cache rejects also without keys.
    this.#host.atOnce();
    return batch.run(async (key, one) => (await this.run(key, one, undefined, load)).value);
  }

  /** Resolves with a value and its source. `own` applies if there is no `how`. */
  async run(key: Key, loader: Loader<V>, how?: LoadHow<V>, own = this.#plain): Promise<Loaded<V>> {
    needFunction(loader, 'the loader');
    const load = how === undefined ? own : readLoad(this.#host.config, how);
    checkAborted(load.signal);
    const store = this.#host.atOnce() ?? (await this.#host.ready());
    const { gets, sets } = this.#host.shared;
    if (this.#host.isHooked() && (load.fresh || !store.holds(key))) {
      // Earlier sets whose hooks still run come first.
      await sets.turn(key);
    }
    const held = store.held(key);
    if (held !== undefined && !load.fresh) {
      const served = this.#serve(store, key, held, loader, load);
      if (served !== undefined) {
        const value = this.#host.isHooked()
          ? await gets.run(key, async () => this.#host.postGet(key, store.table.copy(held.value!)))
          : store.table.copy(held.value!);
        if (value !== undefined) {
          return { value, status: served };
        }
      }
    } else {
      store.noteMiss(key);
      store.callbacks.run();
    }
    let flight = this.#flights.get(key);
    if (load.fresh || flight?.canJoin(load.lifetime.tags) !== true) {
      if (!load.fresh && held !== undefined && held.until > store.table.now()) {
        return this.#staleOrThrow(store, key, held, load, held.error);
      }
      flight = this.#start(store, key, held, loader, load, false);
    } else {
      store.count('coalesced');
      flight.onJoin?.();
    }
    load.batch?.pass(key);
    return this.#wait(store, key, held, load, flight);
  }

  /**
   * Returns the status if the entry may be served at once. Counts it, and starts a load in the
   * background if one is due.
   */
  #serve(
    store: StoreView<V>,
    key: string,
    held: FoundEntry<V>,
    loader: Loader<V>,
    load: Load<V>,
  ): 'hit' | 'stale' | undefined {
    const now = store.table.now();
    const isFresh = held.fresh > now;
    if (!isFresh && !(now < held.fresh + Math.min(held.whileRevalidate, load.whileRevalidate))) {
      store.noteMiss(key);
      store.callbacks.run();
      return undefined;
    }
    const { refreshAhead: ahead } = load;
    const isDue = ahead !== undefined && now - held.created >= ahead * (held.fresh - held.created);
    const isBusy = this.#flights.get(key)?.canJoin(load.lifetime.tags) === true;
    store.noteHit(key, held.slot, now, isFresh ? 'fresh' : 'stale');
    if ((!isFresh || isDue) && !isBusy && !(held.until > now)) {
      const flight = this.#start(store, key, held, loader, load, true);
      const work = flight.wait(key, { timeout: load.timeout, signal: undefined }, Infinity);
      this.#inBackground(store, key, work);
    }
    store.callbacks.run();
    if (!isFresh) {
      store.count('staleHits');
    }
    return isFresh ? 'hit' : 'stale';
  }

  async #wait(
    store: StoreView<V>,
    key: string,
    held: FoundEntry<V> | undefined,
    load: Load<V>,
    flight: SharedLoad<V>,
  ): Promise<Loaded<V>> {
    const canServe = !load.fresh && isUsable(held, load, store.table.now());
    try {
      const value = await flight.wait(key, load, canServe ? load.softTimeout : Infinity);
      if (!(value instanceof TooSlow)) {
        const status = held?.value === undefined ? 'miss' : 'refreshed';
        const own = flight.waiting > 1 ? copyOf(store, value) : value;
        return { value: own, status: load.fresh ? 'bypass' : status };
      }
      this.#inBackground(store, key, value.rest);
    } catch (error) {
      if (load.fresh || (load.signal?.aborted === true && error === reasonOf(load.signal))) {
        throw error;
      }
      return this.#staleOrThrow(store, key, flight.isUntouched() ? held : undefined, load, error);
    }
    store.count('staleHits');
    return { value: store.table.copy(held!.value!), status: 'stale' };
  }

  /** Returns the stale entry that may be served instead of `error`, or throws `error`. */
  #staleOrThrow(
    store: StoreView<V>,
    key: string,
    before: FoundEntry<V> | undefined,
    load: Load<V>,
    error: unknown,
  ): Loaded<V> {
    // An entry that was evicted meanwhile may be served; one that was deleted may not.
    const held = store.table.closed ? before : (store.held(key) ?? before);
    if (!isUsable(held, load, store.table.now())) {
      throw error;
    }
    store.count('staleHits');
    store.reportLoad(key, error);
    return { value: store.table.copy(held!.value!), status: 'stale' };
  }

  /** Reports the error of a load in the background, and passes the load to `waitUntil`. */
  #inBackground(store: StoreView<V>, key: string, work: Promise<unknown>): void {
    const settled = work.catch((error: unknown) => {
      store.reportLoad(key, error);
    });
    this.#host.config.waitUntil?.(settled);
  }

  /** Starts a load. Callers that have joined an earlier load of the key still get its value. */
  #start(
    store: StoreView<V>,
    key: string,
    held: FoundEntry<V> | undefined,
    loader: Loader<V>,
    load: Load<V>,
    background: boolean,
  ): SharedLoad<V> {
    const before = this.#flights.get(key);
    let { timeout } = load;
    if (before !== undefined) {
      // If loads take longer than the timeouts, each gets more time; otherwise none would be
      // stored.
      timeout += before.isLate() ? before.timeout : 0;
      before.isOver = true;
    }
    const flight = new SharedLoad<V>(store.watch(key), load.lifetime.tags, timeout);
    const stale = held === undefined ? undefined : store.entry(key, false, true);
    const run: Run<V> = { store, key, stale, loader, load, background, flight, isEnded: false };
    this.#flights.set(key, flight);
    // A batch waits for the hooks of its keys, and one of these may be the caller that joins.
    flight.onJoin = load.batch?.open;
    if (load.batch?.isFirst('loads') !== false) {
      store.count('loads');
    }
    flight.onEnd = (reason) => {
      if (reason instanceof CacheLoadError) {
        keepError(run, reason);
      }
      this.#end(run, true);
      flight.isOver = true;
    };
    // Asynchronous, because the loader may load the same key.
    flight.result = Promise.resolve(run).then((given) => this.#load(given));
    return flight;
  }

  #end(run: Run<V>, hasFailed: boolean): void {
    const { store, key } = run;
    if (!run.isEnded) {
      run.isEnded = true;
      store.unwatch(key);
      if (hasFailed && run.load.batch?.isFirst('loadErrors') !== false) {
        store.count('loadErrors');
      }
      endFlight(this.#flights, key, run.flight);
    }
    store.callbacks.run();
  }

  async #load(run: Run<V>): Promise<V> {
    const { store, key, stale, loader, load, background, flight } = run;
    let { lifetime }: { lifetime: Lifetime } = load;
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
          lifetime = lifetimeOf(
            { ...this.#host.config, ...defaultsOf(lifetime) },
            { ifAbsent, ifVersion, ...options } as SetOptions,
            !load.fresh,
          );
        },
        skip: () => {
          isSkipped = true;
        },
      });
      hasFailed = false;
      // `undefined` is a miss: it is returned and not stored.
      if (value !== undefined && !isSkipped && (load.given.shouldCache?.(value) ?? true)) {
        const { sets } = this.#host.shared;
        const stored = this.#host.isHooked()
          ? await sets.run(key, () => this.#host.preSet(key, value))
          : value;
        if (flight.isCurrent(lifetime.tags)) {
          const given = typeof ttl === 'function' ? ttl(value) : ttl;
          if (given !== undefined) {
            // The deadline may have passed already.
            const late = typeof given === 'number' ? Math.max(given, Number.MIN_VALUE) : given;
            lifetime = { ...lifetime, ttl: readTtl(this.#host.config, late) };
          }
          const prepared = store.prepare(key, stored, lifetime);
          const now = store.table.exactNow();
          if (store.writes.put(prepared, now) && stale !== undefined) {
            store.callbacks.emit('refresh', { key: prepared.key, durationMs: now - begun });
          }
        }
      }
      return value;
    } catch (error) {
      if (hasFailed) {
        keepError(run, error);
      }
      throw error;
    } finally {
      this.#end(run, hasFailed);
    }
  }
}

/** The state of one load. */
interface Run<V> {
  readonly store: StoreView<V>;
  readonly key: string;
  readonly stale: Entry<V> | undefined;
  readonly loader: Loader<V>;
  readonly load: Load<V>;
  readonly background: boolean;
  readonly flight: SharedLoad<V>;
  isEnded: boolean;
}

/** Keeps the error of a load if the call has `cacheErrors`. */
function keepError<V>({ store, key, load, flight }: Run<V>, error: unknown): void {
  const { cacheErrors = false } = load.given;
  try {
    const span = typeof cacheErrors === 'function' ? cacheErrors(error) : cacheErrors;
    if (span !== false && flight.isCurrent(load.lifetime.tags)) {
      store.fail(key, error, milliseconds(span, 'cacheErrors'));
    }
  } catch (cause) {
    store.reportLoad(key, cause);
  }
}

/**
 * Returns a copy if the cache copies values. A value that cannot be copied was not stored either.
 */
function copyOf<V>(store: StoreView<V>, value: V): V {
  try {
    return store.table.copy(value) ?? value;
  } catch {
    return value;
  }
}

/** Whether an entry may be served when a load fails or is slow. */
function isUsable<V>(held: FoundEntry<V> | undefined, load: Load<V>, now: number): boolean {
  return held?.value !== undefined && now < held.fresh + Math.min(held.ifError, load.ifError);
}

/** Checks the options of a call; throws if one is invalid. */
export function readLoad<V>(config: Defaults, how: LoadHow<V>): Load<V> {
  const given: LoadingOptions<V> = asOptions(how);
  checkNames(given, NAMES);
  const { ttl, ...rest } = given;
  const { timeout = Infinity, softTimeout = Infinity, fresh = false, signal } = given;
  const { refreshAhead, cacheErrors = false, shouldCache } = given;
  checkSignal(signal);
  checkFunction(shouldCache, 'shouldCache');
  if (cacheErrors !== false && typeof cacheErrors !== 'function') {
    milliseconds(cacheErrors, 'cacheErrors');
  }
  return {
    given,
    lifetime: lifetimeOf(unconditional(config), typeof ttl === 'function' ? rest : given, !fresh),
    refreshAhead:
      refreshAhead === undefined ? undefined : readFraction(refreshAhead, 'refreshAhead'),
    timeout: milliseconds(timeout, 'timeout'),
    softTimeout: milliseconds(softTimeout, 'softTimeout'),
    fresh: readFlag(fresh, 'fresh'),
    signal,
    whileRevalidate: readWindow(given.staleWhileRevalidate, 'staleWhileRevalidate') ?? Infinity,
    ifError: readWindow(given.staleIfError, 'staleIfError') ?? Infinity,
  };
}
