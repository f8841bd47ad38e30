/**
 * Stores responses in browsers: bodies in Cache Storage, records in IndexedDB.
 *
 * Bodies have synthetic URLs, so that the browser's rules for `Vary` and queries do not apply. Each
 * body also has its record in a header field, from which the records are restored if IndexedDB is
 * missing or was lost. Responses that are stored as the browser made them have no such field.
 */

import { Database, resultOf } from '../../base/database.js';
import { checkFormat } from '../../base/format.js';
import type { BufferedBody } from './buffered-body.js';
import { META, metaOf, requestTimeOf, STORAGE_PREFIX, type StoredRecord } from './record.js';
import { isRemoved, joinedBefore, withRemoval, type Removal } from './removal.js';
import {
  deleteAll,
  entriesFor,
  inBatches,
  isForbidden,
  replay,
  type BodyPart,
  type JournalEntry,
  type OnError,
  type ResponseStore,
  type Undeleted,
} from './response-store.js';
import { inTime, timed } from './timeouts.js';

/** Bodies without a record may still be in use by another tab until they are this old. */
const ORPHAN_AGE_MS = 60_000;

/** Uses one cache of Cache Storage and one database. */
export class BrowserStore implements ResponseStore {
  hints = '';
  readonly #caches: CacheStorage;
  readonly #name: string;
  readonly #failed: OnError;
  /** `undefined` before `open`, and if the browser has no IndexedDB for this origin. */
  #journal: Journal | undefined;
  /** Kept between the attempts of `open`, so that they share a connection. */
  #unopened: Journal | undefined;
  /** Bodies without a record are deleted if they were requested before; 0 once that is done. */
  #sweepBefore = Date.now() - ORPHAN_AGE_MS;

  constructor(caches: CacheStorage, name: string, failed: OnError) {
    this.#caches = caches;
    this.#name = STORAGE_PREFIX + name;
    this.#failed = failed;
  }

  async open(): Promise<readonly StoredRecord[]> {
    this.#unopened ??= new Journal(this.#name);
    const journal = this.#unopened;
    const loading = journal.load().catch((error: unknown) => {
      if (hasDatabase() && !isForbidden(error)) {
        throw error;
      }
      this.#failed(error);
      return undefined;
    });
    const [loaded] = await Promise.all([loading, this.#cache()]);
    this.#journal = loaded && journal;
    this.hints = loaded?.hints ?? '';
    return loaded?.records[0] ? loaded.records : this.#rebuild();
  }

  /** Skips the bodies of `known`. With `isRebuild`, deletes those that carry no record. */
  async scan(known: readonly StoredRecord[] = [], isRebuild = false): Promise<StoredRecord[]> {
    const found: StoredRecord[] = [];
    await this.#forOthers(known, async (cache, request) => {
      const body = await cache.match(request);
      const record = body && metaOf(body);
      checkFormat(record?.version);
      if (record !== undefined) {
        found.push({ ...record, bytes: record.bytes || (await inTime(body!.blob())).size });
      } else if (isRebuild) {
        await cache.delete(request);
      }
    });
    return found;
  }

