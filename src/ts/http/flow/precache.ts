/**
 * The files that an application needs without a network. A service worker has them in a
 * {@link PrecacheStore}. Elsewhere they are responses like others, in a bucket without limits.
 */

import { describe, wrongType } from '../../base/errors.js';
import { warnOnce } from '../../base/warning.js';
import type { CacheState } from './cache-state.js';
import { isOwn, type Network } from './network.js';
import { responseOf } from './responses.js';
import { CacheFirst } from './strategies.js';
import { purgeFiles, readFile, WorkerFiles } from './worker-files.js';
import { fieldOf } from '../rules/head.js';
import { headPairs } from '../rules/rules.js';
import type { HandlerContext, PrecacheEntry, PrecacheResult } from '../rules/types.js';
import { readUrl } from '../storage/options.js';
import { copyPages, dropCopies } from '../storage/page-copies.js';
import { keyUrl, PrecacheList, type ListedFile } from '../storage/precache-list.js';
import { AT_ONCE, notStored } from '../storage/precache-store.js';
import { PRECACHE } from '../storage/quota.js';
import { keyOf, urlOf, type StoredRecord } from '../storage/record.js';
import type { Removed } from '../storage/removal.js';
import { cacheStorage } from '../storage/storage.js';

/** Answers a request with a strategy. */
type Answer = (
  request: Request,
  context: HandlerContext | undefined,
  strategy: CacheFirst,
) => Promise<Response>;

/** The listed files of one cache. */
export class Precache {
  readonly list = new PrecacheList();
  /** The strategy that serves the files of the bucket. */
  readonly strategy: CacheFirst;
  readonly #engine: CacheState;
  readonly #answer: Answer;
  /** The name of the cache in Cache Storage; `undefined` if it does not use that. */
  readonly #name: string | undefined;
  readonly #files: WorkerFiles | undefined;

  constructor(engine: CacheState, answer: Answer, network: Network) {
    this.#engine = engine;
    this.#answer = answer;
    const cacheKeyWillBeUsed = ({ request: { url } }: { request: Request }): string =>
      keyUrl(this.list.find(url) ?? { url });
    this.strategy = new CacheFirst({
      cacheName: PRECACHE,
      fetchOptions: { cache: 'reload' },
      plugins: [{ cacheKeyWillBeUsed }],
    });
    if (engine.config.storage === 'auto' && cacheStorage() !== undefined) {
      this.#name = engine.prefix.slice(0, -1);
      if ('ServiceWorkerGlobalScope' in globalThis && 'registration' in globalThis) {
        this.#files = new WorkerFiles(this.#name, this.list, engine, network);
      }
    }
  }

  /**
   * Lists files and fetches those that are not stored.
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: not an array of `{ url, revision }`.
   */
  add(entries: readonly unknown[]): Promise<PrecacheResult> {
    if (!Array.isArray(entries)) {
      throw wrongType(`precache is given ${describe(entries)}; give an array of { url, revision }`);
    }
    const files = [...new Map(entries.map(readEntry).map((file) => [file.url, file])).values()];
    for (const file of files) {
      this.list.add(file);
    }
    return this.#files?.add(files) ?? this.#addToBucket(files);
  }

