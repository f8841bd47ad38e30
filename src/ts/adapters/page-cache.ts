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
 * - A 304 has no body to store. So the next load is a *refill*, which runs without validators.
 * - If the client of a load disconnects, those who waited run their own handlers. Their clients
 *   have less time left than that one, so a load that one of them took over would end likewise.
 *   A request that gets the lease from another process reads the note of that load for this.
 */

import { setTimer } from '../base/clock.js';
import {
  IN_REQUEST,
  WRAP_HOST,
  type CommonCache,
  type InRequestContext,
  type WrapHost,
} from '../base/common-cache.js';
import { describe, kindOf, wrongType } from '../base/errors.js';
import type { Loaded, LoaderContext } from '../base/load-types.js';
import { isError } from '../base/platform.js';
import { LogLimiter, say, warnOnce } from '../base/warning.js';
import { members } from '../http/rules/fields.js';
import { LOAD_MS_MAX } from '../wasm/numbers/timing.js';
import { LoadWaits, type Waiter } from './load-waits.js';
import { hasNonce, isFailure, type HandlerResponse, type Head } from './own-fields.js';
import { PageNotes } from './page-notes.js';
import {
  BODY_BYTES_MAX,
  changesOf,
  excludes,
  fits,
  hasCredentials,
  isCacheable,
  readPage,
  termsOf,
  VALIDATORS,
  variantKey,
  variantOf,
  varyOf,
  warnOfCookies,
  writePage,
  type Page,
  type PageHead,
  type PageRequest,
  type Variant,
} from './pages.js';
import {
  isStillAccepted,
  readOptions,
  visitOf,
  type RouteCacheOptions,
  type Rules,
  type RulesOf,
  type Visit,
} from './route-options.js';

export type { RouteCacheOptions };

/** A `TTLCache`, a `DistributedCache`, or a namespace of one. Pages are `Uint8Array`s in it. */
export interface RouteStore {
  getOrSetEntry(key: string, loader: never): Promise<unknown>;
  getEntry(key: string): Promise<unknown>;
  delete(key: string): Promise<boolean>;
}

/** How long a request waits for others at most. */
const WAIT_MS = 10_000;
/** How many loads of others a request waits for. */
const JOINS_MAX = 2;

/** The property for {@link Passed}. It is global, since an app may load both ESM and CommonJS. */
const PASSED = /* @__PURE__ */ Symbol.for('tidecache.passedRouteCache');
type Passing = { [PASSED]?: Passed };

/** The last `routeCache` that a request has passed. */
interface Passed {
  /** How many it had passed before. */
  readonly depth: number;
  /** Unset if the request could not be looked up. Then later ones lack its tags, and pass it on. */
  rules: Rules | undefined;
  run: Run | undefined;
}

/**
 * The result of a lookup. With `'again'` a load has brought nothing, with `'failed'` the request
 * must not wait for another, and with `'late'` it has waited for too long.
 */
type Step = Run | Page | Variant | 'again' | 'failed' | 'late';

/** The value of a load whose client has disconnected. */
const LEFT = null;

/** A loader may also return the variant of a stale page that it does not renew. */
const shouldCache = (value: unknown): boolean => ArrayBuffer.isView(value);

/** The failure of a handler, for which the cache may serve a stale page. */
class HandlerError extends Error {}

/** The cache of one middleware. */
export class PageCache<R extends object> {
  readonly #entries: PageEntries;
  readonly #rulesOf: RulesOf<R>;