  async list(): Promise<readonly StoredRecord[]> {
    const recorded = (await this.#journal?.records()) ?? [];
    return [...recorded, ...(await this.scan(recorded))];
  }

  async maintain(records: readonly StoredRecord[], hints: string | undefined): Promise<void> {
    const before = this.#sweepBefore;
    // These steps would create again what a program has deleted.
    if ((hints !== undefined || before > 0) && !(await this.isDeleted())) {
      this.#sweepBefore = 0;
      if (hints !== undefined) {
        await this.#journal?.writeHints(hints);
      }
      // An id without a time is foreign and deleted.
      const sweep = (cache: Cache, request: Request) =>
        requestTimeOf({ id: idOf(request) }) > before || cache.delete(request);
      if (before > 0) {
        await this.#forOthers(records, sweep);
      }
      // The next start reads a record of the snapshot several times faster than an entry.
      await this.#journal?.compactBeyond(Math.max(IDLE_JOURNAL_MAX, records.length / 8));
    }
  }

  async refresh(): Promise<readonly JournalEntry[]> {
    if (this.#journal !== undefined) {
      return this.#journal.readNew();
    }
    return entriesFor(await this.#rebuild());
  }

  async writeRemoval(removal: Removal): Promise<readonly JournalEntry[]> {
    // Without a journal, other tabs learn of the removal only through the `BroadcastChannel`.
    return (await this.#journal?.readNew(removal)) ?? [];
  }

  async writeBody(record: StoredRecord, body: BufferedBody | Response): Promise<number> {
    // A body that is still arriving takes as long as the network does.
    const cache = await inTime(this.#caches.open(this.#name));
    if (body instanceof Response) {
      await cache.put(storageUrl(record.id), body);
      return 0;
    }
    const known = body.isWhole ? { ...record, bytes: body.bytes } : record;
    const put = cache.put(
      storageUrl(record.id),
      body.original?.clone() ?? wrapped(body.body(), known),
    );
    // A write that streams has no time limit, so `settled` and `close` may wait for it.
    await (body.isWhole ? inTime(put) : put);
    return body.bytes;
  }

  async writeRecords(
    records: readonly StoredRecord[],
    isNew: boolean,
  ): Promise<readonly StoredRecord[]> {
    if (this.#journal !== undefined) {
      return this.#journal.put(records, isNew);
    }
    for (const record of records) {
      const url = storageUrl(record.id);
      const held = await this.#find(url);
      if (held && !record.isOpaque && metaOf(held)?.receivedAt !== record.receivedAt) {
        await (await this.#cache()).put(url, wrapped(await inTime(held.blob()), record));
      }
    }
    return records;
  }

  async read(record: StoredRecord, part?: BodyPart): Promise<Response | Blob | undefined> {
    const held = await this.#find(storageUrl(record.id));
    return part === undefined ? held : (await held?.blob())?.slice(part.start, part.end);
  }

  async isDeleted(): Promise<boolean> {
    return !(await inTime(this.#caches.has(this.#name)));
  }

  async remove(ids: readonly string[]): Promise<Undeleted> {
    const cache = await this.#cache();
    const left = await deleteAll(ids, (id) => cache.delete(storageUrl(id)));
    await this.#journal?.append(ids.map((id) => ({ remove: id })));
    return left;
  }

  async compact(before?: number): Promise<void> {
    await this.#journal?.compact(before);
  }

  /** Restores the records from the bodies, except for those that were purged. */
  async #rebuild(): Promise<readonly StoredRecord[]> {
    const found = await this.scan([], true);
    return (found[0] && this.#journal?.put(found, true)) ?? found;
  }

  /** Calls `work` for each body that belongs to none of `known`. */
  async #forOthers(
    known: readonly StoredRecord[],
    work: (cache: Cache, request: Request) => unknown,
  ): Promise<void> {
    const ids = new Set(known.map(({ id }) => id));
    const cache = await this.#cache();
    await inBatches(
      await cache.keys(),
      (request) => ids.has(idOf(request)) || work(cache, request),
    );
  }

  /**
   * Opens the cache on every use. A program may delete all caches when a user signs out, and a
   * retained handle would still return the deleted responses.
   */
  #cache(): Promise<Cache> {
    return timed(this.#caches).open(this.#name);
  }

  #find(url: string): Promise<Response | undefined> {
    return inTime(this.#caches.match(url, { cacheName: this.#name }));
  }
}

/** Returns a key for Cache Storage, which accepts only HTTP URLs. Nothing is fetched from it. */
export function storageUrl(name: string): string {
  const path = `/.tidecache/${name}`;
  // The global `origin` may be a variable of the page. An `about:` frame has its parent's base URL.
  const base = location.protocol === 'about:' ? document.baseURI : location.origin;
  if (!base.startsWith('http')) {
    // A browser extension has its own scheme.
    return `https://tidecache.invalid${path}`;
  }
  // A worker that was started from a Blob cannot resolve a relative URL.
  return location.protocol === 'blob:' ? location.origin + path : path;
}

const idOf = ({ url }: Request): string => url.slice(url.lastIndexOf('/') + 1);

function hasDatabase(): boolean {
  try {
    return Boolean(indexedDB);
  } catch {
    return false;
  }
}

/** Returns the response that is stored: the body with its record, without the origin's fields. */
function wrapped(body: BodyInit, record: StoredRecord): Response {
  const headers = { [META]: encodeURIComponent(JSON.stringify(record)) };
  return new Response(body, { headers });
}

/** A snapshot is made when the journal has more entries: at once, or in a pause. */
const JOURNAL_MAX = 256;
const IDLE_JOURNAL_MAX = 32;

interface Snapshot {
  /** Number of the last journal entry in the snapshot. */
  readonly through: number;
  readonly records: readonly StoredRecord[];
}

/** Metadata that is stored separately, so that it can be read without loading the snapshot. */
interface JournalMeta {
  /** A copy of the snapshot's `through`; `undefined` until a compaction writes it. */
  readonly through?: number;
  /** Recent removals. */
  readonly removals: readonly Removal[];
}

/** Keys of the snapshot, the metadata and the hints in their object store. */
const SNAPSHOT = 0;
const JOURNAL_META = 1;
const HINTS = 2;

/**
 * The records of one cache name in IndexedDB.
 *
 * Each commit is one transaction. When the journal is long, a transaction joins it with the
 * snapshot. It reads both from the database, because other tabs and workers write at the same time.
 *
 * The database also has recent removals. Writing a record checks them, and adding a removal reads
 * all earlier records, each in one transaction. So a purge in one context always applies to a
 * response that another context is storing.
 */
class Journal {
  readonly #database: Database;
  #seen = 0;
  #length = 0;

  constructor(name: string) {
    this.#database = new Database(name, ['journal', 'snapshot'], (made) => {
      made.createObjectStore('journal', { autoIncrement: true });
      made.createObjectStore('snapshot');
      // The numbers of entries in a new database start at 1.
      this.#seen = 0;
      this.#length = 0;
    });
  }

  /**
   * Resolves with all records and the hints.
   * @throws {CacheError} `ERR_CACHE_FORMAT`: they have a newer version.
   */
  async load(): Promise<{ records: StoredRecord[]; hints: string }> {
    const [[snapshot, entries, last], hints = ''] = await this.#transact(
      'readonly',
      (transaction) => Promise.all([readAll(transaction), readValue<unknown>(transaction, HINTS)]),
    );
    this.#seen = last;
    this.#length = entries.length;
    return { records: merged(snapshot, entries), hints: String(hints) };
  }

  /** Resolves with all records. It has no effect on `readNew`. */
  async records(): Promise<StoredRecord[]> {
    const [snapshot, entries] = await this.#transact('readonly', readAll);
    return merged(snapshot, entries);
  }

  /** Replaces the hints. */
  writeHints(hints: string): Promise<void> {
    return this.#transact('readwrite', (transaction) => {
      transaction.objectStore('snapshot').put(hints, HINTS);
    });
  }

  /** Resolves with the entries that were written since the last call. Writes `removal` too. */
  async readNew(removal?: Removal): Promise<readonly JournalEntry[]> {
    const mode = removal ? 'readwrite' : 'readonly';
    const [snapshot, entries, last] = await this.#transact(mode, async (transaction) => {
      const meta = await readMeta(transaction);
      if (removal) {
        writeMeta(transaction, { ...meta, removals: withRemoval(meta.removals, removal) });
      }
      return readAll(transaction, this.#seen, (meta.through ?? Infinity) > this.#seen);
    });
    this.#seen = Math.max(this.#seen, last);
    return [...entriesFor(snapshot?.records ?? []), ...entries];
  }

