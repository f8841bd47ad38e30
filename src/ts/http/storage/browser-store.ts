/**
 * Stores responses in browsers: bodies in Cache Storage, records in IndexedDB.
 *
 * Bodies have synthetic URLs, so that the browser's rules for `Vary` and queries do not apply. Each
 * body also has its record in a header field, from which the records are restored if IndexedDB is
 * missing or was lost. Responses that are stored as the browser made them have no such field.
 */

import { committed, openDatabase, resultOf } from '../../base/database.js';
import { checkFormat } from '../../base/format.js';
import type { BufferedBody } from './buffered-body.js';
import { bornAt, META, metaOf, OURS, type StoredRecord } from './record.js';
import { isReached, remember, type Removal } from './removal.js';
import {
  LATER_MS,
  replay,
  type BodyPart,
  type JournalEntry,
  type ResponseStore,
} from './response-store.js';

/** Prefix of the URLs of bodies. Nothing is fetched from them. */
const BODIES = '/.tidecache/';
/** Bodies without a record may still be in use by another tab until they are this old. */
const ORPHAN_AGE_MS = 60_000;
/** Most bodies that are read at the same time. */
const AT_ONCE = 32;

/** Uses one cache of Cache Storage and one database. */
export class BrowserStore implements ResponseStore {
  readonly #caches: CacheStorage;
  readonly #name: string;
  readonly #failed: (error: unknown) => void;
  #journal: Journal | undefined;

  constructor(caches: CacheStorage, name: string, failed: (error: unknown) => void) {
    this.#caches = caches;
    this.#name = OURS + name;
    this.#failed = failed;
  }

