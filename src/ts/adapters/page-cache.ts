/**
 * `routeCache` without a framework. A page is an ordinary entry that `getOrSet` loads, so leases,
 * tags and stale windows are those of the cache. `pages.ts` has the rules and the format.
 *
 * {@link PageCache.find} gives a request a page, or a {@link Run}: its handler has to run. A loader
 * never calls a handler. It only lets its own request go on, and waits for what that sends.
 *
 * - The first variant of a URL is under the URL's key, and names the fields of `Vary`. The others
 *   take a second lookup.
 * - Requests that join a load get only a page that may be stored. If the handler has added tags,
 *   they read it from the cache, because a load does not check such tags for those who join it.
 * - An access check may stand between two middlewares. So only the last one that a request passes
 *   stores its response, under a key that no earlier one reads.
 * - After a response that was not stored, this process starts and joins no load for its key, so
 *   that nobody waits in vain. Such requests only read, and watch for a response that is storable.
 */

import { IN_REQUEST, WRAP_HOST, type CommonCache, type WrapHost } from '../base/common-cache.js';
import { describe, kindOf, wrongType } from '../base/errors.js';
import { milliseconds } from '../base/inputs.js';
import { readTags } from '../base/lifetime.js';
import type { Loaded, LoaderContext } from '../base/load-types.js';
import { checkNames } from '../base/options.js';
import { isError } from '../base/platform.js';
import type { Duration } from '../base/types.js';
import { LogLimiter, say } from '../base/warning.js';
import { members } from '../http/rules/fields.js';
import { hasNonce, isFailure, type HandlerResponse, type Head } from './own-fields.js';
import {
  BODY_BYTES_MAX,
  changesOf,
  fits,
  hasCredentials,
  keyOf,
  readPage,
  termsOf,
  variantKey,
  variantOf,
  varyOf,
  writePage,
  type Page,
  type PageHead,
  type PageRequest,
  type RequestFields,
  type Variant,
} from './pages.js';

/** A `TTLCache`, a `DistributedCache`, or a namespace of one. Pages are `Uint8Array`s in it. */
export interface RouteStore {
  getOrSetEntry(key: string, loader: never): Promise<unknown>;
  getEntry(key: string): Promise<unknown>;
  delete(key: string): Promise<boolean>;
}

/** Options of `routeCache`. `R` is the framework's request, or the context of Hono. */
export interface RouteCacheOptions<R> {
  /** The tags of a request's page. The handler can add more in the header `Cache-Tag`. */
  tags?: readonly string[] | ((request: R) => readonly string[]);
  /**
   * The lifetime of a 200 without `Cache-Control` and `Expires`. Such a page is stored for, and
   * answers, only requests without `Cookie` and `Authorization`. @defaultValue it is not stored
   */
  ttl?: Duration;
}

/** How long a request waits for others at most. A handler that takes longer is not stored. */
const WAIT_MS = 10_000;
/** How many loads of others a request waits for. */
const JOINS_MAX = 2;
/** For how long, and for how many keys, a response that was not stored is remembered. */
const [UNSTORED_MS, UNSTORED_MAX] = [10_000, 4096];

/** The property for {@link Passed}. It is global, since an app may load both ESM and CommonJS. */
const PASSED = /* @__PURE__ */ Symbol.for('tidecache.passedRouteCache');
type Passing = { [PASSED]?: Passed };

/** The last `routeCache` that a request has passed. */
interface Passed {
  /** How many it had passed before. */
  readonly depth: number;
  /** Unset if the request could not be looked up. Then later ones lack its tags, and pass it on. */
  visit?: Visit;
  run?: Run;
}

/** The result of a lookup: with `'again'` a load has brought nothing, with `'failed'` an error. */
type Step = Run | Page | Variant | 'again' | 'failed';

/** A loader may also return the variant of a stale page that it does not renew. */
const shouldCache = (value: unknown): boolean => ArrayBuffer.isView(value);

/** The failure of a handler, for which the cache may serve a stale page. */
class HandlerError extends Error {}

