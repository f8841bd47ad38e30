/**
 * The two cache handlers of Next.js 16: one for pages and data, one for `'use cache'`.
 *
 * Next creates a page handler for each request. All handlers of a class share one cache, which also
 * has the times at which tags were revalidated. Next itself decides which entries are stale. Pages
 * that the build has prerendered are in files, which answer if the cache has no entry.
 */

import { buffers, isA, isBuffer, nodeBuiltin } from '../base/platform.js';
import { put, type CacheLike } from './cache-like.js';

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
   * Invalidates the older entries that have one of the tags. That takes effect at once, also if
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
  let lifetimeMs: number | undefined;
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
      // The record of another instance's revalidation may have expired for an old page.
      lifetimeMs ??=
        cache.keys === undefined ? await entries.run(() => lifetimeIn(cache)) : Infinity;
      const isKnown = lifetimeMs === Infinity || now() - page.lastModified < lifetimeMs;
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

/** Resolves with the TTL of a new entry in milliseconds; 0 if the cache does not report it. */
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
    ((await entries.get(RESULT_TAG + tag)) as [number, number] | undefined) ?? [0, 0];
  const store = async (key: string, pending: Promise<NextUseCacheEntry>): Promise<void> => {
    const entry = await pending;
    // A stream that fails is a render that has failed, which Next reports itself.
    const bytes = await new Response(entry.value).arrayBuffer().catch(() => undefined);
    if (bytes !== undefined && entry.expire !== 0) {
      await entries.keep(RESULT + key, { ...entry, value: new Uint8Array(bytes) });
    }
  };
  return {
    async get(key) {
      await sets.get(key);
      const entry = (await entries.get(RESULT + key)) as NextUseCacheEntry<Uint8Array> | undefined;
      if (!entry || entry.expire < 0 || preciseNow() > entry.timestamp + entry.revalidate * 1000) {
        return undefined;
      }
      const times = await Promise.all(entry.tags.map(timesOf));
      if (times.some(([, expired]) => expired > entry.timestamp && expired <= preciseNow())) {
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
      const time = preciseNow();
      const update = async (tag: string): Promise<boolean> => {
        const expired = expire === undefined ? (await timesOf(tag))[1] : time + expire * 1000;
        return entries.keep(RESULT_TAG + tag, [time, expired]);
      };
      await Promise.all(tags.map(update));
    },
  };
}

const RESULT = 'next-use:';
const RESULT_TAG = 'next-use-tag:';

/** Returns the time as Next measures it for `'use cache'`, in milliseconds since the epoch. */
function preciseNow(): number {
  return performance.timeOrigin + performance.now();
}

/**
 * Returns a cache whose calls run in the asynchronous context of this call. Caches call `Date.now`,
 * and with `cacheComponents` Next stops prerendering a page if that happens in the page's context.
 */
function outside<V>(cache: CacheLike<V>) {
  type Run = <R>(work: () => R) => R;
  const { AsyncLocalStorage } = globalThis as { AsyncLocalStorage?: { snapshot?(): Run } };
  const run: Run = AsyncLocalStorage?.snapshot?.() ?? ((work) => work());
  return {
    run,
    get: (key: string) => run(() => cache.get(key)),
    /** Stores a value for as long as the cache allows, so that no entry outlives a later one. */
    keep: (key: string, value: V) => run(() => put(cache, key, value)),
    delete: (key: string) => run(() => cache.delete(key)),
  };
}

/** The part of Next's own cache handler that is used here. */
interface BuiltPages {
  get(key: string, context: object): Promise<{ lastModified: number; value: unknown } | null>;
  set(key: string, value: unknown, context: object): Promise<void>;
  revalidateTag(tags: readonly string[], durations?: object): Promise<void>;
}

/** The options that Next passes to the constructor of a handler. */
interface HandlerOptions {
  dev?: boolean;
  serverDistDir?: string;
  fs?: { existsSync(path: string): boolean };
}

type Files = new (options: unknown) => BuiltPages;

/** Next's own handler; `null` if it cannot be loaded. */
let Files: Files | null | undefined;

/** The prerendered pages that this process has rendered again. */
const replaced = new Set<string>();

/**
 * Returns Next's own handler, restricted to the pages that the build has prerendered; `undefined`
 * where there are no files. A page that was rendered again is no longer read from its files. They
 * are replaced, so that a restart does not bring the old page back.
 */
function builtPages(options: unknown): BuiltPages | undefined {
  const { dev, fs, serverDistDir: folder } = (options ?? {}) as HandlerOptions;
  if (dev === true || fs === undefined || folder === undefined) {
    return undefined;
  }
  Files = Files === undefined ? loadFiles(folder) : Files;
  if (Files === null) {
    return undefined;
  }
  const files = new Files(options);
  const isBuilt = (key: string): boolean => {
    // Newer versions put the route of a page before its path. Other keys are hashes.
    const path = key.replace(/^\/route-cache\/.*?\/\$(?=\/)/, '');
    const names = [`app${path}.html`, `app${path}.body`, `pages${path}.html`];
    return path.startsWith('/') && names.some((name) => fs.existsSync(`${folder}/${name}`));
  };
  return {
    get: async (key, context) =>
      !replaced.has(folder + key) && isBuilt(key) ? files.get(key, context) : null,
    async set(key, value, context) {
      if (isBuilt(key)) {
        replaced.add(folder + key);
        // The folder may be read-only.
        await files.set(key, value, context).catch(() => undefined);
      }
    },
    revalidateTag: (tags, durations) => files.revalidateTag(tags, durations),
  };
}

/** Loads the file cache of the Next version that built `folder`, which knows the file layout. */
function loadFiles(folder: string): Files | null {
  const builtin = nodeBuiltin('module') as
    { createRequire(from: string): (name: string) => { default: Files } } | undefined;
  try {
    const load = builtin!.createRequire(`${folder}/`);
    return load('next/dist/server/lib/incremental-cache/file-system-cache.js').default;
  } catch {
    // Pages are rendered at their first request.
    return null;
  }
}