  constructor(cache: RouteStore, options: RouteCacheOptions<R> = {}) {
    if (typeof (cache as Partial<RouteStore> | undefined)?.getOrSetEntry !== 'function') {
      throw wrongType(
        `the cache is ${kindOf(cache)} without getOrSetEntry; call routeCache(cache, options) ` +
          'with a TTLCache, a DistributedCache or a namespace',
      );
    }
    this.#rulesOf = readOptions(options);
    this.#entries = new PageEntries(cache as CommonCache);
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
    const depth = outer === undefined ? 0 : outer.depth + 1;
    const passed: Passed = { depth, rules: undefined, run: undefined };
    (owner as Passing)[PASSED] = passed;
    outer?.run?.leaveToInner();
    if (!isCacheable(request) || (outer !== undefined && outer.rules === undefined)) {
      return undefined;
    }
    try {
      passed.rules = this.#rulesOf(source, request.headers, outer?.rules);
      const visit = visitOf(request, passed.rules, depth);
      return visit && this.#find(passed, visit);
    } catch (error) {
      this.#entries.report(error);
      return undefined;
    }
  }

  /** Takes steps until the request has a response or a run. */
  async #find(passed: Passed, visit: Visit): Promise<Page | Run | undefined> {
    const entries = this.#entries;
    const { method, headers, key } = visit;
    const mayStore = method === 'GET' && headers['cache-control']?.includes('no-store') !== true;
    let now = Date.now();
    const deadline = now + WAIT_MS;
    let joinsLeft = mayStore ? JOINS_MAX : 0;
    let isLate = false;
    try {
      for (; ; now = Date.now()) {
        const mayLoad = joinsLeft > 0 && now < deadline && !entries.notes.isUnstored(visit);
        const isOverdue = mayLoad && entries.waits.isOverdue(visit.key);
        const step: Step = await (mayLoad && !isOverdue
          ? new LoadAttempt(entries, visit).start(deadline)
          : this.#read(visit, isLate || isOverdue));
        if (step instanceof Run) {
          passed.run = step;
          return step;
        }
        if (step === 'again') {
          joinsLeft--;
        } else if (step === 'failed' || step === 'late') {
          joinsLeft = 0;
          isLate = step === 'late';
        } else if ('body' in step && fits(step, visit)) {
          entries.notes.recordStorable(visit);
          return step;
        } else if (excludes(step, visit)) {
          // The run stores nothing, but warns if only a cookie has kept the page from its request.
          passed.run = new Run(entries, visit, undefined);
          return passed.run;
        } else if (visit.key !== key) {
          return undefined;
        } else if (fits(step, visit)) {
          // It has joined a request for another variant, which did not renew this one.
          joinsLeft--;
        } else {
          visit.key = variantKey(key, step, headers);
        }
      }
    } catch (error) {
      entries.report(error);
      return undefined;
    }
  }

  /** Looks a key up without a load. In place of a load that is late, a stale page will do. */
  async #read(visit: Visit, isLate: boolean): Promise<Step> {
    const entries = this.#entries;
    const entry = await entries.cache.getEntry(visit.key, { allowStale: true });
    const page = readPage(entry?.value);
    if (page === undefined) {
      return new Run(entries, visit, undefined);
    }
    if (entry!.state === 'fresh' || (isLate && isWithin(page, 'whileRevalidate'))) {
      entries.waits.recordHit(visit.key);
      return page;
    }
    const isAnswer = !fits(page, visit) || (isLate && isWithin(page, 'ifError'));
    return isAnswer ? page : new Run(entries, visit, page);
  }
}

/**
 * A request waits until the cache answers or calls its loader. In the latter case its handler runs,
 * either for the call or to refresh a stale page that the call has returned.
 */
type AttemptPhase =
  | {
      readonly name: 'waiting';
      readonly resolve: (step: Step | Promise<Step>) => void;
      readonly reject: (error: unknown) => void;
    }
  | { readonly name: 'running'; readonly run: Run }
  | { readonly name: 'new' | 'refreshing' | 'given up' | 'answered' };

/** One call of `getOrSet` for a request. */
class LoadAttempt implements Waiter {
  readonly key: string;
  readonly #entries: PageEntries;
  readonly #visit: Visit;
  #phase: AttemptPhase = { name: 'new' };
  /** Resolves when the call has ended. */
  #done: Promise<void> | undefined;
  #clearTimer: (() => void) | undefined;