  /** Answers a request for a listed file. */
  async serve(file: ListedFile, request: Request, context?: HandlerContext): Promise<Response> {
    if (this.#files) {
      return this.#files.serve(file, request, context);
    }
    return (await this.#ofWorker(file)) ?? this.#answer(request, context, this.strategy);
  }

  /** Resolves with a listed file; `undefined` if it is not listed, or neither stored nor online. */
  async match(url: string, context?: HandlerContext): Promise<Response | undefined> {
    const file = this.list.find(url);
    // Without the preload, which is of another URL.
    const waitUntil = (work: Promise<unknown>): void => context?.waitUntil?.(work);
    const found =
      file && (await this.serve(file, new Request(file.url), { waitUntil }).catch(() => undefined));
    if (found === undefined || found.url !== '') {
      return found;
    }
    const type = isOwn(url) ? 'basic' : 'cors';
    return responseOf(found.body, found, { url, redirected: false, type });
  }

  /** Removes files and versions that are no longer listed. Resolves with their number. */
  async prune(): Promise<number> {
    this.#engine.checkOpen();
    const keys = await (this.#files?.pruneOwn() ?? this.#pruneBucket());
    // Routes may have stored an old page under another address, such as `/?source=pwa`.
    const changed = new Set(keys.map((key) => this.list.find(key.split('?')[0]!)));
    const isOld = ({ url, headers }: StoredRecord): boolean =>
      /html/.test(fieldOf(headers, 'content-type') ?? '') &&
      changed.has(this.list.findSimilar(new Request(url, { headers: { accept: 'text/html' } })));
    changed.delete(undefined);
    const buckets = changed.size > 0 ? await this.#engine.all().catch(() => []) : [];
    for (const bucket of buckets.filter(({ name }) => name !== PRECACHE)) {
      await bucket.remove(bucket.records().filter(isOld));
    }
    return keys.length;
  }

  /** Removes responses from all buckets and precaches. Resolves with their number. */
  async purge(removed: Removed): Promise<number> {
    const bucket = (await this.#engine.all()).find(({ name }) => name === PRECACHE);
    const before = bucket?.records() ?? [];
    const count = await this.#engine.removeAll(removed);
    await this.#dropCopies(before, bucket?.records() ?? []);
    return count + (this.#name ? await purgeFiles(this.#name, removed, this.#files) : 0);
  }

  async #addToBucket(files: readonly ListedFile[]): Promise<PrecacheResult> {
    const bucket = await this.#engine.ready(PRECACHE);
    const recordOf = (file: ListedFile): StoredRecord | undefined =>
      bucket.find(keyOf('', keyUrl(file)))[0];
    const waiting = files.filter((file) => !recordOf(file));
    const updated: string[] = [];
    const work = async (): Promise<void> => {
      for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
        if (!(await this.#ofWorker(file))) {
          const status = await this.#fetch(file);
          if (!recordOf(file)) {
            throw notStored(file, `status ${status}`);
          }
          updated.push(file.url);
        }
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    const pages = files.filter((file) =>
      /^content-type:.*html/m.test(recordOf(file)?.headers ?? ''),
    );
    const read = async (file: ListedFile): Promise<Response | undefined> => {
      const record = recordOf(file);
      const body = record && (await bucket.read(record));
      const isThere = body instanceof Response;
      return isThere ? new Response(body.body, { headers: headPairs(record!.headers) }) : undefined;
    };
    const isChanged = (url: string): boolean => updated.includes(url);
    await (this.#name && this.#engine.track(copyPages(this.#name, pages, isChanged, read)));
    return { updated: updated.length, kept: files.length - updated.length };
  }

  async #pruneBucket(): Promise<string[]> {
    const bucket = await this.#engine.ready(PRECACHE);
    const listed = new Set(this.list.all().map((file) => keyOf('', keyUrl(file))));
    const old = bucket.records().filter(({ key }) => !listed.has(key));
    await bucket.remove(old);
    await this.#dropCopies(old, bucket.records());
    return old.map(({ key }) => urlOf(key));
  }

  /** Removes the copies of the pages that were in the bucket and are no longer. */
  async #dropCopies(before: readonly StoredRecord[], now: readonly StoredRecord[]): Promise<void> {
    const isGone = (url: string): boolean =>
      before.some((one) => one.url === url) && !now.some((one) => one.url === url);
    await (this.#name && dropCopies(this.#name, isGone));
  }

  /** Resolves in a page with a file that a service worker has stored. */
  async #ofWorker(file: ListedFile): Promise<Response | undefined> {
    return this.#name ? readFile(this.#name, keyUrl(file)) : undefined;
  }

  /** Fetches a file and stores it in the bucket. Resolves with its status. */
  async #fetch({ url, integrity }: ListedFile): Promise<number> {
    let work: Promise<unknown> = Promise.resolve();
    const waitUntil = (given: Promise<unknown>): void => {
      work = given;
    };
    const request = new Request(url, integrity ? { integrity } : {});
    const response = await this.#answer(request, { waitUntil }, this.strategy);
    await response.arrayBuffer();
    await work;
    return response.status;
  }
}

/** Checks an entry of a list. As in Workbox, it may be a URL alone. */
function readEntry(entry: unknown): ListedFile {
  const given = typeof entry === 'string' ? { url: entry } : (Object(entry) as PrecacheEntry);
  const { url, revision, integrity, digest } = given as Partial<PrecacheEntry>;
  const texts = [url, revision ?? '', integrity ?? '', digest ?? ''];
  if (texts.some((text) => typeof text !== 'string')) {
    throw wrongType(
      `precache has ${describe(entry)}; give { url, revision }, and null for the revision of ` +
        'a URL that changes with its file',
    );
  }
  if (revision === undefined) {
    warnOnce('a precached file without a revision is never updated; give one, or null for a hash');
  }
  return { url: readUrl(url!, "precache's url"), revision, integrity: integrity ?? '', digest };
}
