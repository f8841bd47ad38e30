/** The files that an application needs without a network, with their versions. */

import { describe, wrongType } from '../../base/errors.js';
import type { CacheState } from './cache-state.js';
import { readUrl } from '../storage/options.js';
import { copyPages, pruneCopies } from './page-copies.js';
import { keyOf, type StoredRecord } from '../storage/record.js';
import { PRECACHE } from '../storage/quota.js';
import { CacheFirst } from './strategies.js';
import type { HandlerContext, PrecacheEntry, PrecacheResult } from '../rules/types.js';

/** URL parameter with the version, in the key of a file. */
const REVISION = '__tidecache_revision';
/** URL parameters for tracking. They do not change the file. */
const TRACKING = /^(utm_|fbclid$|gclid$)/;
/** Most files that are fetched at the same time. */
const AT_ONCE = 6;

/** Answers a request with a strategy. */
type Answer = (
  request: Request,
  context: HandlerContext | undefined,
  strategy: CacheFirst,
) => Promise<Response>;

/** The listed files, with their versions by URL. */
export class Precache {
  readonly #engine: CacheState;
  readonly #answer: Answer;
  readonly #revisions = new Map<string, string>();
  /** The strategy that serves the files. */
  readonly strategy: CacheFirst;

  constructor(engine: CacheState, answer: Answer) {
    this.#engine = engine;
    this.#answer = answer;
    const cacheKeyWillBeUsed = ({ request }: { request: Request }): string =>
      this.#keyUrl(this.find(request.url) ?? request.url);
    this.strategy = new CacheFirst({
      cacheName: PRECACHE,
      fetchOptions: { cache: 'reload' },
      plugins: [{ cacheKeyWillBeUsed }],
    });
  }

  /**
   * Lists files and fetches those that are not stored.
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: not an array of `{ url, revision }`.
   */
  async add(entries: readonly PrecacheEntry[]): Promise<PrecacheResult> {
    const waiting = [...new Set(this.list(entries))];
    const bucket = await this.#engine.ready(PRECACHE);
    const [updated, kept] = [new Set<StoredRecord>(), new Set<StoredRecord>()];
    const work = async (): Promise<void> => {
      for (let url = waiting.shift(); url !== undefined; url = waiting.shift()) {
        const key = keyOf('', this.#keyUrl(url));
        const [held] = bucket.find(key);
        if (held !== undefined) {
          kept.add(held);
          continue;
        }
        const status = await this.#fetch(url);
        const [stored] = bucket.find(key);
        if (stored === undefined) {
          throw new Error(`precache: ${url} was not stored (status ${status})`);
        }
        updated.add(stored);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    await this.#engine.track(copyPages(this.#engine, bucket, [...updated, ...kept], updated));
    return { updated: updated.size, kept: kept.size };
  }

  /** Checks a list, adds it, and returns its URLs. */
  list(entries: readonly PrecacheEntry[]): string[] {
    if (!Array.isArray(entries)) {
      throw wrongType(`precache is given ${describe(entries)}; give an array of { url, revision }`);
    }
    return (entries as readonly PrecacheEntry[]).map((entry) => {
      const { url, revision } = Object(entry) as Partial<PrecacheEntry>;
      if (typeof url !== 'string' || (revision !== null && typeof revision !== 'string')) {
        throw wrongType(
          `precache has ${describe(entry)}; give { url, revision }, and null for the revision of ` +
            'a URL that changes with its file',
        );
      }
      const href = readUrl(url, "precache's url");
      this.#revisions.set(href, revision ?? '');
      return href;
    });
  }

  /** Returns the URL of the listed file for `url`, `undefined` if there is none. */
  find(url: string): string | undefined {
    if (this.#revisions.size === 0) {
      return undefined;
    }
    const wanted = new URL(url);
    wanted.hash = '';
    const names: string[] = [];
    wanted.searchParams.forEach((_, name) => names.push(name));
    for (const name of names.filter((name) => TRACKING.test(name))) {
      wanted.searchParams.delete(name);
    }
    const { href, pathname } = wanted;
    if (this.#revisions.has(href)) {
      return href;
    }
    wanted.pathname = `${pathname}index.html`;
    return pathname.endsWith('/') && this.#revisions.has(wanted.href) ? wanted.href : undefined;
  }

  /**
   * Returns the URL of the listed file that servers commonly give for a request. The path of a page
   * may lack `.html` or the name of the index page. The query is ignored, except for `fetch`.
   */
  findSimilar({ url, mode, destination, headers }: Request): string | undefined {
    const { origin, pathname, search } = new URL(url);
    const isPage = mode === 'navigate' || headers.get('accept')?.startsWith('text/html') === true;
    const pages = [`${pathname}.html`, `${pathname}/`, pathname.replace(/index\.html$/, '')];
    const query = isPage || destination ? '' : search;
    const paths = [pathname, ...(isPage ? pages : [])];
    return paths.map((path) => this.find(origin + path + query)).find(Boolean);
  }

  /** Resolves with a listed file; `undefined` if it is not listed, or neither stored nor online. */
  async match(url: string, context?: HandlerContext): Promise<Response | undefined> {
    const listed = this.find(url);
    // Without the preload, which is of another URL.
    const waitUntil = (work: Promise<unknown>): void => context?.waitUntil?.(work);
    return listed === undefined
      ? undefined
      : this.#answer(new Request(listed), { waitUntil }, this.strategy).catch(() => undefined);
  }

  /** Removes files and versions that are no longer listed. Resolves with their number. */
  async prune(): Promise<number> {
    const bucket = await this.#engine.ready(PRECACHE);
    const listed = new Set([...this.#revisions.keys()].map((url) => keyOf('', this.#keyUrl(url))));
    const count = await bucket.remove(bucket.records().filter(({ key }) => !listed.has(key)));
    await pruneCopies(this.#engine, bucket);
    return count;
  }

  #keyUrl(url: string): string {
    const revision = this.#revisions.get(url);
    if (revision === undefined || revision === '') {
      return url;
    }
    const keyed = new URL(url);
    keyed.searchParams.set(REVISION, revision);
    return keyed.href;
  }

  /** Fetches and stores a file. Resolves with its status. */
  async #fetch(url: string): Promise<number> {
    let work: Promise<unknown> = Promise.resolve();
    const waitUntil = (given: Promise<unknown>): void => {
      work = given;
    };
    const response = await this.#answer(new Request(url), { waitUntil }, this.strategy);
    await response.arrayBuffer();
    await work;
    return response.status;
  }
}
