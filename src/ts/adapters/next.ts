/**
 * A `cacheHandler` for Next.js 16.
 *
 * Next creates a handler for each request. All handlers of a class share one cache, which also has
 * the times at which tags were revalidated. Next itself decides which entries are stale. What the
 * build has prerendered is in files, which answer where the cache has nothing.
 */

import { buffers, isA, isBuffer } from '../base/platform.js';
import type { CacheLike } from './cache-like.js';
import { builtPages, outside, type BuiltPages } from './next-server.js';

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
 * const cache = new TTLCache({ maxSize: 10_000 });
 * export { CacheHandler as default };
 * const CacheHandler = nextCacheHandler(cache);
 * ```
 *
 * With a `DistributedCache` all instances share the entries. The times at which tags were
 * revalidated are entries, too. They are read after each entry with the tag, so `'lru'` evicts them
 * later than these.
 */
export function nextCacheHandler(
  cache: CacheLike<NextEntry | number>,
): new (options?: unknown) => NextCacheHandler {
  const entries = outside(cache);
  const revalidated = async (tags: readonly string[], since: number): Promise<boolean> => {
    const moments = await Promise.all(tags.map((tag) => entries.get(TAG + tag)));
    return moments.some((moment) => typeof moment === 'number' && moment >= since);
  };
  const now = (): number => entries.run(() => Date.now());
  /** How long the cache remembers a revalidation, in milliseconds. */
  let memory: number | undefined;
  return class CacheHandler implements NextCacheHandler {
    readonly #built: BuiltPages | undefined;

    constructor(options?: unknown) {
      this.#built = builtPages(options);
    }

    async get(key: string, context: NextContext = {}): Promise<NextEntry | null> {
      const entry = (await entries.get(KEY + key)) ?? (await this.#getBuilt(key, context));
      if (typeof entry !== 'object') {
        return null;
      }
      const tags = [...entry.tags, ...(context.tags ?? []), ...(context.softTags ?? [])];
      return (await revalidated(tags, entry.lastModified)) ? null : withBuffers(entry);
    }

    async #getBuilt(key: string, context: NextContext): Promise<NextEntry | undefined> {
      const page = await this.#built?.get(key, context);
      if (!page?.value) {
        return undefined;
      }
      // A shared cache may have forgotten that another instance has revalidated an older page.
      memory ??= cache.keys === undefined ? await entries.run(() => lifetimeIn(cache)) : Infinity;
      const isKnown = memory === Infinity || now() - page.lastModified < memory;
      return isKnown ? { ...page, tags: tagsOf(page.value) } : undefined;
    }

    async set(key: string, value: unknown, context: NextContext = {}): Promise<void> {
      const { cacheControl } = context;
      const stored =
        value === null || value === undefined
          ? entries.delete(KEY + key)
          : entries.keep(KEY + key, {
              lastModified: now(),
              value,
              tags: [...(context.tags ?? []), ...tagsOf(value)],
              ...(cacheControl !== undefined && { cacheControl }),
            });
      await Promise.all([stored, this.#built?.set(key, value, context)]);
    }

    async revalidateTag(tags: string | readonly string[], durations?: object): Promise<void> {
      const all = typeof tags === 'string' ? [tags] : tags;
      const stored = all.map((tag) => entries.keep(TAG + tag, now()));
      await Promise.all([...stored, this.#built?.revalidateTag(all, durations)]);
    }

    resetRequestCache(): void {
      // There is no cache for single requests.
    }
  };
}

const KEY = 'next:';
const TAG = 'next-tag:';
const PROBE = 'next-lifetime';

/** Resolves with how many milliseconds a new entry lives in a cache; 0 if it does not tell. */
async function lifetimeIn(
  cache: CacheLike<NextEntry | number> & {
    getEntry?(key: string): Promise<{ expiresAt: number } | undefined>;
  },
): Promise<number> {
  await cache.set(PROBE, 0);
  const entry = await cache.getEntry?.(PROBE);
  return entry === undefined ? 0 : entry.expiresAt - Date.now();
}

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
