/**
 * `fetch` of `LRUCache`. Concurrent calls for a key share a load.
 *
 * During a load the slot of the key holds the fetch with the previous value, which callers may get
 * if they accept stale ones. The result is not stored if a set, a delete or an eviction takes the
 * slot meanwhile.
 */

import { DELAY_MAX_MS, onAbort } from '../base/waiting.js';
import { unref } from '../base/clock.js';
import type { AnySetOptions, Entries } from './entries.js';
import { Pending } from './pending.js';
import type { Fetcher, FetcherFetchOptions, FetcherOptions } from './types.js';

type Flags =
  | 'allowStale'
  | 'updateAgeOnGet'
  | 'noDeleteOnStaleGet'
  | 'noDeleteOnFetchRejection'
  | 'allowStaleOnFetchRejection'
  | 'ignoreFetchAbort'
  | 'allowStaleOnFetchAbort'
  | 'staleFetchTimeout';

/** The options of a fetch that have defaults. */
export type FullFetchOptions<K, V, FC> = AnySetOptions<K, V> &
  Required<Pick<FetcherFetchOptions<K, V, FC>, Flags>>;

/** Options of a cache that are the defaults of a fetch. */
export type FetchDefaults<K, V, FC> = Omit<FullFetchOptions<K, V, FC>, 'start' | 'size'>;

/** Returns the options of a fetch with all defaults. The fetch method may change them. */
export function fullFetchOptions<K, V, FC>(
  cache: FetchDefaults<K, V, FC>,
  options: FetcherFetchOptions<K, V, FC>,
): FullFetchOptions<K, V, FC> {
  return {
    allowStale: options.allowStale ?? cache.allowStale,
    updateAgeOnGet: options.updateAgeOnGet ?? cache.updateAgeOnGet,
    noDeleteOnStaleGet: options.noDeleteOnStaleGet ?? cache.noDeleteOnStaleGet,
    ttl: options.ttl ?? cache.ttl,
    noDisposeOnSet: options.noDisposeOnSet ?? cache.noDisposeOnSet,
    size: options.size,
    start: options.start,
    sizeCalculation: options.sizeCalculation ?? cache.sizeCalculation,
    noUpdateTTL: options.noUpdateTTL ?? cache.noUpdateTTL,
    noDeleteOnFetchRejection: options.noDeleteOnFetchRejection ?? cache.noDeleteOnFetchRejection,
    allowStaleOnFetchRejection:
      options.allowStaleOnFetchRejection ?? cache.allowStaleOnFetchRejection,
    ignoreFetchAbort: options.ignoreFetchAbort ?? cache.ignoreFetchAbort,
    allowStaleOnFetchAbort: options.allowStaleOnFetchAbort ?? cache.allowStaleOnFetchAbort,
    staleFetchTimeout: options.staleFetchTimeout ?? cache.staleFetchTimeout,
  };
}

/** The entries of a cache, and the method that stores the result of a fetch. */
export interface FetchHost<K, V> {
  readonly entries: Entries<K, V>;
  store(key: K, kept: V | Pending<V>, options: AnySetOptions<K, V>, ended?: Pending<V>): void;
}

/** Starts to load `key`, or returns the load in progress. */
export function beginFetch<K, V, FC>(
  host: FetchHost<K, V>,
  method: Fetcher<K, V, FC>,
  key: K,
  options: FullFetchOptions<K, V, FC>,
  context: FC,
  signal: AbortSignal | undefined,
): Pending<V> {
  const { entries } = host;
  const before = entries.slots.find(key);
  const kept = before === undefined ? undefined : entries.keptAt(before);
  if (kept instanceof Pending) {
    return kept;
  }
  const pending = new Pending<V>(kept);
  const { controller } = pending;
  const abort = (): void => {
    controller.abort(signal?.reason);
  };
  const stopListening = signal && onAbort(signal, abort);
  if (stopListening !== undefined) {
    // The signal may be used for many more fetches.
    controller.signal.addEventListener('abort', stopListening);
  }
  if (signal?.aborted === true) {
    abort();
  }
  const own = { signal: controller.signal, options, context } as FetcherOptions<K, V, FC>;
  const call = async (): Promise<V | undefined | void> => {
    try {
      return await method(key, kept, own);
    } finally {
      stopListening?.();
    }
  };
  pending.promise = load(host, key, options, pending, call);
  // A caller that got a stale value instead does not handle the error.
  pending.promise.catch(() => undefined);
  // The method has started and may have used the cache.
  const slot = before === undefined ? undefined : entries.slots.find(key);
  if (slot === undefined) {
    host.store(key, pending, options);
  } else {
    entries.slots.setValueAt(slot, pending);
  }
  return pending;
}

