/**
 * The files that an application needs without a network. A service worker has them in a
 * {@link PrecacheStore}. Elsewhere they are responses like others, in a bucket without limits.
 */

import { GUEST } from '../../base/browser-user.js';
import { describe, wrongType } from '../../base/errors.js';
import { warnOnce } from '../../base/warning.js';
import { hasIntegrity } from '../rules/integrity.js';
import { cacheStatus, fieldOf, headPairs, type CacheStatusParts } from '../rules/fields.js';
import { copyResponse, retain } from '../rules/retain.js';
import type { HandlerContext, PrecacheEntry, PrecacheResult } from '../rules/types.js';
import { storageUrl } from '../storage/browser-store.js';
import { readUrl } from '../storage/options.js';
import {
  extensionOf,
  isPage,
  keyUrl,
  PrecacheList,
  textOf,
  type ListedFile,
} from '../storage/precache-list.js';
import {
  AT_ONCE,
  BUILT,
  copyPages,
  dropCopies,
  HIT,
  nameIn,
  notStored,
  PRECACHES,
  PrecacheStore,
  type Candidate,
} from '../storage/precache-store.js';
import { keyOf, urlOf, type StoredRecord } from '../storage/record.js';
import {
  matchesRemoval,
  removalOf,
  withRemoval,
  type Removal,
  type RemovalFilter,
} from '../storage/removal.js';
import { isQuota } from '../storage/response-store.js';
import { cacheStorage } from '../storage/storage.js';
import { cacheNames, inTime, storedOr, timed } from '../storage/timeouts.js';
import { evictable, PRECACHE, type CacheState } from '../flow/cache-state.js';
import type { Incoming } from '../flow/exchange.js';
import { send, usualType, type Network } from '../flow/network.js';
import { isUnwantedRedirect, mustNotCopy, responseOf, reusable } from '../flow/responses.js';
import { CacheFirst } from '../flow/strategies.js';
import { choosePage, kindOf, mayBeSignIn } from './listed-pages.js';
import { isInstalling } from './worker-scope.js';

/** Answers a request with a strategy. */
type Respond = (incoming: Incoming, strategy: CacheFirst) => Promise<Response>;

/** The listed files of one cache. */
export class Precache {
  readonly list = new PrecacheList();
  /** The strategy that serves the files of the bucket. */
  readonly strategy: CacheFirst;
  readonly #state: CacheState;
  readonly #answer: (request: Request, context?: HandlerContext) => Promise<Response>;
  /** The name of the cache in Cache Storage; `undefined` if it does not use that. */
  readonly #name: string | undefined;
  readonly #files: WorkerFiles | undefined;

  constructor(state: CacheState, respond: Respond, network: Network) {
    this.#state = state;
    this.#answer = (request, context) =>
      respond({ request, context, network, isListed: true }, this.strategy);
    const cacheKeyWillBeUsed = ({ request: { url } }: { request: Request }): string =>
      keyUrl(this.list.find(url) ?? { url });
    this.strategy = new CacheFirst({
      cacheName: PRECACHE,
      fetchOptions: { cache: 'reload' },
      plugins: [{ cacheKeyWillBeUsed }],
    });
    if (cacheStorage(state.config.storage) !== undefined) {
      this.#name = state.prefix.slice(0, -1);
      if ('ServiceWorkerGlobalScope' in globalThis && 'registration' in globalThis) {
        this.#files = new WorkerFiles(this.#name, this.list, state, network);
      }
    }
  }

