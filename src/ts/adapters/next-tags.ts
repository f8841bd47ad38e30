/**
 * What Next's handlers know about revalidated tags, in a cache that may evict any of it.
 *
 * The time of a revalidation is not enough: once it is evicted, the tag looks as if it had never
 * been revalidated. So each tag in use has a *marker*, and a missing marker never means "never". It
 * is made anew from the *log* of the latest revalidations. An entry is a miss if the log does not
 * reach back to it, because older revalidations were dropped or the log itself was lost.
 *
 * Tokens that an entry records would need no log. But Next names the tags of a path only when it
 * reads, and prerendered files record nothing, so each new path would reload all shared data.
 */

import { forEver, put, type CacheLike } from './cache-like.js';

/** When a tag was revalidated, and when the entries from before that expire. */
export type Times = [stale: number, expired: number];

/** How far back revalidations are known. */
interface Reach {
  /** When the log was created. Entries record it, so that no clocks are compared. */
  readonly epoch: number;
  /** The time of the latest revalidation that the log has dropped. */
  readonly dropped: number;
}

/** The last known revalidation of a tag; zeros if there is none. */
export interface Marker extends Reach {
  readonly times: Times;
}

interface Log extends Reach {
  readonly written: number;
  /** Oldest first. */
  readonly markers: readonly [tag: string, marker: Marker][];
}

/** Gives a record the type of the handler's other values, which a program's `weigh` expects. */
export interface Wrapping {
  wrap(record: unknown): unknown;
  unwrap(value: unknown): unknown;
}

/** Most tags in the log, which is read for each stored entry and each new marker. */
const LOG_TAGS_MAX = 256;

/** The age at which storing an entry writes the log again, so that it expires with the entry. */
const LOG_RENEWAL_MS = 1_000;

const NOTHING: Log['markers'] = [];

/** The markers and the log of one handler. */
export class TagMarkers {
  readonly #entries: Entries;
  readonly #prefix: string;
  readonly #wrapping: Wrapping;
  /** Revalidations that wait for the lease of the log, or for the next write if one has failed. */
  readonly #unlogged = new Set<Log['markers']>();
  #firstEpoch: number | undefined;

  constructor(entries: Entries, prefix: string, wrapping: Wrapping) {
    this.#entries = entries;
    this.#prefix = `${prefix}@tidecache:`;
    this.#wrapping = wrapping;
  }

