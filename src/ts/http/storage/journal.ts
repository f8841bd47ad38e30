/** Records in IndexedDB: a snapshot, and a journal of later changes. */

import { committed, openDatabase, resultOf } from '../../base/database.js';
import { checkFormat } from '../../base/format.js';
import type { StoredRecord } from './record.js';
import { isReached, remember, type Removal } from './removal.js';
import { replay, type JournalEntry } from './response-store.js';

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