async function load<K, V, FC>(
  host: FetchHost<K, V>,
  key: K,
  options: FullFetchOptions<K, V, FC>,
  pending: Pending<V>,
  call: () => Promise<V | undefined | void>,
): Promise<V | undefined> {
  const { signal } = pending.controller;
  let value: V | undefined;
  try {
    value = await outcome(host, key, options, pending, call);
  } catch (error) {
    return failed(host.entries, key, options, pending, error);
  }
  if (pending.isLate) {
    if (pending.stale === undefined && !options.ignoreFetchAbort) {
      withdraw(host.entries, key, pending, false);
    }
    return pending.stale;
  }
  const isIgnored = options.ignoreFetchAbort && value !== undefined;
  if (signal.aborted && !isIgnored) {
    return failed(host.entries, key, options, pending, signal.reason);
  }
  settle(host, key, options, pending, value);
  return value;
}

/** Resolves with the result of the method, or with `undefined` as soon as callers need not wait. */
function outcome<K, V, FC>(
  host: FetchHost<K, V>,
  key: K,
  options: FullFetchOptions<K, V, FC>,
  pending: Pending<V>,
  call: () => Promise<V | undefined | void>,
): Promise<V | undefined> {
  const { signal } = pending.controller;
  return new Promise((resolve, reject) => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const leave = (isLate: boolean): void => {
      clearTimeout(timer);
      pending.isLate = isLate;
      resolve(undefined);
    };
    const abort = (): void => {
      if (!pending.isLate && (!options.ignoreFetchAbort || options.allowStaleOnFetchAbort)) {
        leave(options.allowStaleOnFetchAbort);
      }
    };
    const given = call();
    // Now, because the method has started and may have changed its options.
    if (options.staleFetchTimeout && pending.stale !== undefined) {
      timer = setTimeout(leave, Math.min(options.staleFetchTimeout, DELAY_MAX_MS), true);
      unref(timer);
    }
    signal.addEventListener('abort', abort);
    if (signal.aborted) {
      abort();
    }
    given.then((value) => {
      clearTimeout(timer);
      if (pending.isLate) {
        settle(host, key, options, pending, value as V | undefined);
      }
      resolve(value as V | undefined);
    }, reject);
    given.catch(() => {
      clearTimeout(timer);
      if (pending.isLate) {
        withdraw(host.entries, key, pending, keepsStale(options));
      }
    });
  });
}

/** Stores the result of a fetch, if the fetch still has its slot. */
function settle<K, V>(
  { entries, store }: FetchHost<K, V>,
  key: K,
  options: AnySetOptions<K, V>,
  pending: Pending<V>,
  value: V | undefined,
): void {
  if (value === undefined) {
    withdraw(entries, key, pending, true);
  } else if (slotOf(entries, key, pending) !== undefined) {
    store(key, value, options, pending);
  }
}

/** Ends a failed fetch. Returns the stale value if the options allow it, else throws. */
function failed<K, V, FC>(
  entries: Entries<K, V>,
  key: K,
  options: FullFetchOptions<K, V, FC>,
  pending: Pending<V>,
  error: unknown,
): V | undefined {
  withdraw(entries, key, pending, keepsStale(options));
  if (!options.allowStaleOnFetchRejection) {
    throw error;
  }
  return pending.stale;
}

/** Whether the previous value stays in the cache if the fetch fails. */
function keepsStale<K, V, FC>(options: FullFetchOptions<K, V, FC>): boolean {
  return options.allowStaleOnFetchRejection || options.noDeleteOnFetchRejection;
}

/** Removes a fetch without a result from its slot. `keeps`: restores the previous value. */
function withdraw<K, V>(entries: Entries<K, V>, key: K, pending: Pending<V>, keeps: boolean): void {
  const slot = slotOf(entries, key, pending);
  if (slot !== undefined && keeps && pending.stale !== undefined) {
    entries.slots.setValueAt(slot, pending.stale);
  } else if (slot !== undefined) {
    entries.delete(key, 'fetch');
  }
}

/** Returns the slot of `key` if it holds `pending`. */
function slotOf<K, V>(entries: Entries<K, V>, key: K, pending: Pending<V>): number | undefined {
  const slot = entries.slots.find(key);
  return slot !== undefined && entries.keptAt(slot) === pending ? slot : undefined;
}