  /** Resolves with the marker of each tag, and creates those that are missing. */
  read(tags: readonly string[]): Promise<Marker[]> {
    const fromLog = async (tag: string): Promise<Marker> => {
      const { epoch, dropped, markers } = await this.#readLog();
      return markers.find(([name]) => name === tag)?.[1] ?? { epoch, dropped, times: [0, 0] };
    };
    return Promise.all(tags.map((tag) => this.#getOrCreate(`tag:${tag}`, () => fromLog(tag))));
  }

  /** Creates the markers of an entry that is about to be stored; resolves with its epoch. */
  async prepare(tags: readonly string[]): Promise<number> {
    const log = await this.#readLog();
    const isOld = preciseNow() - log.written > LOG_RENEWAL_MS;
    const [markers] = await Promise.all([this.read(tags), isOld && this.#append(NOTHING)]);
    return Math.max(log.epoch, ...markers.map(({ epoch }) => epoch));
  }

  /**
   * Whether the markers know of all revalidations since an entry was made at `time`. Files and the
   * entries of older versions have no `epoch`, and get the first that this process has seen.
   */
  async cover(markers: readonly Marker[], time: number, epoch?: number): Promise<boolean> {
    const known = epoch ?? this.#firstEpoch ?? (await this.#readLog()).epoch;
    return markers.every(({ epoch, dropped }) => epoch <= known && (!dropped || dropped < time));
  }

  /**
   * Records a revalidation, after which older entries expire in `expire` seconds, or else when they
   * did before. `storeTimes` stores it for older versions, which read no markers.
   */
  async revalidate(
    tags: readonly string[],
    time: number,
    expire: number | undefined,
    storeTimes: (tag: string, times: Times) => Promise<unknown>,
  ): Promise<void> {
    const mark = async (tag: string): Promise<[string, Marker]> => {
      const before =
        expire === undefined
          ? (await this.read([tag]))[0]!
          : { epoch: 0, dropped: 0, times: [0, time + expire * 1000] as Times };
      const marker: Marker = { ...before, times: [time, before.times[1]] };
      await Promise.all([this.#set(`tag:${tag}`, marker), storeTimes(tag, marker.times)]);
      return [tag, marker];
    };
    // A marker that was evicted at once may have been made from the log without this revalidation.
    const repair = async ([tag, marker]: [string, Marker]): Promise<void> => {
      if (((await this.#get<Marker>(`tag:${tag}`))?.times[0] ?? 0) < time) {
        await this.#set(`tag:${tag}`, marker);
      }
    };
    const markers = await Promise.all(tags.map(mark));
    await this.#append(markers);
    await Promise.all(markers.map(repair));
  }

  async #readLog(): Promise<Log> {
    const log = await this.#getOrCreate<Log>('log', () => {
      const now = preciseNow();
      return Promise.resolve({ epoch: now, dropped: 0, written: now, markers: [] });
    });
    this.#firstEpoch ??= log.epoch;
    return log;
  }

  /** Adds to the log. Instances take turns by loading a key that never gets a value. */
  async #append(markers: Log['markers']): Promise<void> {
    const write = async (): Promise<undefined> => {
      const log = await this.#readLog();
      const batches = [...this.#unlogged];
      await this.#set('log', extended(log, batches.flat()));
      batches.forEach((batch) => this.#unlogged.delete(batch));
    };
    this.#unlogged.add(markers);
    // This call may join a load that has already taken its batches.
    while (this.#unlogged.has(markers)) {
      await this.#entries.load(`${this.#prefix}lease`, write);
    }
  }

  /** Creates a record by a load, which cannot overwrite a revalidation that comes meanwhile. */
  async #getOrCreate<R>(name: string, create: () => Promise<R>): Promise<R> {
    const load = async (): Promise<unknown> => this.#wrapping.wrap(await create());
    return this.#wrapping.unwrap(await this.#entries.load(this.#prefix + name, load)) as R;
  }

  async #get<R>(name: string): Promise<R | undefined> {
    const value = await this.#entries.get(this.#prefix + name);
    return value === undefined ? undefined : (this.#wrapping.unwrap(value) as R);
  }

  #set(name: string, record: Marker | Log): Promise<boolean> {
    return this.#entries.keep(this.#prefix + name, this.#wrapping.wrap(record));
  }
}

/** Returns a log with the latest revalidation of each tag, without the oldest if they are many. */
function extended(log: Log, added: Log['markers']): Log {
  const all = [...log.markers, ...added].sort(([, a], [, b]) => a.times[0] - b.times[0]);
  const latest = new Map(all);
  const markers = all.filter(([tag, marker]) => latest.get(tag) === marker);
  const lastDropped = markers.splice(0, markers.length - LOG_TAGS_MAX).at(-1);
  const dropped = Math.max(log.dropped, lastDropped?.[1].times[0] ?? 0);
  return { epoch: log.epoch, dropped, written: preciseNow(), markers };
}

/** Returns the time as Next measures it for `'use cache'`, in milliseconds since 1970. */
export function preciseNow(): number {
  return performance.timeOrigin + performance.now();
}

/** A cache as the handlers use it. */
export interface Entries {
  run<R>(work: () => R): R;
  get(key: string): Promise<unknown>;
  /** Stores a value for as long as the cache allows, so that no entry outlives a later one. */
  keep(key: string, value: unknown): Promise<boolean>;
  /** Resolves with a key's value, or else keeps the result of `loader`. */
  load(key: string, loader: () => Promise<unknown>): Promise<unknown>;
  delete(key: string): Promise<boolean>;
}

/**
 * Returns a cache whose calls run in the asynchronous context of this call. Caches call `Date.now`,
 * and with `cacheComponents` Next stops prerendering a page if that happens in the page's context.
 */
export function outside(cache: LoadingCache): Entries {
  type Run = Entries['run'];
  const { AsyncLocalStorage } = globalThis as { AsyncLocalStorage?: { snapshot?(): Run } };
  const run: Run = AsyncLocalStorage?.snapshot?.() ?? ((work) => work());
  return {
    run,
    get: (key) => run(() => cache.get(key)),
    keep: (key, value) => run(() => put(cache, key, value)),
    load: (key, loader) => run(async () => (await cache.get(key)) ?? load(cache, key, loader)),
    delete: (key) => run(() => cache.delete(key)),
  };
}

/** Both classes have `getOrSet`; a program's own object may not. */
interface LoadingCache extends CacheLike<unknown> {
  getOrSet?(key: string, loader: () => Promise<unknown>, ttl?: number): Promise<unknown>;
}

async function load(
  cache: LoadingCache,
  key: string,
  loader: () => Promise<unknown>,
): Promise<unknown> {
  if (cache.getOrSet !== undefined) {
    return cache.getOrSet(key, loader, forEver(cache));
  }
  const value = await loader();
  if (value !== undefined) {
    await put(cache, key, value);
  }
  return value;
}
