/**
 * A handler for the results of `'use cache'` in Next.js 16, with the answers of Next's own handler
 * in production. Times are those of Next: `performance` in milliseconds since the epoch.
 */

import type { CacheLike } from './cache-like.js';
import { outside } from './next-server.js';

/** A result of `'use cache'`. Durations are in seconds; the value is a stream or its bytes. */
export interface NextUseCacheEntry<Value = ReadableStream<Uint8Array>> {
  value: Value;
  tags: string[];
  stale: number;
  timestamp: number;
  expire: number;
  revalidate: number;
}

/** What {@link nextUseCacheHandler} stores: results, and when tags get stale and expire. */
export type NextUseCacheValue = NextUseCacheEntry<Uint8Array> | [stale: number, expired: number];

/** Result of {@link nextUseCacheHandler}: Next's `CacheHandler` for `cacheHandlers`. */
export interface NextUseCacheHandler {
  get(key: string, softTags?: string[]): Promise<NextUseCacheEntry | undefined>;
  set(key: string, pending: Promise<NextUseCacheEntry>): Promise<void>;
  refreshTags(): Promise<void>;
  getExpiration(tags: string[]): Promise<number>;
  updateTags(tags: string[], durations?: { expire?: number }): Promise<void>;
}

/**
 * Returns a handler for the option `cacheHandlers` in next.config.js, which has the paths of
 * modules such as this:
 *
 * ```ts
 * import { TTLCache } from 'tidecache';
 * import { nextUseCacheHandler } from 'tidecache/next';
 *
 * const handler = nextUseCacheHandler(new TTLCache({ maxSize: 10_000 }));
 * export { handler as default };
 * ```
 *
 * With a `DistributedCache` all instances share results and revalidations. The times of tags are
 * entries, too. They are read after each result with the tag, so `'lru'` evicts them later.
 */
export function nextUseCacheHandler(cache: CacheLike<NextUseCacheValue>): NextUseCacheHandler {
  const entries = outside(cache);
  /** The last `set` of each key that has not ended. */
  const sets = new Map<string, Promise<unknown>>();
  const timesOf = async (tag: string): Promise<[stale: number, expired: number]> =>
    ((await entries.get(TAG + tag)) as [number, number] | undefined) ?? [0, 0];
  const store = async (key: string, pending: Promise<NextUseCacheEntry>): Promise<void> => {
    const entry = await pending;
    // A stream that fails is a render that has failed, which Next reports itself.
    const bytes = await new Response(entry.value).arrayBuffer().catch(() => undefined);
    if (bytes !== undefined && entry.expire !== 0) {
      await entries.keep(KEY + key, { ...entry, value: new Uint8Array(bytes) });
    }
  };
  return {
    async get(key) {
      await sets.get(key);
      const entry = (await entries.get(KEY + key)) as NextUseCacheEntry<Uint8Array> | undefined;
      if (!entry || entry.expire < 0 || now() > entry.timestamp + entry.revalidate * 1000) {
        return undefined;
      }
      const times = await Promise.all(entry.tags.map(timesOf));
      if (times.some(([, expired]) => expired > entry.timestamp && expired <= now())) {
        return undefined;
      }
      // With -1 Next serves the result once more, and renews it in the background.
      const revalidate = times.some(([stale]) => stale > entry.timestamp) ? -1 : entry.revalidate;
      return { ...entry, revalidate, value: new Response(entry.value as BodyInit).body! };
    },
    set(key, pending) {
      const stored = store(key, pending);
      const end = (): unknown => sets.get(key) === ended && sets.delete(key);
      const ended: Promise<unknown> = stored.then(end, end);
      sets.set(key, ended);
      return stored;
    },
    // Tags are read from the cache each time.
    refreshTags: () => Promise.resolve(),
    async getExpiration(tags) {
      return Math.max(0, ...(await Promise.all(tags.map(timesOf))).map(([, expired]) => expired));
    },
    async updateTags(tags, { expire } = { expire: 0 }) {
      const time = now();
      const update = async (tag: string): Promise<boolean> => {
        const expired = expire === undefined ? (await timesOf(tag))[1] : time + expire * 1000;
        return entries.keep(TAG + tag, [time, expired]);
      };
      await Promise.all(tags.map(update));
    },
  };
}

const KEY = 'next-use:';
const TAG = 'next-use-tag:';

function now(): number {
  return performance.timeOrigin + performance.now();
}
