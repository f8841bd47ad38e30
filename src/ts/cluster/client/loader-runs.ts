/**
 * Loaders under way: one for each key, whoever asks.
 *
 * A write by this client ends the joining: who comes after it is not given what was loaded before.
 * Closing ends the waiting of all.
 */

import { endFlight, Flight, lateLoad } from '../../base/single-flight.js';
import { WeakMembers } from '../../base/platform.js';
import { checkAborted, within } from '../../base/waiting.js';
import type { Duration, Key } from '../../base/types.js';
import type { Loading } from './calls.js';
import { openPool } from './client-source.js';
import type { Loader, LoaderContext } from '../links/types.js';

/** What a running loader needs of its cache. */
export interface LoadHost<V> {
  /** Returns the TTL that a loader asks for, or throws. */
  readTtl(options: { ttl?: Duration }): number | undefined;
  /** Stores what was loaded, under the version that was drawn before. */
  store(loaded: V, ttl: number): Promise<void>;
  /**
   * Gives the right to load back; called once, when the loader has ended and all is stored, or when
   * nobody waits for it any more.
   */
  release(): void;
}

type RunsByName<V> = Pick<Map<unknown, Flight<V>>, 'get' | 'set' | 'delete'> & { clear?(): void };

/** The loaders of one client. */
export class LoaderRuns<V> {
  loads = 0;
  errors = 0;
  #running: RunsByName<V> = new Map<unknown, Flight<V>>();
  /** All that run, also those that nobody joins any more. */
  #all: Set<Flight<V>> | WeakMembers<Flight<V>> = new Set();

  /**
   * With `isApart`, which only edge workers have, the names are objects, and a loader stays in
   * memory only while something can still end it: what a cancelled request waits for never ends.
   */
  constructor(isApart: boolean) {
    if (openPool !== undefined && isApart) {
      this.#running = new WeakMap() as unknown as RunsByName<V>;
      this.#all = new WeakMembers();
    }
  }

  /** Returns the loader that was started as `name`, usually its key, and runs. */
  find(name: unknown): Flight<V> | undefined {
    return this.#running.get(name);
  }

  /** Lets nobody else join the loader of a key. */
  detach(key: Key): void {
    this.#running.delete(key);
  }

  /** Lets nobody else join any loader. */
  detachAll(): void {
    this.#running.clear?.();
  }

  /** Starts a loader; its result is stored before anybody gets it. */
  start(
    name: unknown,
    key: Key,
    loader: Loader<V>,
    loading: Loading<V>,
    host: LoadHost<V>,
  ): Flight<V> {
    const flight = new Flight<V>();
    let fail!: (reason: unknown) => void;
    const given = new Promise<never>((_, reject) => {
      fail = reject;
    });
    const end = (): void => {
      if (this.#all.delete(flight)) {
        endFlight(this.#running, name, flight);
        host.release();
      }
    };
    flight.onEnd = (reason) => {
      end();
      fail(reason);
    };
    flight.result = Promise.race([this.#load(key, loader, loading, host, flight), given]);
    this.#running.set(name, flight);
    this.#all.add(flight);
    flight.result.then(end, end);
    return flight;
  }

  /** Rejects whoever waits, and aborts the signals of all loaders. */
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
    let { ttl }: { ttl: number | undefined } = loading;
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