/** A request while it is looked up. */
interface Visit {
  readonly method: string;
  headers: RequestFields;
  readonly tags: readonly string[];
  readonly routeTtl: number | undefined;
  /** The key of its URL, and then that of its variant. */
  key: string;
}

/** The cache of one middleware. */
export class PageCache<R extends object> {
  readonly #entries: PageEntries;
  readonly #tagsOf: (request: R) => readonly string[];
  readonly #ttl: number | undefined;

  constructor(cache: RouteStore, options: RouteCacheOptions<R> = {}) {
    if (typeof (cache as Partial<RouteStore> | undefined)?.getOrSetEntry !== 'function') {
      throw wrongType(
        `the cache is ${kindOf(cache)} without getOrSetEntry; call routeCache(cache, options) ` +
          'with a TTLCache, a DistributedCache or a namespace',
      );
    }
    checkNames(options, ['tags', 'ttl']);
    const { tags = [], ttl } = options;
    const fixed = typeof tags === 'function' ? [] : readTags(tags);
    this.#entries = new PageEntries(cache as CommonCache);
    this.#tagsOf = typeof tags === 'function' ? (request) => readTags(tags(request)) : () => fixed;
    this.#ttl = ttl === undefined ? undefined : milliseconds(ttl, 'ttl');
  }

  /**
   * Resolves with the page for a request, or with a run for its handler; never rejects. With
   * `undefined`, at once or later, the request passes through. `owner` is the object that all
   * middleware of the request shares.
   */
  find(
    source: R,
    request: PageRequest,
    owner: object = source,
  ): Promise<Page | Run | undefined> | undefined {
    const outer = (owner as Passing)[PASSED];
    const passed: Passed = { depth: outer === undefined ? 0 : outer.depth + 1 };
    (owner as Passing)[PASSED] = passed;
    outer?.run?.leaveToInner();
    const key = keyOf(request, passed.depth);
    if (key === undefined || (outer !== undefined && outer.visit === undefined)) {
      return undefined;
    }
    try {
      const own = this.#tagsOf(source);
      const tags = outer === undefined ? own : [...new Set([...outer.visit!.tags, ...own])];
      const { method, headers } = request;
      const routeTtl = this.#ttl ?? outer?.visit!.routeTtl;
      passed.visit = { method, headers, tags, routeTtl, key };
      return this.#find(passed, passed.visit);
    } catch (error) {
      this.#entries.report(error);
      return undefined;
    }
  }

  async #find(passed: Passed, visit: Visit): Promise<Page | Run | undefined> {
    const { method, headers, key } = visit;
    const mayStore = method === 'GET' && headers['cache-control']?.includes('no-store') !== true;
    const deadline = Date.now() + WAIT_MS;
    try {
      for (let joins = mayStore ? 0 : JOINS_MAX, leftMs = WAIT_MS; ;) {
        const mayLoad = joins < JOINS_MAX && leftMs > 0 && !this.#entries.isUnstored(visit);
        const step = await (mayLoad ? this.#load(visit, leftMs) : this.#read(visit));
        if (step instanceof Run) {
          return (passed.run = step);
        }
        if (typeof step === 'string') {
          joins += step === 'again' ? 1 : JOINS_MAX;
        } else if ('body' in step && fits(step, headers)) {
          this.#entries.noteStorable(visit);
          return step;
        } else if (visit.key !== key || (step.isForGuests && hasCredentials(headers))) {
          return undefined;
        } else if (fits(step, headers)) {
          // It has joined a request for another variant, which did not renew this one.
          joins++;
        } else {
          visit.key = variantKey(key, step, headers);
        }
        leftMs = deadline - Date.now();
      }
    } catch (error) {
      this.#entries.report(error);
      return undefined;
    }
  }

  /** Looks a key up without waiting for a load, and without starting one. */
  async #read(visit: Visit): Promise<Step> {
    const entry = await this.#entries.cache.getEntry(visit.key, { allowStale: true });
    const page = readPage(entry?.value);
    return page !== undefined && (entry!.state === 'fresh' || !fits(page, visit.headers))
      ? page
      : new Run(this.#entries, visit, page);
  }

