/**
 * `fetch` of `LRUCache`. Concurrent calls for a key share a load.
 *
 * During a load the slot of the key holds the fetch with the previous value, which callers may get
 * if they accept stale ones. The result is not stored if a set, a delete or an eviction takes the
 * slot meanwhile. On the edge, a fetch that counts as stranded (`base/stranded.ts`) gives its slot
 * to a repeat. The first value of the two is stored, and a repeat that fails gives the slot back.
 */

import { DELAY_MAX_MS, onAbort } from '../../base/waiting.js';
import { unref } from '../../base/clock.js';
import { endsWithRequest } from '../../base/platform.js';
import { reusable } from '../../base/read-once.js';
import { pollUntil, StrandedCheck } from '../../base/stranded.js';
import { Pending, type Entries } from './entries.js';
import type { Fetcher, FetchOptions, LRUStatus } from './types.js';

/** Returns the value of `key` if it is fresh or may be returned stale, else its fetch's Promise. */
export function fetchValue<K, V, FC>(
  entries: Entries<K, V>,
  method: Fetcher<K, V, FC>,
  key: K,
  options: FetchOptions<K, V, FC>,
): V | Promise<V | undefined> {
  const { status } = options;
  const slot = entries.slots.find(key);
  if (slot === undefined) {
    if (status) reportLoad(status, 'miss', false);
    return new Fetch(entries, key, undefined, options).begin(method, options.context!).promise;
  }
  const held = entries.valueAt(slot);
  const pending = entries.pendingAt(slot) as Fetch<K, V, FC> | undefined;
  pending?.stranded?.start();
  const running = pending?.stranded?.isDue === true ? undefined : pending;
  const state = running ? 'inflight' : pending ? 'stale' : stateOf(entries, slot, options);
  if (state === 'hit') {
    entries.use(slot, options);
    if (status) {
      entries.ages?.report(slot, status);
      status.fetch = 'hit';
    }
    return held as V;
  }
  const returnsHeld = held !== undefined && (options.allowStale ?? entries.cache.allowStale);
  if (status) reportLoad(status, state, returnsHeld);
  const fetch =
    running ?? new Fetch(entries, key, held, options, pending).begin(method, options.context!);
  if (returnsHeld) {
    return held;
  }
  return running?.stranded === undefined
    ? fetch.promise
    : running.joinAtEdge(() => fetchValue(entries, method, key, options));
}

/** Returns whether the value in `slot` is a hit, or else why it has to be loaded again. */
function stateOf<K, V, FC>(
  entries: Entries<K, V>,
  slot: number,
  options: FetchOptions<K, V, FC>,
): 'hit' | 'stale' | 'refresh' {
  if (entries.isStale(slot)) {
    return 'stale';
  }
  return options.forceRefresh ? 'refresh' : 'hit';
}

/** Fills in `status` for a call that starts or joins a load. */
function reportLoad<K, V>(
  status: LRUStatus<K, V>,
  fetch: 'miss' | 'stale' | 'refresh' | 'inflight',
  returnsHeld: boolean,
): void {
  Object.assign(status, fetch === 'inflight' ? { fetch } : { fetch, fetchDispatched: true });
  // The value that a forced refresh returns is still fresh.
  if (returnsHeld && fetch !== 'refresh') {
    status.returnedStale = true;
  }
}

/** The load of one key. */
class Fetch<K, V, FC> extends Pending<V> {
  /** Only on the edge. */
  readonly stranded: StrandedCheck | undefined;
  /** On the edge, the callbacks of the calls that have joined; `undefined` once it has settled. */
  #joined: (() => void)[] | undefined;
  /** The first fetch that it repeats, until that has ended. */
  #rival: Fetch<K, V, FC> | undefined;
  /** The value of that one, if it came first. */
  #rivalValue: V | undefined;
  readonly #entries: Entries<K, V>;
  readonly #key: K;
  /** The options with the cache's defaults. The method may change them. */
  readonly #options: FetchOptions<K, V, FC>;
  /** Why the callers stopped waiting. If set, the result is stored but not returned. */
  #late: 'timeout' | 'abort' | undefined;