  /**
   * Lists files and fetches those that are not stored.
   * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: not an array of `{ url, revision }`.
   */
  add(entries: readonly unknown[]): Promise<PrecacheResult> {
    if (!Array.isArray(entries)) {
      throw wrongType(`precache got ${describe(entries)}; pass an array of { url, revision }`);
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
    const stored = this.#readOfWorker(file).then((found) =>
      found && isUnwantedRedirect(request, found) ? undefined : found,
    );
    return storedOr(stored, () => this.#answer(request, context));
  }

  /** Resolves with a listed file; `undefined` if it is not listed, or neither stored nor online. */
  async match(url: string, context?: HandlerContext): Promise<Response | undefined> {
    const file = this.list.find(url);
    // Omits the preloaded response, which belongs to another URL.
    const waitUntil = (work: Promise<unknown>): void => context?.waitUntil?.(work);
    const found =
      file && (await this.serve(file, new Request(file.url), { waitUntil }).catch(() => undefined));
    if (found === undefined || found.url !== '') {
      return found;
    }
    const origin = { url, redirected: false, type: usualType(url) };
    return retain(responseOf(found.body, found, origin), found);
  }

  /** Removes files and versions that are no longer listed. Resolves with their number. */
  async prune(): Promise<number> {
    this.#state.checkOpen();
    const keys = await (this.#files?.pruneOwn() ?? this.#pruneBucket());
    // Routes may have stored an old page under another address, such as `/?source=pwa`.
    const changed = new Set(keys.map((key) => this.list.find(key.split('?')[0]!)));
    const isOld = ({ url, headers }: StoredRecord): boolean =>
      /html/.test(fieldOf(headers, 'content-type') ?? '') &&
      changed.has(this.list.findSimilar(new Request(url, { headers: { accept: 'text/html' } })));
    changed.delete(undefined);
    const buckets = changed.size > 0 ? await this.#state.all().catch(() => []) : [];
    for (const bucket of evictable(buckets)) {
      await bucket.remove(bucket.records.all().filter(isOld));
    }
    return keys.length;
  }

  /** Notes that a user's session ends. Its cookies may still be sent for a moment. */
  noteSignOut(): void {
    if (this.#files) {
      this.#files.hasUserLeft = true;
    }
  }

  /** Fetches the pages that a change of user has removed. Never rejects. */
  async refill(): Promise<void> {
    await this.#files?.refill();
  }

  /** Removes responses from all buckets and precaches. Resolves with their number. */
  async purge(removed: RemovalFilter): Promise<number> {
    const [bucket] = await this.#state.all((name) => name === PRECACHE);
    const before = bucket?.records.all() ?? [];
    const removing = this.#state.removeAll(removed);
    // If a bucket fails, the files are still removed.
    await Promise.allSettled([removing]);
    await this.#dropCopies(before, bucket?.records.all() ?? []);
    return (this.#name ? await purgeFiles(this.#name, removed, this.#files) : 0) + (await removing);
  }

  async #addToBucket(files: readonly ListedFile[]): Promise<PrecacheResult> {
    const bucket = await this.#state.ready(PRECACHE);
    const recordOf = (file: ListedFile): StoredRecord | undefined =>
      bucket.find(keyOf('', keyUrl(file)))[0];
    const waiting = files.filter((file) => !recordOf(file));
    const updated: string[] = [];
    const work = async (): Promise<void> => {
      for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
        if (!(await this.#readOfWorker(file))) {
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
    if (this.#name) {
      await this.#state.track(copyPages(this.#name, pages, isChanged, read));
    }
    return { updated: updated.length, kept: files.length - updated.length };
  }

  async #pruneBucket(): Promise<string[]> {
    const bucket = await this.#state.ready(PRECACHE);
    const listed = new Set(this.list.all().map((file) => keyOf('', keyUrl(file))));
    const old = bucket.records.all().filter(({ key }) => !listed.has(key));
    await bucket.remove(old);
    await this.#dropCopies(old, bucket.records.all());
    return old.map(({ key }) => urlOf(key));
  }

  /** Removes the copies of the pages that were in the bucket and are no longer. */
  async #dropCopies(before: readonly StoredRecord[], now: readonly StoredRecord[]): Promise<void> {
    const isGone = (url: string): boolean =>
      before.some((one) => one.url === url) && !now.some((one) => one.url === url);
    if (this.#name) {
      await dropCopies(this.#name, isGone);
    }
  }

  /** In a page, resolves with a file that a service worker has stored. */
  async #readOfWorker(file: ListedFile): Promise<Response | undefined> {
    return this.#name ? readFile(this.#name, keyUrl(file)) : undefined;
  }

  /** Fetches a file and stores it in the bucket. Resolves with its status. */
  async #fetch({ url, integrity }: ListedFile): Promise<number> {
    const tasks: Promise<unknown>[] = [];
    const request = new Request(url, integrity ? { integrity } : {});
    const response = await this.#answer(request, { waitUntil: (work) => tasks.push(work) });
    await response.arrayBuffer();
    await Promise.all(tasks);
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
      `precache has ${describe(entry)}; pass { url, revision }, and null for the revision of ` +
        'a URL that changes with its file',
    );
  }
  if (revision === undefined) {
    warnOnce('a precached file without a revision is never updated; pass one, or null if hashed');
  }
  return { url: readUrl(url!, "precache's url"), revision, integrity: integrity ?? '', digest };
}

/** The name of the recent removals in a precache. They apply to files that are being fetched. */
const REMOVALS = 'removals';
/** The header field of a cache key that holds its {@link FileNote}. */
const NOTE = 'tidecache-file';
/** How long the search for missing files is deferred. */
const DEFER_MS = 100;
/** How often the search for missing files is deferred while there are hits. */
const PAUSES_MAX = 20;
/** Extensions of files that are never HTML. */
const ASSET =
  /^([cm]?js|css|json|webm.*|wasm|png|jpe?g|gif|webp|avif|svg|ico|woff2?|[to]tf|mp[34]|pdf|txt)$/;

/** The metadata of a stored file, which its key carries. */
interface FileNote {
  readonly key: string;
  readonly url: string;
  readonly bytes: number;
  readonly tags: readonly string[];
  /** Set by releases that store no user's page under a key for everybody. */
  readonly knowsUsers?: true;
}

/** Joins the precache of a service worker to a cache: its events, counters, quota and purges. */
class WorkerFiles extends PrecacheStore {
  /** The stored files by their keys, as they were seen last. */
  held = new Map<string, FileNote>();
  /** Whether a user has been replaced since the worker has started. */
  hasUserLeft = false;
  readonly #state: CacheState;
  readonly #network: Network;
  #adding: Promise<unknown> | undefined;

