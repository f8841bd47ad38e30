/** The options of `LRUCache`, with the names of lru-cache. */

import type { EvictionPolicy } from '../../base/types.js';

/** A clock such as `performance`. */
export interface Perf {
  now(): number;
}

/** Why a value was removed. */
export type DisposeReason = 'evict' | 'set' | 'delete' | 'expire' | 'fetch';
/** Called for a removed value. */
export type Disposer<K, V> = (value: V, key: K, reason: DisposeReason) => void;
/** How a value was stored. */
export type InsertReason = 'add' | 'update' | 'replace';
/** Called for a stored value. */
export type Inserter<K, V> = (value: V, key: K, reason: InsertReason) => void;
/** Returns the size of an entry: a whole number, at least 1. */
export type SizeCalculator<K, V> = (value: V, key: K) => number;

/** The outcome of a call, which writes it into the object passed as the option `status`. */
// eslint-disable-next-line @typescript-eslint/no-unused-vars -- lru-cache's parameters
export interface LRUStatus<K, V, _FC = unknown> {
  op?: 'get' | 'set' | 'memo' | 'fetch' | 'delete' | 'has' | 'peek';
  key?: K;
  value?: V;
  oldValue?: V;
  context?: unknown;
  get?: 'stale' | 'hit' | 'miss' | 'fetching' | 'stale-fetching';
  set?: InsertReason | 'miss' | 'deleted';
  has?: 'hit' | 'stale' | 'miss';
  peek?: 'hit' | 'stale' | 'miss';
  memo?: 'hit' | 'miss';
  fetch?: 'get' | 'inflight' | 'miss' | 'hit' | 'stale' | 'refresh';
  delete?: DisposeReason;
  ttl?: number;
  start?: number;
  now?: number;
  remainingTTL?: number;
  entrySize?: number;
  totalCalculatedSize?: number;
  maxEntrySizeExceeded?: true;
  returnedStale?: true;
  forceRefresh?: boolean;
  fetchDispatched?: true;
  fetchResolved?: true;
  fetchUpdated?: true;
  fetchRejected?: true;
  fetchAborted?: true;
  fetchAbortIgnored?: true;
  fetchTimedOut?: true;
  fetchError?: Error;
  trace?: boolean;
}

/** Third argument of `fetchMethod`. */
export interface FetcherOptions<K, V, FC = unknown> {
  signal: AbortSignal;
  /** The options with which the value will be stored; the method may change them. */
  options: FetcherFetchOptions<K, V, FC>;
  context: FC;
}

/** Loads a value. */
export type Fetcher<K, V, FC = unknown> = (
  key: K,
  staleValue: V | undefined,
  options: FetcherOptions<K, V, FC>,
) => Promise<V | undefined | void> | V | undefined | void;

/** Third argument of `memoMethod`. */
export interface MemoizerOptions<K, V, FC = unknown> {
  /** The options with which the value will be stored; the method may change them. */
  options: GetOptions & SetOptions<K, V, FC>;
  context: FC;
}

/** Computes a value. */
export type Memoizer<K, V, FC = unknown> = (
  key: K,
  staleValue: V | undefined,
  options: MemoizerOptions<K, V, FC>,
) => V;

/** Options of `get`. */
export interface GetOptions {
  /** Returns a stale value, once. */
  allowStale?: boolean;
  updateAgeOnGet?: boolean;
  noDeleteOnStaleGet?: boolean;
}

/** Options of `has`. */
export interface HasOptions {
  updateAgeOnHas?: boolean;
}

/** Options of `peek`. */
export interface PeekOptions {
  allowStale?: boolean;
}

/** Options of `set`. */
export interface SetOptions<K, V, FC = unknown> {
  /** Milliseconds; 0: no limit. */
  ttl?: number;
  /** Start of the TTL, on the cache's clock. */
  start?: number;
  size?: number;
  sizeCalculation?: SizeCalculator<K, V>;
  noDisposeOnSet?: boolean;
  noUpdateTTL?: boolean;
  status?: LRUStatus<K, V, FC>;
}

/** Options of a fetch, and of storing its value. */
export interface FetcherFetchOptions<K, V, FC = unknown> extends GetOptions, SetOptions<K, V> {
  noDeleteOnFetchRejection?: boolean;
  allowStaleOnFetchRejection?: boolean;
  ignoreFetchAbort?: boolean;
  allowStaleOnFetchAbort?: boolean;
  /** After so many milliseconds a fetch returns the stale value, if there is one, and continues. */
  staleFetchTimeout?: number;
  /** Only carries the type parameter `FC`. */
  readonly context?: FC;
}

/** Options of `fetch`. */
export interface FetchOptions<K, V, FC> extends FetcherFetchOptions<K, V, FC> {
  signal?: AbortSignal;
  /** Loads even if the value is fresh. */
  forceRefresh?: boolean;
}

/** Options of `memo`. */
export interface MemoOptions<K, V, FC = unknown> extends GetOptions, SetOptions<K, V> {
  context?: FC;
  /** Computes even if a value is held. */
  forceRefresh?: boolean;
}

/** Options of a cache. One of `max`, `maxSize` and `ttl` is required. */
export interface LRUOptions<K, V, FC = unknown> extends Omit<
  FetcherFetchOptions<K, V> & HasOptions,
  'context' | 'size' | 'start' | 'status'
> {
  /** The maximum number of entries. */
  max?: number;
  /** Greatest total size of all entries. */
  maxSize?: number;
  maxEntrySize?: number;
  /** How many milliseconds a reading of the clock is used. */
  ttlResolution?: number;
  /** Whether each stale entry is removed by its own timer. */
  ttlAutopurge?: boolean;
  /** Called for each removed value, after the operation that removed it. */
  dispose?: Disposer<K, V>;
  /** Called after `dispose`, likewise. */
  disposeAfter?: Disposer<K, V>;
  onInsert?: Inserter<K, V>;
  fetchMethod?: Fetcher<K, V, FC>;
  memoMethod?: Memoizer<K, V, FC>;
  /** Size of a fetch that has no value yet. */
  backgroundFetchSize?: number;
  perf?: Perf;
  /** Not in lru-cache: which entry is evicted when the cache is full. */
  evictionPolicy?: EvictionPolicy;
}

/** An entry in the results of `dump` and `info`, and the argument of `load`. */
export interface LRUEntry<V> {
  value: V;
  ttl?: number;
  size?: number;
  /** Milliseconds since the epoch. */
  start?: number;
}