  /** Writes the records to which no removal applies. Resolves with them. */
  async put(records: readonly StoredRecord[], isNew: boolean): Promise<readonly StoredRecord[]> {
    const written = await this.#transact('readwrite', async (transaction) => {
      const { removals } = await readMeta(transaction);
      const kept = records.filter((record) => !isRemoved(removals, record, isNew));
      addAll(transaction, entriesFor(kept));
      return kept;
    });
    this.#length += written.length;
    await this.compactBeyond(JOURNAL_MAX);
    return written;
  }

  /** Appends entries in one transaction. */
  async append(entries: readonly JournalEntry[]): Promise<void> {
    await this.#transact('readwrite', (transaction) => {
      addAll(transaction, entries);
    });
    this.#length += entries.length;
    await this.compactBeyond(JOURNAL_MAX);
  }

  /** Compacts a journal of more than `length` entries. */
  async compactBeyond(length: number): Promise<void> {
    if (this.#length > length) {
      // The entries are stored already; a later call tries again.
      await this.compact().catch(() => undefined);
    }
  }

  /** Replaces snapshot and journal by a new snapshot, without removed records. */
  compact(before = 0): Promise<void> {
    this.#length = 0;
    return this.#transact('readwrite', async (transaction) => {
      const meta = await readMeta(transaction);
      const [snapshot, entries, through] = await readAll(transaction);
      const records = merged(snapshot, entries);
      writeMeta(transaction, { through, removals: joinedBefore(meta.removals, before) });
      transaction.objectStore('snapshot').put({ through, records } satisfies Snapshot, SNAPSHOT);
      transaction.objectStore('journal').clear();
    });
  }

  /** Runs a transaction. One that is late has no effect, and the next gets a new connection. */
  #transact<T>(
    mode: IDBTransactionMode,
    work: (one: IDBTransaction) => T | Promise<T>,
  ): Promise<T> {
    let isLate = false;
    const done = this.#database.transact(mode, async (transaction) => {
      const result = await work(transaction);
      if (isLate) {
        transaction.abort();
      }
      return result;
    });
    return inTime(done, () => {
      isLate = true;
      this.#database.close();
    });
  }
}