  constructor(name: string, list: PrecacheList, state: CacheState, network: Network) {
    super(name, list);
    this.#state = state;
    this.#network = network;
    state.precached = () => Array.from(this.held.values(), ({ bytes }) => bytes);
  }

  /** Stores the files that are missing. */
  async add(files: ListedFile[]): Promise<PrecacheResult> {
    this.#state.checkOpen();
    const added = this.#pause().then(async () => {
      const result = await this.fill(files, { isInstalling: isInstalling() });
      await this.#replaceOldPages(files);
      return result;
    });
    this.#adding = Promise.allSettled([this.#adding, added]);
    return added;
  }

  override async refill(): Promise<void> {
    await this.#adding;
    if (this.#adding !== undefined && !this.#state.isClosing) {
      await this.#state.track(super.refill());
    }
  }

  /** Answers a request for a listed file. */
  async serve(file: ListedFile, request: Request, context?: HandlerContext): Promise<Response> {
    const state = this.#state;
    if (request.mode === 'navigate') {
      // Browsers warn of a preload that is not used.
      context?.waitUntil?.(Promise.allSettled([context.preloadResponse]));
    }
    const stored = this.#stored(file, request, context);
    stored.catch((error: unknown) => {
      state.reportError(error, request.url, PRECACHE);
    });
    return storedOr(stored, async () => {
      state.emit('miss', request.url, PRECACHE, 'asked the network');
      const response = await send(request, this.#network, { cache: 'reload' });
      return this.#withStatus(request, response, { fwd: 'uri-miss', fwdStatus: response.status });
    });
  }

  /** Resolves with a listed file, if it is stored or can be stored now. */
  async #stored(
    file: ListedFile,
    request: Request,
    context?: HandlerContext,
  ): Promise<Response | undefined> {
    const state = this.#state;
    const stored = await this.match(file, request);
    if (!stored) {
      return this.#recover(file, request, context);
    }
    if (isUnwantedRedirect(request, stored)) {
      return undefined;
    }
    state.emit('hit', request.url, PRECACHE, 'fresh');
    const bytes = stored.status === 200 && this.held.get(keyUrl(file))?.bytes;
    state.counts.bytesServed += bytes || Number(stored.headers.get('content-length'));
    return this.#withStatus(request, stored, { hit: true });
  }

  /** Removes the files that are not listed, and resolves with their keys. */
  async pruneOwn(): Promise<string[]> {
    const { buckets, prefix } = this.#state;
    // Waits until `add` has migrated the files of the old bucket.
    await this.#adding;
    const keys = await this.prune((name) => name === BUILT || `${name}/` === prefix);
    buckets.delete(PRECACHE);
    await this.keys();
    await this.#replaceOldPages(this.list.all());
    return keys;
  }

  protected override mayGreet(file: ListedFile): boolean {
    const isOfServer = isPage(file.url) || /^(\w?html?|php|aspx?|jsp)$/.test(extensionOf(file.url));
    return file.digest ? super.mayGreet(file) : isOfServer;
  }

  protected override async fetchPage(file: ListedFile): Promise<Candidate> {
    const guests = await this.fetchAsGuest(file);
    if (guests && (file.digest || !mayBeSignIn(guests))) {
      return guests;
    }
    const users = await this.fetchAsUser(file);
    const found = guests
      ? await choosePage(file, guests, users, await timed(caches).open(this.cacheName))
      : users;
    // An app may report a sign-out before it ends the session.
    if (this.hasUserLeft && found.user === GUEST) {
      throw notStored(file, 'the host wants a sign-in');
    }
    return found;
  }

  protected override async keys(): Promise<string[]> {
    const notes = await notesOf(await timed(caches).open(this.cacheName));
    this.held = new Map(notes.map((note) => [note.key, note]));
    return [...this.held.keys()];
  }

  protected override ask(request: Request): Promise<Response> {
    this.#state.emit('miss', request.url, PRECACHE, 'asked the network');
    return this.#network(request);
  }

  protected override async save(file: ListedFile, found: Candidate): Promise<void> {
    const { response, bytes, askedAt } = found;
    const state = this.#state;
    const key = keyUrl(file);
    const { url } = file;
    const tags = response.headers.get('cache-tag')?.split(/\s*,\s*/) ?? [];
    const note = { key, url, bytes: bytes.byteLength, tags, knowsUsers: true as const };
    const request = new Request(key, { headers: { [NOTE]: JSON.stringify(note) } });
    const cache = await inTime(caches.open(this.cacheName));
    await cache.put(request, response.clone()).catch(async (error: unknown) => {
      if (!isQuota(error)) {
        throw error;
      }
      state.emit('quota', url, PRECACHE, 'there is no space left', error);
      await state.makeRoom(note.bytes);
      await cache.put(request, response);
    });
    // A purge records its removal before it lists files, so it or this check removes the file.
    if (
      (await inTime(removalsOf(cache))).some((one) => askedAt < one.at && isSelected(one, note))
    ) {
      await cache.delete(key, { ignoreVary: true });
    } else {
      this.held.set(key, note);
      state.emit('stored', url, PRECACHE, '');
    }
  }

  /** Also checks the files of lists that other tools have made, which have no `digest`. */
  protected override async check(
    file: ListedFile,
    type: string,
    bytes: ArrayBuffer,
  ): Promise<boolean | undefined> {
    const { url, integrity = '' } = file;
    const isIntact = await hasIntegrity(integrity, bytes);
    if (isIntact !== undefined || file.digest) {
      return isIntact ?? super.check(file, type, bytes);
    }
    if (isPage(url)) {
      // A page is outdated if it equals an old revision and refers to an unlisted script or style.
      const text = textOf(bytes);
      const isNamed = ({ url: other }: FileNote): boolean =>
        /js$|css$/.test(other) && !this.list.find(other) && text.includes(other.split('/').pop()!);
      return !([...this.held.values()].some(isNamed) && (await this.isOld(url, bytes)));
    }
    const extension = extensionOf(url);
    const isHtml = /html/.test(type) && /^\s*<(?!svg|\?xml)/.test(textOf(bytes.slice(0, 999)));
    return !(
      (isHtml && ASSET.test(extension)) ||
      (/js$|css/.test(extension) && /json|xml/.test(type))
    );
  }

  /**
   * Fetches the pages again that an earlier release has requested with cookies and stored for
   * everybody. A page stays until that has succeeded.
   */
  async #replaceOldPages(files: ListedFile[]): Promise<void> {
    const isOld = (file: ListedFile): boolean => {
      const note = this.held.get(keyUrl(file));
      return note !== undefined && !note.knowsUsers;
    };
    const replace = async (file: ListedFile): Promise<void> => {
      const found = await this.fetchPage(file);
      if (mayBeSignIn(found) && found.user === undefined) {
        // The visitor may have signed out, and a sign-in form must not replace the app.
        const response = (await this.match(file))!;
        if (kindOf({ response, bytes: await response.arrayBuffer() }) !== kindOf(found)) {
          return;
        }
      }
      await this.put(file, found);
      if (found.user !== undefined) {
        await (await timed(caches).open(this.cacheName)).delete(keyUrl(file), { ignoreVary: true });
      }
      await dropCopies(nameIn(this.cacheName), (url) => url === file.url);
    };
    const pages = files.filter((file) => !file.digest && this.mayGreet(file) && isOld(file));
    if (pages.length > 0) {
      await Promise.allSettled(pages.map(replace));
      // This copies the new pages.
      await this.repair();
    }
  }

  /** Resolves at a pause between hits: a worker that has just started has a page to serve. */
  async #pause(): Promise<void> {
    const { counts } = this.#state;
    for (let round = 0, hits = -1; round < PAUSES_MAX && hits !== counts.hits; round++) {
      hits = counts.hits;
      await new Promise((resolve) => setTimeout(resolve, DEFER_MS));
    }
  }

  /** Stores and serves a missing file. Resolves with `undefined` if it cannot be stored. */
  async #recover(
    file: ListedFile,
    request: Request,
    context?: HandlerContext,
  ): Promise<Response | undefined> {
    const parts = { fwd: 'uri-miss', fwdStatus: 200, stored: true } as const;
    const missing = isPage(file.url) ? await this.missing(this.list.all()).catch(() => []) : [];
    if (missing.some(({ url }) => !isPage(url))) {
      const work = this.#state.track(this.repair());
      context?.waitUntil?.(work);
    } else if (await this.fill([file]).catch(() => false)) {
      const stored = await this.match(file, request);
      if (stored && !isUnwantedRedirect(request, stored)) {
        return this.#withStatus(request, stored, parts);
      }
    }
    return undefined;
  }

  /** Returns a response with this cache's `Cache-Status` in place of the stored one. */
  #withStatus(request: Request, response: Response, parts: CacheStatusParts): Response {
    const cache = this.#state.config.cacheStatus;
    if (mustNotCopy(response)) {
      return reusable(request, response);
    }
    if (parts.hit && cache === 'tidecache') {
      return response;
    }
    const copy = copyResponse(response);
    const others = copy.headers.get('cache-status')?.split(', ') ?? [];
    const own = cache ? [cacheStatus(cache, { ...parts, detail: 'CacheFirst' })] : [];
    copy.headers.delete('cache-status');
    for (const member of [...others.filter((one) => one !== HIT), ...own]) {
      copy.headers.append('cache-status', member);
    }
    return copy;
  }
}