  constructor(entries: PageEntries, visit: Visit) {
    this.key = visit.key;
    this.#entries = entries;
    this.#visit = visit;
  }

  /** Resolves with the cache's answer, with a run, or with `'late'` at the deadline. */
  start(deadline: number): Promise<Step> {
    return new Promise((resolve, reject) => {
      const { cache, ttlOf } = this.#entries;
      const tags = this.#visit.rules.tags as string[];
      const options = { tags, timeout: LOAD_MS_MAX, ttl: ttlOf, shouldCache };
      const loader = (context: LoaderContext<unknown>): unknown => this.#onLoaderCall(context);
      (loader as { [IN_REQUEST]?: true })[IN_REQUEST] = true;
      this.#phase = { name: 'waiting', resolve, reject };
      this.#done = cache.getOrSetEntry(this.key, loader, options).then(
        (loaded) => {
          this.#onAnswer(loaded);
        },
        (error: unknown) => {
          this.#onError(error);
        },
      );
      // By then a local cache has answered or called the loader, so a hit needs no timer.
      void Promise.resolve().then(() => {
        this.#limitWait(deadline);
      });
    });
  }

  giveUp(): void {
    // The timer is left to run out, since workerd lets no request clear the timer of another.
    this.#endWait('late', { name: 'given up' });
  }

  #limitWait(deadline: number): void {
    if (this.#phase.name !== 'waiting') {
      return;
    }
    const { waits } = this.#entries;
    const runOut = (): void => {
      if (this.#phase.name === 'waiting') {
        waits.runOut(this);
      }
    };
    waits.add(this);
    this.#clearTimer = setTimer(runOut, Math.min(WAIT_MS, deadline - Date.now()));
  }

  /** Lets the request's handler run, and returns a Promise of what that sends. */
  #onLoaderCall(context: LoaderContext<unknown> & InRequestContext): unknown {
    const stale = readPage(context.stale?.value);
    const isWaiting = this.#phase.name === 'waiting';
    if (isWaiting && stale !== undefined && !fits(stale, this.#visit)) {
      const { vary, variant, isForGuests, fields } = stale;
      return { vary, variant, isForGuests, fields } satisfies Variant;
    }
    if (context.followsEmptyLoad === true) {
      return LEFT;
    }
    if (!isWaiting) {
      return undefined;
    }
    return new Promise((fulfil, fail) => {
      const load = { context, fulfil, fail, done: this.#done };
      const run = new Run(this.#entries, this.#visit, stale, load);
      this.#clearTimer?.();
      this.#endWait(run, context.background ? { name: 'refreshing' } : { name: 'running', run });
    });
  }

  #onAnswer(loaded: Loaded<unknown>): void {
    if (this.#phase.name === 'waiting') {
      this.#clearTimer?.();
      this.#endWait(this.#stepFor(loaded), ANSWERED);
    } else {
      this.#afterWait();
    }
  }

  #onError(error: unknown): void {
    const phase = this.#phase;
    const isTimeout = (error as { code?: unknown } | null)?.code === 'ERR_CACHE_LOAD_TIMEOUT';
    const isOfCache = !isTimeout && !(error instanceof HandlerError);
    if (phase.name === 'waiting') {
      if (isOfCache) {
        phase.reject(error);
      }
      this.#clearTimer?.();
      this.#endWait('failed', ANSWERED);
    } else {
      if (isOfCache) {
        this.#entries.report(error);
      }
      this.#afterWait();
    }
  }

  #endWait(step: Step | Promise<Step>, next: AttemptPhase): void {
    const phase = this.#phase;
    if (phase.name === 'waiting') {
      this.#phase = next;
      this.#entries.waits.remove(this);
      phase.resolve(step);
    }
  }

  /** Handles the end of a call for which the request no longer waits. */
  #afterWait(): void {
    const phase = this.#phase;
    if (phase.name === 'running') {
      // No effect unless the timeout has ended the call.
      phase.run.fail(`has not finished within ${LOAD_MS_MAX} ms`);
    } else if (phase.name === 'given up') {
      this.#entries.waits.recordEnd(this);
    }
  }

  /** Returns what the cache's answer means for a request whose handler has not run. */
  #stepFor({ value, status }: Loaded<unknown>): Step | Promise<Step> {
    const { cache } = this.#entries;
    const page = readPage(value);
    if (status === 'hit' || status === 'stale') {
      // A damaged entry would keep every loader from running.
      return page ?? cache.delete(this.key).then(() => 'again');
    }
    if (value === LEFT) {
      return 'failed';
    }
    if (page === undefined) {
      return 'vary' in Object(value) ? (value as Variant) : 'again';
    }
    if (page.ttl + page.whileRevalidate === 0) {
      return 'failed';
    }
    return page.hasLateTags ? cache.get(this.key).then((held) => readPage(held) ?? 'again') : page;
  }
}

