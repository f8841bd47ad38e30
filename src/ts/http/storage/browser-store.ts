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
import { isRemoved, withRemoval, type Removal } from './removal.js';
import {
  DEFER_MS,
  entriesFor,
  inBatches,
  replay,
  type BodyPart,
  type JournalEntry,
  type OnError,
  type ResponseStore,
} from './response-store.js';

/** Prefix of the URLs of bodies. Nothing is fetched from them. */
const BODIES = '/.tidecache/';
/** Bodies without a record may still be in use by another tab until they are this old. */
const ORPHAN_AGE_MS = 60_000;

/** Uses one cache of Cache Storage and one database. */
export class BrowserStore implements ResponseStore {
  readonly #caches: CacheStorage;
  readonly #name: string;
  readonly #failed: OnError;
  #journal: Journal | undefined;

  constructor(caches: CacheStorage, name: string, failed: OnError) {
    this.#caches = caches;
    this.#name = STORAGE_PREFIX + name;
    this.#failed = failed;
  }

  async open(): Promise<readonly StoredRecord[]> {
    const opening = new Journal(this.#name).connect().catch((error: unknown) => {
      this.#failed(error);
      return undefined;
    });
    [this.#journal] = await Promise.all([opening, this.#cache()]);
    const records = (await this.#journal?.load()) ?? new Map<string, StoredRecord>();
    if (records.size > 0) {
      setTimeout(() => void this.#sweep(records).catch(this.#failed), DEFER_MS);
      return [...records.values()];
    }
    return this.#rebuild();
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
    if (body instanceof Response) {
      await (await this.#cache()).put(BODIES + record.id, body);
      return 0;
    }
    const known = body.isWhole ? { ...record, bytes: body.bytes } : record;
    const stored = body.original?.clone() ?? wrapped(body.body(), known);
    await (await this.#cache()).put(BODIES + record.id, stored);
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
      const url = BODIES + record.id;
      const held = await this.#find(url);
      if (held && !record.isOpaque && metaOf(held)?.receivedAt !== record.receivedAt) {
        await (await this.#cache()).put(url, wrapped(await held.blob(), record));
      }
    }
    return records;
  }

  async read(record: StoredRecord, part?: BodyPart): Promise<Response | Blob | undefined> {
    const held = await this.#find(BODIES + record.id);
    return part === undefined ? held : (await held?.blob())?.slice(part.start, part.end);
  }

  async isDeleted(): Promise<boolean> {
    return !(await this.#caches.has(this.#name));
  }

  async remove(ids: readonly string[]): Promise<void> {
    const cache = await this.#cache();
    await Promise.all(ids.map((id) => cache.delete(BODIES + id)));
    await this.#journal?.append(ids.map((id) => ({ remove: id })));
  }

  async compact(): Promise<void> {
    await this.#journal?.compact();
  }

  /** Restores the records from the bodies. Removes bodies without one. */
  async #rebuild(): Promise<StoredRecord[]> {
    const found: StoredRecord[] = [];
    const cache = await this.#cache();
    await inBatches(await cache.keys(), async (request) => {
      const body = await cache.match(request);
      const record = body && metaOf(body);
      checkFormat(record?.version);
      if (record === undefined) {
        await cache.delete(request);
      } else {
        found.push({ ...record, bytes: record.bytes || (await body!.blob()).size });
      }
    });
    if (found.length > 0) {
      await this.#journal?.append(entriesFor(found));
    }
    return found;
  }

  /** Removes bodies without a record. */
  async #sweep(records: ReadonlyMap<string, StoredRecord>): Promise<void> {
    const oldest = Date.now() - ORPHAN_AGE_MS;
    const cache = await this.#cache();
    for (const request of await cache.keys()) {
      const id = request.url.slice(request.url.lastIndexOf('/') + 1);
      // Keeps recent bodies, which may be mid-write. An id without a time is foreign and deleted.
      if (!records.has(id) && !(requestTimeOf({ id }) > oldest)) {
        await cache.delete(request);
      }
    }
  }

  /**
   * Opens the cache on every use. A program may delete all caches when a user signs out, and a
   * retained handle would still return the deleted responses.
   */
  #cache(): Promise<Cache> {
    return this.#caches.open(this.#name);
  }

  #find(url: string): Promise<Response | undefined> {
    return this.#caches.match(url, { cacheName: this.#name });
  }
}

/** Returns the response that is stored: the body with its record, without the origin's fields. */
function wrapped(body: BodyInit, record: StoredRecord): Response {
  const headers = { [META]: encodeURIComponent(JSON.stringify(record)) };
  return new Response(body, { headers });
}

/** A snapshot is made when the journal has more entries. */
const JOURNAL_MAX = 256;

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

/** Keys of the snapshot and the metadata in their object store. */
const SNAPSHOT = 0;
const JOURNAL_META = 1;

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
      this.#seen = this.#length = 0;
    });
  }

  /** Opens the database. Rejects if there is no IndexedDB. */
  async connect(): Promise<this> {
    await this.#database.connect();
    return this;
  }

  /**
   * Resolves with all records.
   * @throws {CacheError} `ERR_CACHE_FORMAT`: they have a newer version.
   */
  async load(): Promise<Map<string, StoredRecord>> {
    const [snapshot, entries, last] = await this.#database.transact('readonly', readAll);
    this.#seen = last;
    this.#length = entries.length;
    return merged(snapshot, entries);
  }

  /** Resolves with the entries that were written since the last call. Writes `removal` too. */
  async readNew(removal?: Removal): Promise<readonly JournalEntry[]> {
    const mode = removal ? 'readwrite' : 'readonly';
    const [snapshot, entries, last] = await this.#database.transact(mode, async (transaction) => {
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
    const written = await this.#database.transact('readwrite', async (transaction) => {
      const { removals } = await readMeta(transaction);
      const kept = records.filter((record) => !isRemoved(removals, record, isNew));
      addAll(transaction, entriesFor(kept));
      return kept;
    });
    await this.#grow(written.length);
    return written;
  }

  /** Appends entries in one transaction. */
  async append(entries: readonly JournalEntry[]): Promise<void> {
    await this.#database.transact('readwrite', (transaction) => {
      addAll(transaction, entries);
    });
    await this.#grow(entries.length);
  }

  /** Replaces snapshot and journal by a new snapshot, without removed records. */
  compact(): Promise<void> {
    this.#length = 0;
    return this.#database.transact('readwrite', async (transaction) => {
      const meta = await readMeta(transaction);
      const [snapshot, entries, through] = await readAll(transaction);
      const records = [...merged(snapshot, entries).values()];
      writeMeta(transaction, { ...meta, through });
      transaction.objectStore('snapshot').put({ through, records } satisfies Snapshot, SNAPSHOT);
      transaction.objectStore('journal').clear();
    });
  }

  /** Counts new entries, and compacts a long journal. */
  async #grow(count: number): Promise<void> {
    this.#length += count;
    if (this.#length > JOURNAL_MAX) {
      // The entries are stored already; a later call tries again.
      await this.compact().catch(() => undefined);
    }
  }
}

function addAll(transaction: IDBTransaction, entries: readonly JournalEntry[]): void {
  entries.forEach((entry) => transaction.objectStore('journal').add(entry));
}

function writeMeta(transaction: IDBTransaction, meta: JournalMeta): void {
  transaction.objectStore('snapshot').put(meta, JOURNAL_META);
}

async function readMeta(transaction: IDBTransaction): Promise<JournalMeta> {
  const store = transaction.objectStore('snapshot');
  return (await resultOf<JournalMeta | undefined>(store.get(JOURNAL_META))) ?? { removals: [] };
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
    hasSnapshot
      ? resultOf<Snapshot | undefined>(transaction.objectStore('snapshot').get(SNAPSHOT))
      : undefined,
    resultOf<JournalEntry[]>(journal.getAll(range)),
    resultOf<number[]>(journal.getAllKeys(range)),
  ]);
  return [snapshot, entries, numbers.at(-1) ?? snapshot?.through ?? after];
}

function merged(
  snapshot: Snapshot | undefined,
  entries: readonly JournalEntry[],
): Map<string, StoredRecord> {
  const records = new Map(snapshot?.records.map((record) => [record.id, record]));
  replay(records, entries);
  return records;
}