/** Removes files from the precaches of a name, in all scopes. Resolves with their number. */
async function purgeFiles(
  name: string,
  removed: RemovalFilter,
  own?: WorkerFiles,
): Promise<number> {
  const removal = removalOf(removed);
  let count = 0;
  for (const cacheName of await precachesOf(name)) {
    const cache = await timed(caches).open(cacheName);
    const removals = withRemoval(await removalsOf(cache), removal);
    // A purge has to work when there is no space left.
    const put = cache.put(storageUrl(REMOVALS), new Response(JSON.stringify(removals)));
    await put.catch((error: unknown) => (isQuota(error) ? undefined : put));
    const notes = (await notesOf(cache)).filter((note) => isSelected(removal, note));
    // The copies go first: after a failure, only the files would tell a second purge of them.
    await dropCopies(name, (url) => notes.some((note) => note.url === url));
    for (const { key } of notes) {
      await cache.delete(key, { ignoreVary: true });
      own?.held.delete(key);
    }
    count += notes.length;
  }
  return count;
}

/** Resolves with the file of a key from any precache of a name. */
async function readFile(name: string, key: string): Promise<Response | undefined> {
  const read = (cacheName: string) => timed(caches).match(key, { cacheName, ignoreVary: true });
  return (await Promise.all((await precachesOf(name)).map(read))).find(Boolean);
}

async function precachesOf(name: string): Promise<string[]> {
  return (await cacheNames()).filter((one) => one.startsWith(`${PRECACHES}${name}/`));
}

async function notesOf(cache: Cache): Promise<FileNote[]> {
  const keys = await cache.keys();
  return keys.flatMap(({ headers }) => JSON.parse(headers.get(NOTE) ?? '[]') as FileNote);
}

const removalsOf = async (cache: Cache): Promise<readonly Removal[]> =>
  ((await (await cache.match(storageUrl(REMOVALS)))?.json()) ?? []) as Removal[];

const isSelected = (removal: Removal, note: FileNote): boolean =>
  matchesRemoval(removal, { ...note, key: `\n${note.key}` });