const ANSWERED: AttemptPhase = { name: 'answered' };

/** The cache, and what one middleware remembers about its keys. */
class PageEntries {
  readonly cache: CommonCache;
  /** The option `ttl` of a load. */
  readonly ttlOf: (bytes: unknown) => number;
  /** Options that keep the defaults of a local cache from prolonging a page. */
  readonly fixedTtl: object;
  readonly notes = new PageNotes();
  readonly waits = new LoadWaits();
  readonly #log = new LogLimiter();

  constructor(cache: CommonCache) {
    const host = (cache as { [WRAP_HOST]?: () => WrapHost })[WRAP_HOST]?.();
    this.cache = cache;
    this.ttlOf = (bytes) => Math.min(readPage(bytes)?.ttl ?? 0, host?.maxTtl ?? Infinity);
    this.fixedTtl = Symbol.for('tidecache.forEver') in cache ? { sliding: false } : {};
  }

  /** Logs a failure that no request gets, at most once a minute. */
  readonly report = (error: unknown): void => {
    const more = this.#log.admit();
    if (more !== undefined) {
      const cause = isError(error) ? error.message : describe(error);
      say('error', `tidecache: routeCache lets a request pass through: ${cause}${more}`);
    }
  };
}

/** The loader that waits for a run. */
interface Load {
  readonly context: LoaderContext<unknown>;
  readonly fulfil: (bytes: Uint8Array | typeof LEFT | undefined) => void;
  readonly fail: (error: HandlerError) => void;
  readonly done: Promise<unknown> | undefined;
}

/**
 * A request whose handler runs. Its adapter calls {@link judge} with the head, and {@link add} and
 * {@link end} with the body, in any order; or {@link abandon} or {@link disconnect} if that fails.
 */