  async open(): Promise<readonly StoredRecord[]> {
    const opening = Journal.open(this.#name).catch((error: unknown) => {
      this.#failed(error);
      return undefined;
    });
    [this.#journal] = await Promise.all([opening, this.#cache()]);
    const records = (await this.#journal?.load()) ?? new Map<string, StoredRecord>();
    if (records.size > 0) {
      setTimeout(() => void this.#sweep(records).catch(this.#failed), LATER_MS);
      return [...records.values()];
    }
    return this.#rebuild();
  }

  async refresh(): Promise<readonly JournalEntry[]> {
    if (this.#journal !== undefined) {
      return this.#journal.news();
    }
    return (await this.#rebuild()).map((put) => ({ put }));
  }

  async forget(removal: Removal): Promise<readonly JournalEntry[]> {
    // Without a journal other tabs learn of it only through the channel.
    return (await this.#journal?.forget(removal)) ?? [];
  }

  async writeBody(record: StoredRecord, body: BufferedBody | Response): Promise<number> {
    if (body instanceof Response) {
      await (await this.#cache()).put(urlOf(record.id), body);
      return 0;
    }
    const known = body.isWhole ? { ...record, bytes: body.bytes } : record;
    const stored = body.original?.clone() ?? wrapped(body.body(), known);
    await (await this.#cache()).put(urlOf(record.id), stored);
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
      const url = urlOf(record.id);
      const held = await this.#find(url);
      if (held && !record.isOpaque && metaOf(held)?.receivedAt !== record.receivedAt) {
        await (await this.#cache()).put(url, wrapped(await held.blob(), record));
      }
    }
    return records;
  }

  async read(record: StoredRecord, part?: BodyPart): Promise<Response | Blob | undefined> {
    const held = await this.#find(urlOf(record.id));
    return part === undefined ? held : (await held?.blob())?.slice(part.start, part.end + 1);
  }

  async isDeleted(): Promise<boolean> {
    return !(await this.#caches.has(this.#name));
  }

  async remove(ids: readonly string[]): Promise<void> {
    const cache = await this.#cache();
    await Promise.all(ids.map((id) => cache.delete(urlOf(id))));
    await this.#journal?.append(ids.map((id) => ({ remove: id })));
  }

  async compact(): Promise<void> {
    await this.#journal?.compact();
  }

  /** Restores the records from the bodies. Removes bodies without one. */
  async #rebuild(): Promise<StoredRecord[]> {
    const found: StoredRecord[] = [];
    const cache = await this.#cache();
    const requests = await cache.keys();
    for (let at = 0; at < requests.length; at += AT_ONCE) {
      const read = async (request: Request): Promise<void> => {
        const held = await cache.match(request);
        const record = held && metaOf(held);
        checkFormat(record?.version);
        if (record === undefined) {
          await cache.delete(request);
        } else {
          found.push({ ...record, bytes: record.bytes || (await held!.blob()).size });
        }
      };
      await Promise.all(requests.slice(at, at + AT_ONCE).map(read));
    }
    if (found.length > 0) {
      await this.#journal?.append(found.map((put) => ({ put })));
    }
    return found;
  }

  /** Removes bodies without a record. */
  async #sweep(records: ReadonlyMap<string, StoredRecord>): Promise<void> {
    const oldest = Date.now() - ORPHAN_AGE_MS;
    const cache = await this.#cache();
    for (const request of await cache.keys()) {
      const id = request.url.slice(request.url.lastIndexOf('/') + 1);
      // Bodies that are being written are spared. An id without a time is not of this package.
      if (!records.has(id) && !(bornAt({ id }) > oldest)) {
        await cache.delete(request);
      }
    }
  }

  /**
   * Opened each time. A program may delete all caches when a user signs out, but an open one would
   * still return its responses.
   */
  #cache(): Promise<Cache> {
    return this.#caches.open(this.#name);
  }

  #find(url: string): Promise<Response | undefined> {
    return this.#caches.match(url, { cacheName: this.#name });
  }
}

/** Returns the synthetic URL of a body. */
function urlOf(id: string): string {
  return BODIES + id;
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

/** Small data that can be read without the snapshot. */
interface Notes {
  /** As in the snapshot; `undefined` if that is older than these notes. */
  readonly through?: number;
  /** Recent removals. */
  readonly removals: readonly Removal[];
}

/** Keys of the snapshot and the notes in their object store. */
const SNAPSHOT = 0;
const NOTES = 1;

/**
 * The records of one cache name in IndexedDB.
 *
 * Each commit is one transaction. When the journal is long, a transaction joins it with the
 * snapshot. It reads both from the database, because other tabs and workers write at the same time.
 *
 * The database also has recent removals. A transaction that writes a record checks them, and one
 * that adds a removal reads all earlier records. So a purge in one context always applies to a
 * response that another is storing.
 */
export class Journal {
  readonly #name: string;
  #database!: IDBDatabase;
  #seen = 0;
  #length = 0;

  private constructor(name: string) {
    this.#name = name;
  }

  /** Resolves with the database `name`. Rejects if there is no IndexedDB. */
  static async open(name: string): Promise<Journal> {
    const journal = new Journal(name);
    await journal.#connect();
    return journal;
  }

  /**
   * Resolves with all records.
   * @throws {CacheError} `ERR_CACHE_FORMAT`: they have a newer version.
   */
  async load(): Promise<Map<string, StoredRecord>> {
    checkFormat(this.#database.version);
    const transaction = await this.#begin('readonly');
    const [snapshot, entries, last] = await all(transaction);
    this.#seen = last;
    this.#length = entries.length;
    return merged(snapshot, entries);
  }

  /** Resolves with the entries that were written since the last call. */
  async news(begun?: IDBTransaction): Promise<readonly JournalEntry[]> {
    const transaction = begun ?? (await this.#begin('readonly'));
    const seen = this.#seen;
    const { through = Infinity } = await notesOf(transaction);
    const [snapshot, entries, last] = await all(transaction, seen, through > seen);
    this.#seen = Math.max(seen, last);
    return [...(snapshot?.records ?? []).map((put) => ({ put })), ...entries];
  }

  /** Writes the records to which no removal applies. Resolves with them. */
  async put(records: readonly StoredRecord[], isNew: boolean): Promise<readonly StoredRecord[]> {
    const transaction = await this.#begin('readwrite');
    const { removals } = await notesOf(transaction);
    const written = records.filter((record) => !isReached(removals, record, isNew));
    await this.append(
      written.map((put) => ({ put })),
      transaction,
    );
    return written;
  }

  /**
   * Writes a removal. Resolves with the entries that were written before it since the last call.
   */
  async forget(removal: Removal): Promise<readonly JournalEntry[]> {
    const transaction = await this.#begin('readwrite');
    const finished = committed(transaction);
    const notes = await notesOf(transaction);
    note(transaction, { ...notes, removals: remember(notes.removals, removal) });
    const written = await this.news(transaction);
    await finished;
    return written;
  }

  /** Appends entries in one transaction. */
  async append(entries: readonly JournalEntry[], begun?: IDBTransaction): Promise<void> {
    const transaction = begun ?? (await this.#begin('readwrite'));
    for (const entry of entries) {
      transaction.objectStore('journal').add(entry);
    }
    await committed(transaction);
    this.#length += entries.length;
    if (this.#length > JOURNAL_MAX) {
      // The entries are stored already; a later call tries again.
      await this.compact().catch(() => undefined);
    }
  }

  /** Replaces snapshot and journal by a new snapshot, without removed records. */
  async compact(): Promise<void> {
    this.#length = 0;
    const transaction = await this.#begin('readwrite');
    const finished = committed(transaction);
    const notes = await notesOf(transaction);
    const [snapshot, entries, last] = await all(transaction);
    const records = [...merged(snapshot, entries).values()];
    note(transaction, { ...notes, through: last });
    transaction
      .objectStore('snapshot')
      .put({ through: last, records } satisfies Snapshot, SNAPSHOT);
    transaction.objectStore('journal').clear();
    await finished;
  }

  /** Starts a transaction. Opens the database again if the browser has closed it. */
  async #begin(mode: 'readonly' | 'readwrite'): Promise<IDBTransaction> {
    // If a system crash loses a record, its body is deleted later.
    const begin = (): IDBTransaction =>
      this.#database.transaction(['journal', 'snapshot'], mode, { durability: 'relaxed' });
    try {
      return begin();
    } catch {
      await this.#connect();
      checkFormat(this.#database.version);
      return begin();
    }
  }

  async #connect(): Promise<void> {
    this.#database = await openDatabase(this.#name, (made) => {
      made.createObjectStore('journal', { autoIncrement: true });
      made.createObjectStore('snapshot');
      // The numbers of entries in a new database start at 1.
      this.#seen = this.#length = 0;
    });
  }
}

async function notesOf(transaction: IDBTransaction): Promise<Notes> {
  const store = transaction.objectStore('snapshot');
  return (await resultOf<Notes | undefined>(store.get(NOTES))) ?? { removals: [] };
}

function note(transaction: IDBTransaction, notes: Notes): void {
  transaction.objectStore('snapshot').put(notes, NOTES);
}

/**
 * Reads the snapshot, unless it is not needed, the entries after number `after`, and their last
 * number.
 */
async function all(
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