function addAll(transaction: IDBTransaction, entries: readonly JournalEntry[]): void {
  entries.forEach((entry) => transaction.objectStore('journal').add(entry));
}

function writeMeta(transaction: IDBTransaction, meta: JournalMeta): void {
  transaction.objectStore('snapshot').put(meta, JOURNAL_META);
}

const readValue = <T>(transaction: IDBTransaction, key: number): Promise<T | undefined> =>
  resultOf(transaction.objectStore('snapshot').get(key));

async function readMeta(transaction: IDBTransaction): Promise<JournalMeta> {
  return (await readValue<JournalMeta>(transaction, JOURNAL_META)) ?? { removals: [] };
}

/**
 * Reads the snapshot, unless it is not needed, the entries after number `after`, and their last
 * number.
 */
async function readAll(
  transaction: IDBTransaction,
  after = 0,
  hasSnapshot = true,
): Promise<[Snapshot | undefined, JournalEntry[], number]> {
  const journal = transaction.objectStore('journal');
  const range = IDBKeyRange.lowerBound(after, true);
  const [snapshot, entries, numbers] = await Promise.all([
    hasSnapshot ? readValue<Snapshot>(transaction, SNAPSHOT) : undefined,
    resultOf<JournalEntry[]>(journal.getAll(range)),
    resultOf<number[]>(journal.getAllKeys(range)),
  ]);
  return [snapshot, entries, numbers.at(-1) ?? snapshot?.through ?? after];
}

function merged(snapshot: Snapshot | undefined, entries: readonly JournalEntry[]): StoredRecord[] {
  const records = new Map(snapshot?.records.map((record) => [record.id, record]));
  replay(records, entries);
  return [...records.values()];
}