  /** Looks a key up by `getOrSet`. Resolves with a run as soon as the cache calls the loader. */
  #load(visit: Visit, timeout: number): Promise<Step> {
    const entries = this.#entries;
    return new Promise((resolve, reject) => {
      let [isWaiting, isBackground] = [true, false];
      let run: Run | undefined;
      const loader = (context: LoaderContext<unknown>): unknown => {
        const stale = readPage(context.stale?.value);
        if (!isWaiting || run !== undefined) {
          return undefined;
        }
        if (stale !== undefined && !fits(stale, visit.headers)) {
          const { vary, variant, isForGuests } = stale;
          return { vary, variant, isForGuests } satisfies Variant;
        }
        isBackground = context.background;
        return new Promise((fulfil, fail) => {
          run = new Run(entries, visit, stale, { context, fulfil, fail });
          run.done = done;
          resolve(run);
        });
      };
      const settle = (next: () => Step | Promise<Step>): void => {
        isWaiting = false;
        if (run === undefined) {
          resolve(next());
        } else if (!isBackground) {
          // No effect unless the timeout has ended the call.
          run.fail(`has not finished within ${WAIT_MS} ms`);
        }
      };
      const options = { tags: visit.tags as string[], timeout, ttl: () => run?.ttl, shouldCache };
      (loader as { [IN_REQUEST]?: true })[IN_REQUEST] = true;
      const done = entries.cache.getOrSetEntry(visit.key, loader as never, options).then(
        (loaded) => {
          settle(() => this.#check(visit.key, loaded));
        },
        (error: unknown) => {
          const isLate = (error as { code?: unknown } | null)?.code === 'ERR_CACHE_LOAD_TIMEOUT';
          if (!(isLate || error instanceof HandlerError)) {
            (run === undefined ? reject : entries.report)(error);
          }
          settle(() => 'failed');
        },
      );
    });
  }

  /** Returns what the result of `getOrSet` means for a request whose handler has not run. */
  #check(key: string, { value, status }: Loaded<unknown>): Step | Promise<Step> {
    const { cache } = this.#entries;
    const page = readPage(value);
    if (status === 'hit' || status === 'stale') {
      // A damaged entry would keep every loader from running.
      return page ?? cache.delete(key).then(() => 'again');
    }
    if (page === undefined) {
      return 'vary' in Object(value) ? (value as Variant) : 'again';
    }
    if (page.ttl + page.whileRevalidate === 0) {
      return 'failed';
    }
    return page.hasLateTags ? cache.get(key).then((held) => readPage(held) ?? 'again') : page;
  }
}

/** The cache, and what one middleware remembers about its keys. */
class PageEntries {
  readonly cache: CommonCache;
  readonly maxTtl: number;
  /** Options that keep the defaults of a local cache from prolonging a page. */
  readonly fixedTtl: object;
  /** A note is firm if the head of the next response cannot refute it, as for a large body. */
  readonly #unstored = [0, 1].map(() => new Map<string, { until: number; isFirm: boolean }>());
  readonly #log = new LogLimiter();

  constructor(cache: CommonCache) {
    const host = (cache as { [WRAP_HOST]?: () => WrapHost })[WRAP_HOST]?.();
    this.cache = cache;
    this.maxTtl = host?.maxTtl ?? Infinity;
    this.fixedTtl = Symbol.for('tidecache.forEver') in cache ? { sliding: false } : {};
  }

  /** Whether the last response for the key was not stored. Guests and members count separately. */
  isUnstored(visit: Visit): boolean {
    return (this.#notesOf(visit).get(visit.key)?.until ?? 0) > Date.now();
  }

  noteUnstored(visit: Visit, isFirm: boolean): void {
    const notes = this.#notesOf(visit);
    if (notes.size >= UNSTORED_MAX) {
      notes.clear();
    }
    notes.set(visit.key, { until: Date.now() + UNSTORED_MS, isFirm });
  }

  noteStorable(visit: Visit): void {
    const notes = this.#notesOf(visit);
    if (notes.get(visit.key)?.isFirm === false) {
      notes.delete(visit.key);
    }
  }

  /** Logs a failure that no request gets, at most once a minute. */
  readonly report = (error: unknown): void => {
    const more = this.#log.admit();
    if (more !== undefined) {
      const cause = isError(error) ? error.message : describe(error);
      say('error', `tidecache: routeCache lets a request pass through: ${cause}${more}`);
    }
  };

  #notesOf({ headers }: Visit): Map<string, { until: number; isFirm: boolean }> {
    return this.#unstored[Number(hasCredentials(headers))]!;
  }
}