export class Run {
  /** Resolves when the cache has stored the page, unless the run renews one in the background. */
  readonly done: Promise<unknown> | undefined;
  /** Whether the handler must not see the validators of the request. */
  readonly isRefill: boolean;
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
    this.done = load?.done;
    this.isRefill = load !== undefined && entries.notes.takeRefill(visit) && this.hasValidators;
  }

  /** Whether the request may be answered with a 304. */
  get hasValidators(): boolean {
    return VALIDATORS.some((name) => this.#visit.headers[name] !== undefined);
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

  /** For a refill, removes the validators from the fields of Node's request until the load ends. */
  hideValidators(headers: Record<string, unknown>): void {
    if (this.isRefill) {
      const hidden = Object.entries(headers).filter(([name]) => VALIDATORS.includes(name));
      hidden.forEach(([name]) => Reflect.deleteProperty(headers, name));
      this.onEnd(() => Object.assign(headers, Object.fromEntries(hidden)));
    }
  }

  /** Ends the run, because its request has reached a further `routeCache`. */
  leaveToInner(): void {
    this.refuse(false);
    this.#stale = undefined;
  }

  /** Whether a response with this head could be stored. */
  allows(head: Head): boolean {
    return termsOf(this.#visit, head, this.#visit.rules.ttl) !== undefined;
  }

  /** Takes the head that the client gets, and the handler's response if that is known. */
  judge(sent: Head, made?: HandlerResponse): void {
    if (this.#isJudged || this.#visit.method !== 'GET') {
      return;
    }
    this.#isJudged = true;
    const { status } = sent;
    const visit = this.#visit;
    const { notes } = this.#entries;
    const whole = status === 304 ? { ...sent, status: 200 } : sent;
    const terms = termsOf(visit, whole, visit.rules.ttl);
    if (status >= 500) {
      this.fail(`has responded with status ${status}`);
    } else if (terms === undefined) {
      warnOfCookies(visit, whole, visit.rules.ttl);
      this.refuse(false, status === 304);
    } else if (Date.now() - this.#began >= LOAD_MS_MAX) {
      notes.recordUnstored(visit, false, false);
      this.abandon();
    } else if (status === 304) {
      if (this.#confirmAnonymous()) {
        notes.recordUnchanged(visit);
      }
      this.abandon();
    } else if (this.#load === undefined) {
      notes.recordStorable(visit);
    } else if (made?.status !== status || hasNonce(made, sent)) {
      this.refuse(true);
    } else {
      const vary = varyOf(made, sent);
      const variant = variantOf(vary, visit.headers);
      const fields = changesOf(made);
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

  /** Ends the load because its client has left. Requests that wait run their own handlers. */
  readonly disconnect = (): void => {
    this.#endLoad()?.fulfil(LEFT);
  };

  /** Ends the load with an error. Requests that wait get a stale page, or run their handlers. */
  fail(what: string): void {
    this.#endLoad()?.fail(new HandlerError(`the handler of a cached route ${what}`));
  }

  /** Ends the load because the response may not be stored, and removes the page that it renews. */
  refuse(isFirm: boolean, is304 = false): void {
    const { key, headers } = this.#visit;
    this.#isJudged = true;
    this.#entries.notes.recordUnstored(this.#visit, isFirm, is304);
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
    const { cache, report } = this.#entries;
    const entry = await cache.getEntry(this.#visit.key, { allowStale: true }).catch(report);
    const page = readPage(entry?.value);
    return page && isWithin(page, 'ifError') && fits(page, this.#visit) ? page : undefined;
  }

  /** Asks `isAnonymous` again, since authentication may have run after the cache. */
  #confirmAnonymous(): boolean {
    try {
      if (isStillAccepted(this.#visit)) {
        return true;
      }
      warnOnce(
        'isAnonymous of routeCache was true before a handler, and false after it. Run ' +
          'authentication before routeCache, or signed-in users get the anonymous responses',
      );
    } catch (error) {
      this.#entries.report(error);
    }
    return false;
  }

  #storeIfWhole(): void {
    const head = this.#head;
    const load = this.#load;
    if (head === undefined || load === undefined || !this.#isEnded) {
      return;
    }
    if (!this.#confirmAnonymous()) {
      this.abandon();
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
    this.#entries.notes.recordStorable(this.#visit);
    const tags = this.#lateTags.filter((tag) => !this.#visit.rules.tags.includes(tag));
    const bytes = writePage(
      { ...head, storedAt: Date.now(), hasLateTags: tags.length > 0 },
      chunks,
    );
    const windows = { staleWhileRevalidate: head.whileRevalidate, staleIfError: head.ifError };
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
    if (load !== undefined) {
      this.#onEnd?.();
    }
    return load;
  }
}

/** Whether one of the stale windows of a page has not ended yet. */
const isWithin = (page: Page, window: 'whileRevalidate' | 'ifError'): boolean =>
  Date.now() < page.storedAt + page.ttl + page[window];

function copyOf(chunk: ArrayBufferView): Uint8Array {
  return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength).slice();
}