  constructor(
    entries: Entries<K, V>,
    key: K,
    stale: V | undefined,
    own: FetchOptions<K, V, FC>,
    repeated?: Fetch<K, V, FC>,
  ) {
    super();
    const { cache } = entries;
    this.isRepeat = repeated !== undefined;
    this.#rival = repeated && (repeated.#rival ?? repeated);
    this.stranded = endsWithRequest() ? new StrandedCheck(this.isRepeat) : undefined;
    this.stale = stale;
    this.#entries = entries;
    this.#key = key;
    this.#options = {
      allowStale: own.allowStale ?? cache.allowStale,
      updateAgeOnGet: own.updateAgeOnGet ?? cache.updateAgeOnGet,
      noDeleteOnStaleGet: own.noDeleteOnStaleGet ?? cache.noDeleteOnStaleGet,
      ttl: own.ttl === undefined ? cache.ttl : own.ttl,
      noDisposeOnSet: own.noDisposeOnSet ?? cache.noDisposeOnSet,
      size: own.size ?? 0,
      start: own.start,
      sizeCalculation: own.sizeCalculation ?? cache.sizeCalculation,
      noUpdateTTL: own.noUpdateTTL ?? cache.noUpdateTTL,
      noDeleteOnFetchRejection: own.noDeleteOnFetchRejection ?? cache.noDeleteOnFetchRejection,
      allowStaleOnFetchRejection:
        own.allowStaleOnFetchRejection ?? cache.allowStaleOnFetchRejection,
      ignoreFetchAbort: own.ignoreFetchAbort ?? cache.ignoreFetchAbort,
      allowStaleOnFetchAbort: own.allowStaleOnFetchAbort ?? cache.allowStaleOnFetchAbort,
      staleFetchTimeout: own.staleFetchTimeout ?? cache.staleFetchTimeout,
      signal: own.signal,
      status: own.status,
    } as FetchOptions<K, V, FC>;
  }

  /** Calls the method, and puts the fetch into the slot of its key. */
  begin(method: Fetcher<K, V, FC>, context: FC): this {
    const { controller } = this;
    const { signal } = this.#options;
    const abort = (): void => {
      controller.abort(signal?.reason);
    };
    const stopListening = signal && onAbort(signal, abort);
    // Removes the listener afterwards, because the caller may reuse its signal for many fetches.
    if (stopListening) controller.signal.addEventListener('abort', stopListening);
    if (signal?.aborted) abort();
    const own = { signal: controller.signal, options: this.#options, context };
    this.promise = this.#load(async () => {
      try {
        return reusable(await method.call(this.#entries.cache, this.#key, this.stale, own)) as V;
      } finally {
        stopListening?.();
      }
    });
    // A caller that got a stale value instead does not handle the error.
    this.promise.catch(() => undefined);
    if (this.stranded !== undefined) {
      const end = this.#endAtEdge.bind(this);
      this.#joined = [];
      this.promise.then(end, end);
    }
    this.#entries.setPending(this.#key, this, this.#options.size ?? 0);
    return this;
  }

  /**
   * Settles as the fetch does, with the value of its rival, or as `again` does once it is stranded.
   * It reads {@link promise} only when that has settled: workerd rejects a wait for one of a dead
   * request.
   */
  async joinAtEdge(again: () => V | Promise<V | undefined>): Promise<V | undefined> {
    if (this.#joined !== undefined) {
      await new Promise<void>((resolve) => {
        this.#joined!.push(resolve);
        pollUntil(() => {
          const isOvertaken = this.#rivalValue !== undefined;
          const isOver = this.#joined === undefined || isOvertaken || this.stranded!.isDue;
          if (isOver) resolve();
          return isOver;
        });
      });
    }
    if (this.#rivalValue !== undefined) {
      return this.#rivalValue;
    }
    return this.#joined === undefined ? this.promise : again();
  }

  #endAtEdge(): void {
    this.stranded!.end();
    for (const resolve of this.#joined!) resolve();
    this.#joined = undefined;
  }

  async #load(call: () => Promise<V | undefined>): Promise<V | undefined> {
    const { signal } = this.controller;
    let value: V | undefined;
    try {
      value = await this.#outcome(call);
    } catch (error) {
      this.#report({ fetchRejected: true, fetchError: error as Error });
      return this.#fail(error);
    }
    if (this.#late === 'timeout') {
      this.#report({ fetchTimedOut: true, returnedStale: true });
      return this.stale;
    }
    if (signal.aborted) {
      this.#report({ fetchAborted: true, fetchError: signal.reason as Error });
      if (!this.#options.ignoreFetchAbort || value === undefined) {
        return this.#fail(signal.reason);
      }
    }
    this.#report(signal.aborted ? { fetchAbortIgnored: true } : { fetchResolved: true });
    this.#store(value);
    return value;
  }

  /** Resolves with the result of the method, or with `undefined` once callers need not wait. */
  #outcome(call: () => Promise<V | undefined>): Promise<V | undefined> {
    const options = this.#options;
    const { signal } = this.controller;
    return new Promise((resolve, reject) => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const leave = (late: 'timeout' | 'abort' | undefined): void => {
        clearTimeout(timer);
        this.#late = late;
        resolve(undefined);
      };
      const abort = (): void => {
        if (!this.#late && (!options.ignoreFetchAbort || options.allowStaleOnFetchAbort)) {
          leave(options.allowStaleOnFetchAbort ? 'abort' : undefined);
        }
      };
      const given = call();
      // Read only now, because `fetchMethod` has started and may have changed its options.
      if (options.staleFetchTimeout && this.stale !== undefined) {
        const timeOut = (): void => {
          // The stale value may have been purged meanwhile.
          if (this.stale !== undefined) leave('timeout');
        };
        timer = setTimeout(timeOut, Math.min(options.staleFetchTimeout, DELAY_MAX_MS));
        unref(timer);
      }
      signal.addEventListener('abort', abort);
      if (signal.aborted) abort();
      given.then((value) => {
        clearTimeout(timer);
        if (this.#late) {
          this.#report({ fetchResolved: true });
          this.#store(value);
        }
        resolve(value);
      }, reject);
      given.catch(() => {
        clearTimeout(timer);
        if (this.#late) this.#release();
      });
    });
  }

  /** Stores the result, if the fetch or its repeat still has the slot. */
  #store(value: V | undefined): void {
    const holder = this.#holder();
    if (value === undefined) {
      this.#release(true);
    } else if (holder !== undefined) {
      if (holder !== this) {
        holder.#rivalValue = value;
        holder.#release(true);
      }
      this.#report({ value });
      try {
        this.#entries.set(this.#key, value, this.#options, this);
        if (!this.#options.status?.maxEntrySizeExceeded) this.#report({ fetchUpdated: true });
      } catch (error) {
        // Otherwise the key would reject forever. After a late result, no caller is left to tell.
        this.#release();
        if (!this.#late) throw error;
      }
    }
  }

  /** Ends the wait without a result. Returns the stale value if the options allow it, or throws. */
  #fail(error: unknown): V | undefined {
    // Read first, because the removal aborts the fetch.
    const late = this.#late;
    if (!late || (this.stale === undefined && !this.#options.ignoreFetchAbort)) {
      this.#release();
    }
    if (!late && !this.#options.allowStaleOnFetchRejection) {
      throw error;
    }
    this.#report(this.stale === undefined ? {} : { returnedStale: true });
    return this.stale;
  }

  /** Removes the fetch from its slot. `keeps`: restores the previous value. */
  #release(
    keeps = this.#options.allowStaleOnFetchRejection || this.#options.noDeleteOnFetchRejection,
  ): void {
    const holder = this.#holder();
    if (holder !== this) {
      if (holder) holder.#rival = undefined;
      return;
    }
    const { slots } = this.#entries;
    const slot = slots.find(this.#key)!;
    if (this.#rival !== undefined) {
      this.#rival.stale = this.stale;
      slots.setValueAt(slot, this.#rival);
      if (!keeps) this.#entries.expire(slot);
    } else if (keeps && this.stale !== undefined) {
      slots.setValueAt(slot, this.stale);
    } else {
      this.#entries.delete(this.#key, 'fetch');
    }
  }

  /** Returns the fetch in the slot of the key, if it is this one or its repeat. */
  #holder(): Fetch<K, V, FC> | undefined {
    const slot = this.#entries.slots.find(this.#key);
    const pending = slot === undefined ? undefined : this.#entries.pendingAt(slot);
    const held = pending as Fetch<K, V, FC> | undefined;
    return held === this || (held !== undefined && held.#rival === this) ? held : undefined;
  }

  #report(facts: LRUStatus<K, V>): void {
    Object.assign(this.#options.status ?? {}, facts);
  }
}