/** The loader that waits for a run. */
interface Load {
  readonly context: LoaderContext<unknown>;
  readonly fulfil: (bytes: Uint8Array | undefined) => void;
  readonly fail: (error: HandlerError) => void;
}

/**
 * A request whose handler runs. Its adapter calls {@link judge} with the head, and {@link add} and
 * {@link end} with the body, in any order; or {@link abandon} if the response is not completed.
 */
export class Run {
  /** The TTL of the page, once it is whole. */
  ttl: number | undefined;
  /** Resolves when the cache has stored the page, unless the run renews one in the background. */
  done: Promise<unknown> | undefined;
  readonly #entries: PageEntries;
  readonly #visit: Visit;
  #stale: Page | undefined;
  readonly #began = Date.now();
  readonly #lateTags: string[] = [];
  /** Unset if the request does not load, and when the load has ended. */
  #load: Load | undefined;
  #head: Omit<PageHead, 'storedAt' | 'hasLateTags'> | undefined;
  /** Text is encoded only for a page that is stored. Until then a character counts as a byte. */
  #chunks: (string | Uint8Array)[] = [];
  #bytes = 0;
  #isJudged = false;
  #isEnded = false;
  #onEnd: (() => unknown) | undefined;

  constructor(entries: PageEntries, visit: Visit, stale: Page | undefined, load?: Load) {
    this.#entries = entries;
    // The handler may change the fields of its request.
    visit.headers = { ...visit.headers };
    this.#visit = visit;
    this.#stale = stale;
    this.#load = load;
  }

  /** The request as it came. */
  get request(): Pick<PageRequest, 'method' | 'headers'> {
    return this.#visit;
  }

  /** Whether the response may still be stored. If not, only the head that is sent matters. */
  get isLoading(): boolean {
    return this.#load !== undefined;
  }

  /** Whether a stale page may be sent in place of a failure. */
  get hasFallback(): boolean {
    return this.#stale !== undefined && this.#stale.ifError > 0;
  }

  /** Calls `listener` when the body is no longer needed, which may be at once. */
  onEnd(listener: () => unknown): void {
    this.#onEnd = listener;
    if (this.#load === undefined) {
      listener();
    }
  }

  /** Ends the run, because its request has reached a further `routeCache`. */
  leaveToInner(): void {
    this.refuse(false);
    this.#stale = undefined;
  }

