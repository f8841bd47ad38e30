/**
 * A `cacheHandler` for Next.js 16.
 *
 * Next creates a handler for each request. All handlers of a class share one cache, which also has
 * the times at which tags were revalidated. Next itself decides which entries are stale.
 */

import { buffers, isBuffer } from '../base/buffers.js';
import { isA } from '../base/realm.js';
import type { CacheLike } from './cache-like.js';

/** An entry as the cache stores it: the value, and the time of its `set`. */
export interface NextEntry {
  lastModified: number;
  value: unknown;
  tags: readonly string[];
  cacheControl?: unknown;
}

/** Additional arguments that Next passes to `get` and `set`. */
export interface NextContext {
  tags?: readonly string[];
  softTags?: readonly string[];
  cacheControl?: unknown;
}

/** An instance of the class that {@link nextCacheHandler} returns. */
export interface NextCacheHandler {
  get(key: string, context?: NextContext): Promise<NextEntry | null>;
  set(key: string, value: unknown, context?: NextContext): Promise<void>;
  /**
   * Has no entry served that is older and has one of the tags. That takes effect at once, also if
   * `durations` would allow stale entries.
   */
  revalidateTag(tags: string | readonly string[], durations?: { expire?: number }): Promise<void>;
  resetRequestCache(): void;
}

/**
 * Returns a class for the option `cacheHandler` in next.config.js, which is the path of a module
 * such as this:
 *
 * ```ts
 * import { TTLCache } from 'tidecache';
 * import { nextCacheHandler } from 'tidecache/next';
 *
 * const cache = new TTLCache({ defaultTtl: '1d', maxSize: 10_000 });
 * export { CacheHandler as default };
 * const CacheHandler = nextCacheHandler(cache);
 * ```
 *
 * Also set `cacheMaxMemorySize: 0`, so that Next keeps no copies. With a `DistributedCache` all
 * instances share the entries. The times at which tags were revalidated are entries, too. They are
 * read after each entry with the tag, so `'lru'` evicts them later than these.
 */
export function nextCacheHandler(
  cache: CacheLike<NextEntry | number>,
): new (options?: unknown) => NextCacheHandler {
  const revalidated = async (tags: readonly string[], since: number): Promise<boolean> => {
    const moments = await Promise.all(tags.map((tag) => cache.get(TAG + tag)));
    return moments.some((moment) => typeof moment === 'number' && moment >= since);
  };
  return class CacheHandler implements NextCacheHandler {
    async get(key: string, context: NextContext = {}): Promise<NextEntry | null> {
      const entry = await cache.get(KEY + key);
      if (typeof entry !== 'object') {
        return null;
      }
      const tags = [...entry.tags, ...(context.tags ?? []), ...(context.softTags ?? [])];
      return (await revalidated(tags, entry.lastModified)) ? null : withBuffers(entry);
    }

    async set(key: string, value: unknown, context: NextContext = {}): Promise<void> {
      if (value === null || value === undefined) {
        await cache.delete(KEY + key);
        return;
      }
      const { cacheControl } = context;
      await cache.set(KEY + key, {
        lastModified: Date.now(),
        value,
        tags: [...(context.tags ?? []), ...tagsOf(value)],
        ...(cacheControl !== undefined && { cacheControl }),
      });
    }

    async revalidateTag(tags: string | readonly string[]): Promise<void> {
      const now = Date.now();
      const all = typeof tags === 'string' ? [tags] : tags;
      await Promise.all(all.map((tag) => cache.set(TAG + tag, now)));
    }

    resetRequestCache(): void {
      // There is no cache for single requests.
    }
  };
}

const KEY = 'next:';
const TAG = 'next-tag:';

/** The fields of values in which Next keeps bytes: of pages, route handlers and images. */
const BYTE_FIELDS = ['rscData', 'segmentData', 'body', 'buffer'];

/**
 * Returns an entry whose bytes are `Buffer`s, as Next stored them. A `DistributedCache` returns
 * `Uint8Array`s, which Next cannot send.
 */
function withBuffers(entry: NextEntry): NextEntry {
  let value = entry.value as Record<string, unknown>;
  for (const name of BYTE_FIELDS) {
    const field = toBuffers(value[name]);
    if (field !== value[name]) {
      value = { ...value, [name]: field };
    }
  }
  return value === entry.value ? entry : { ...entry, value };
}

/** Returns bytes, or a `Map` of bytes, as `Buffer`s over the same memory; else its argument. */
function toBuffers(field: unknown): unknown {
  if (isA(field, 'Map') && [...field.values()].some(isPlainBytes)) {
    return new Map([...field].map(([name, bytes]) => [name, toBuffers(bytes)]));
  }
  return isPlainBytes(field)
    ? (buffers()?.from(field.buffer, field.byteOffset, field.length) ?? field)
    : field;
}

function isPlainBytes(value: unknown): value is Uint8Array {
  return isA(value, 'Uint8Array') && !isBuffer(value);
}

/** Returns the tags of a page, which are in its headers. */
function tagsOf(value: unknown): string[] {
  const { headers } = value as { headers?: Record<string, unknown> };
  const tags = headers?.['x-next-cache-tags'];
  return typeof tags === 'string' ? tags.split(',') : [];
}