  /** Whether a response with this head could be stored. */
  allows(head: Head): boolean {
    return termsOf(this.#visit.headers, head, this.#visit.routeTtl) !== undefined;
  }

  /** Takes the head that the client gets, and the handler's response if that is known. */
  judge(sent: Head, made?: HandlerResponse): void {
    if (this.#isJudged || this.#visit.method !== 'GET') {
      return;
    }
    this.#isJudged = true;
    const { status } = sent;
    const { headers } = this.#visit;
    const terms = termsOf(
      headers,
      status === 304 ? { ...sent, status: 200 } : sent,
      this.#visit.routeTtl,
    );
    if (status >= 500) {
      this.fail(`has responded with status ${status}`);
    } else if (terms === undefined) {
      this.refuse(false);
    } else if (Date.now() - this.#began >= WAIT_MS) {
      this.#entries.noteUnstored(this.#visit, false);
      this.abandon();
    } else if (status === 304 || this.#load === undefined) {
      this.#entries.noteStorable(this.#visit);
      this.abandon();
    } else if (made?.status !== status || hasNonce(made, sent)) {
      this.refuse(true);
    } else {
      const vary = varyOf(made, sent);
      const [variant, fields] = [variantOf(vary, headers), changesOf(made)];
      this.#head = { status, fields, kind: made.kind ?? 'bytes', vary, variant, ...terms };
      for (const head of [made, sent]) {
        this.#lateTags.push(...members(head.headers.get('cache-tag') ?? ''));
      }
      this.#storeIfWhole();
    }
  }

  /** Copies a chunk of the handler's body. */
  add(chunk: unknown): void {
    if (this.#load === undefined || this.#isEnded) {
      return;
    }
    if (typeof chunk !== 'string' && !ArrayBuffer.isView(chunk)) {
      this.abandon();
      return;
    }
    this.#bytes += typeof chunk === 'string' ? chunk.length : chunk.byteLength;
    if (this.#bytes > BODY_BYTES_MAX) {
      this.refuse(true);
    } else {
      this.#chunks.push(typeof chunk === 'string' ? chunk : copyOf(chunk));
    }
  }

  /** Notes that the handler's body is complete. */
  end(): void {
    this.#isEnded = true;
    this.#storeIfWhole();
  }

  /** Ends the load without a verdict. One of the requests that wait takes its place. */
  readonly abandon = (): void => {
    this.#endLoad()?.fulfil(undefined);
  };

  /** Ends the load with an error. Requests that wait get a stale page, or run their handlers. */
  fail(what: string): void {
    this.#endLoad()?.fail(new HandlerError(`the handler of a cached route ${what}`));
  }

  /** Ends the load because the response may not be stored, and removes the page that it renews. */
  refuse(isFirm: boolean): void {
    const { key, headers } = this.#visit;
    this.#isJudged = true;
    this.#entries.noteUnstored(this.#visit, isFirm);
    if (this.#stale !== undefined && !hasCredentials(headers)) {
      this.#entries.cache.delete(key).catch(this.#entries.report);
    }
    this.abandon();
  }

  /** Whether the adapter holds back a response with this status, and calls {@link fallback}. */
  isReplaceable(status: number): boolean {
    return this.hasFallback && isFailure(status);
  }

  /** Resolves with the page to send in place of a failure. It may have been invalidated by now. */
  async fallback(status: number): Promise<Page | undefined> {
    this.#isJudged = true;
    this.fail(`has responded with status ${status}`);
    const { key, headers } = this.#visit;
    const { cache, report } = this.#entries;
    const entry = await cache.getEntry(key, { allowStale: true }).catch(report);
    const page = readPage(entry?.value);
    const isUsable = page && Date.now() < page.storedAt + page.ttl + page.ifError;
    return isUsable && fits(page, headers) ? page : undefined;
  }

  #storeIfWhole(): void {
    const [head, load] = [this.#head, this.#load];
    if (head === undefined || load === undefined || !this.#isEnded) {
      return;
    }
    const chunks = this.#chunks.map((it) =>
      typeof it === 'string' ? new TextEncoder().encode(it) : it,
    );
    if (chunks.reduce((sum, { length }) => sum + length, 0) > BODY_BYTES_MAX) {
      this.refuse(true);
      return;
    }
    this.#endLoad();
    const tags = this.#lateTags.filter((tag) => !this.#visit.tags.includes(tag));
    const bytes = writePage(
      { ...head, storedAt: Date.now(), hasLateTags: tags.length > 0 },
      chunks,
    );
    const windows = { staleWhileRevalidate: head.whileRevalidate, staleIfError: head.ifError };
    this.ttl = Math.min(head.ttl, this.#entries.maxTtl);
    try {
      load.context.setOptions({ tags, ...windows, ...this.#entries.fixedTtl });
      // A body that differs from its `Content-Length` makes no page.
      load.fulfil(readPage(bytes) && bytes);
    } catch (error) {
      this.#entries.report(error);
      this.refuse(true);
      load.fulfil(undefined);
    }
  }

  #endLoad(): Load | undefined {
    const load = this.#load;
    this.#load = undefined;
    this.#chunks = [];
    this.#onEnd?.();
    return load;
  }
}

function copyOf(chunk: ArrayBufferView): Uint8Array {
  return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength).slice();
}
