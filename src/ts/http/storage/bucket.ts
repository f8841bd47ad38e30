/**
 * The responses of one cache name: records in memory, and a store for bodies and records.
 *
 * Lookups use the memory. Changes run one after the other: the policy decides, records are written,
 * then bodies of victims are deleted. An error of the store never fails a request: it is reported,
 * and the entry counts as missing.
 */

import type { HttpCacheEvent } from '../rules/types.js';
import { TooLong, type BufferedBody } from './buffered-body.js';
import type { StrategyConfig } from './options.js';
import type { ByteIndex } from './ranked-index.js';
import { isNewer, weightOf, type StoredRecord } from './record.js';
import { openIndex, Records, slotOf, type VariantOf } from './records.js';
import { isMeant, isReached, remember, removalOf, type Removal } from './removal.js';
import {
  isQuota,
  MemoryStore,
  replay,
  type BodyPart,
  type JournalEntry,
  type ResponseStore,
  type StoredBody,
} from './response-store.js';
import type { BucketChange } from './storage.js';

const REMOVED = 'it was purged or outdated before it was stored';

/** New records, each with the most opaque ones that the bucket may hold then. */
type Arrivals = Map<StoredRecord, number>;

/** Records that are stored in one transaction, and why some of them were refused. */
interface Landing {
  readonly records: Arrivals;
  readonly reasons: Promise<ReadonlyMap<StoredRecord, string>>;
}

/** The responses of one cache name. */
export class Bucket {
  readonly name: string;
  limits: BucketLimits;
  readonly #host: BucketHost;
  #held: BoundedRecords;
  /** Recent removals, which also apply to responses that are still being stored. */
  #removals: readonly Removal[] = [];
  #store: ResponseStore;
  readonly #opened: Promise<readonly StoredRecord[]>;
  #opening: Promise<void> | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #landing: Landing | undefined;
  /** New records that are being written. They are not served, since they may be purged. */
  #unwritten: ReadonlySet<StoredRecord> = new Set();

  constructor(name: string, limits: BucketLimits, store: ResponseStore, host: BucketHost) {
    this.name = name;
    this.limits = limits;
    this.#store = store;
    this.#host = host;
    this.#opened = store.open();
    // `ready` handles the error.
    this.#opened.catch(() => undefined);
    this.#held = this.#hold(limits);
  }

  /** Changes the limits. */
  limit(limits: BucketLimits): void {
    this.limits = limits;
    void this.#commit(async () => {
      const held = this.records();
      this.#held = this.#hold(limits);
      this.#fill(held);
    });
  }

  /** The current limit in bytes. */
  get maxBytes(): number {
    return this.#held.maxBytes;
  }

  /** Size of the stored bodies and heads in bytes. */
  get bytes(): number {
    return this.#held.bytes;
  }

  /** Number of entries. */
  get size(): number {
    return this.#held.size;
  }

  /** Resolves when the records are loaded. If the store cannot be opened, memory replaces it. */
  ready(): Promise<void> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** Returns the records of a key, the newest first; see {@link BoundedRecords.find}. */
  find(...of: Parameters<BoundedRecords['find']>): readonly StoredRecord[] {
    return this.#held.find(...of).filter((record) => !this.#unwritten.has(record));
  }

  /** Returns how many records a key has. */
  count(key: string): number {
    return this.#held.count(key) - [...this.#unwritten].filter((one) => one.key === key).length;
  }

  /** Returns all records. */
  records(): StoredRecord[] {
    return this.#held.all();
  }

  /** Resolves with a body and records a use. Removes the entry if its body is missing. */
  async read(record: StoredRecord, part?: BodyPart): Promise<StoredBody | Response | undefined> {
    try {
      const body = await this.#store.read(record, part);
      if (body !== undefined) {
        this.#held.touch(record);
        return body;
      }
    } catch (error) {
      this.#failed(record.url, error);
    }
    await ((await this.isDeleted()) || this.remove([record]));
    return undefined;
  }

  /** Resolves with whether a program has deleted the storage. If so, removes all entries. */
  async isDeleted(): Promise<boolean> {
    const isDeleted = (await this.#store.isDeleted?.().catch(() => false)) === true;
    await (isDeleted && this.purge(removalOf({ prefix: '' })));
    return isDeleted;
  }

  /**
   * Stores a body and its record. Resolves with the reason if they were refused, else with `''`.
   */
  async put(
    draft: StoredRecord,
    body: BufferedBody | Response,
    { bytes: opaqueBytes, maxEntries }: OpaqueLimits = { bytes: 0, maxEntries: Infinity },
  ): Promise<string> {
    await this.ready();
    if (this.#store.isDeleted !== undefined) {
      await this.isDeleted();
    }
    let bytes: number;
    try {
      bytes = await this.#writeBody(draft, body, opaqueBytes);
    } catch (error) {
      await this.#dropBody(draft.id);
      if (error instanceof TooLong) {
        return 'it is longer than maxBytes';
      }
      this.#failed(draft.url, error);
      return isQuota(error) ? 'there is no space left' : 'the body ended early or was not written';
    }
    return this.#land({ ...draft, bytes: Math.max(bytes, opaqueBytes) }, maxEntries);
  }

  /** Replaces the head of an entry. */
  async freshen(record: StoredRecord, head: Partial<StoredRecord>): Promise<StoredRecord> {
    const next = { ...record, ...head };
    await this.#commit(async () => {
      if (!this.#host.isClosed && this.#held.has(record)) {
        await this.#admit(new Map([[next, Infinity]]), false);
      }
    });
    return next;
  }

  /** Removes entries, unless they were replaced meanwhile. */
  remove(records: readonly StoredRecord[]): Promise<number> {
    return this.#commit(() => this.#drop(records.filter((record) => this.#held.has(record))));
  }

  /** Removes matching entries and responses that are still being stored, in all contexts. */
  purge(removal: Removal): Promise<number> {
    return this.#commit(async () => {
      await this.#catchUp(() => this.#store.forget?.(removal));
      this.#removals = remember(this.#removals, removal);
      this.#host.tell(this.name, { removal });
      return this.#drop(this.records().filter((record) => isMeant(removal, record)));
    });
  }

  /** Changes the share of its limits that it may use, and evicts surplus entries. */
  fit(maxBytes: number): Promise<void> {
    return this.#commit(async () => {
      await this.#letGo(this.#held.fit(Math.min(maxBytes, this.limits.maxBytes)));
    });
  }

  /** Evicts entries with at least `bytes`. */
  give(bytes: number): Promise<void> {
    return this.#commit(() => this.#letGo(this.#held.free(bytes + this.maxBytes - this.bytes)));
  }

  /** Deletes remains of removed entries from the store, such as heads in a journal. */
  async compact(): Promise<void> {
    await this.#commit(async () => this.#store.compact?.());
  }

  /** Applies a change of another context. */
  async hear({ removed = [], removal, put = [] }: BucketChange): Promise<void> {
    await this.ready();
    await this.#commit(async () => {
      await this.#hear(removed, put);
      if (removal !== undefined) {
        this.#removals = remember(this.#removals, removal);
        // Responses that were stored here before this message arrived.
        await this.#drop(this.records().filter((held) => isReached([removal], held)));
      }
    });
  }

  /** Reads what other tabs have stored. Needed after waiting for one of them. */
  async refresh(): Promise<void> {
    await this.#commit(() => this.#catchUp(() => this.#store.refresh?.()));
  }

  async #catchUp(read: () => Promise<readonly JournalEntry[]> | undefined): Promise<void> {
    try {
      const journal = (await read()) ?? [];
      const put = new Map<string, StoredRecord>();
      replay(put, journal);
      const removed = journal.flatMap(({ remove }) => remove ?? []);
      await this.#hear(removed, put.values());
    } catch (error) {
      this.#failed('', error);
    }
  }

  /** Removals come first, so that this context needs no eviction that the other did not need. */
  async #hear(removed: readonly string[], put: Iterable<StoredRecord>): Promise<void> {
    const ids = new Set(removed);
    this.#held.deleteAll(ids.size === 0 ? [] : this.records().filter(({ id }) => ids.has(id)));
    await this.#letGo(Array.from(put, (record) => this.#take(record)).flat());
  }

  #hold(limits: BucketLimits): BoundedRecords {
    return new BoundedRecords(limits, ({ url }) => {
      this.#host.emit('evicted', url, this.name, 'the cache is full');
    });
  }

  async #open(): Promise<void> {
    try {
      this.#fill(await this.#opened);
    } catch (error) {
      this.#failed('', error);
      this.#store = new MemoryStore();
    }
  }

  /** Adds records from the store, and deletes those that do not fit. */
  #fill(records: readonly StoredRecord[]): void {
    const oldestFirst = [...records].sort((a, b) => a.receivedAt - b.receivedAt);
    void this.#letGo(oldestFirst.flatMap((record) => this.#take(record)));
  }

  /** Adds a record from the store. Returns the ids of the records that have to be deleted. */
  #take(record: StoredRecord): string[] {
    return isReached(this.#removals, record) ? [record.id] : this.#held.take(record);
  }

  /** Stores a record together with all others that wait, in one transaction. */
  #land(record: StoredRecord, maxOpaque: number): Promise<string> {
    let landing = this.#landing;
    if (landing === undefined) {
      const records: Arrivals = new Map();
      const reasons = this.#commit(() => {
        // After another commit a new batch may have started.
        if (this.#landing?.records === records) {
          this.#landing = undefined;
        }
        return this.#admit(records, true);
      });
      this.#landing = landing = { records, reasons };
    }
    landing.records.set(record, maxOpaque);
    return landing.reasons.then((reasons) => reasons.get(record) ?? '');
  }

  /** Adds and writes records. Resolves with the reasons for those that were refused. */
  async #admit(records: Arrivals, isNew: boolean): Promise<ReadonlyMap<StoredRecord, string>> {
    const reasons = new Map<StoredRecord, string>();
    const gone: string[] = [];
    for (const [record, maxOpaque] of records) {
      if (isNew && isReached(this.#removals, record, true)) {
        reasons.set(record, REMOVED);
        gone.push(record.id);
        continue;
      }
      const { stored, gone: others } = this.#held.admit(record);
      gone.push(...others);
      if (!stored) {
        reasons.set(record, 'the policy refused it, or it is too large');
        gone.push(record.id);
      } else if (record.isOpaque) {
        gone.push(...this.#held.deleteAll(this.#held.opaqueAfter(maxOpaque)));
      }
    }
    // A record may have been evicted for a later one.
    const held = Array.from(records.keys()).filter((record) => this.#held.has(record));
    this.#unwritten = new Set(isNew ? held : []);
    const written = new Set(await this.#write(held, isNew, reasons));
    this.#unwritten = new Set();
    const lost = held.filter((record) => !written.has(record));
    for (const record of lost) {
      reasons.set(record, reasons.get(record) ?? REMOVED);
    }
    gone.push(...this.#held.deleteAll(lost));
    await this.#letGo(gone, [...written]);
    return reasons;
  }

  /** Writes records. After an error it tries smaller groups, so that one cannot fail all. */
  async #write(
    records: readonly StoredRecord[],
    isNew: boolean,
    reasons: Map<StoredRecord, string>,
  ): Promise<readonly StoredRecord[]> {
    const half = records.length >> 1;
    try {
      return records.length === 0 ? [] : await this.#store.writeRecords(records, isNew);
    } catch (error) {
      if (half !== 0) {
        const written = await this.#write(records.slice(0, half), isNew, reasons);
        return [...written, ...(await this.#write(records.slice(half), isNew, reasons))];
      }
      const record = records[0]!;
      this.#failed(record.url, error);
      if (!isNew) {
        // The stored head is older, but still valid.
        return records;
      }
      reasons.set(record, 'its record was not written');
      // This also frees space for the next attempt.
      await this.#dropBody(record.id);
      return [];
    }
  }

  async #writeBody(
    draft: StoredRecord,
    body: BufferedBody | Response,
    opaqueBytes: number,
  ): Promise<number> {
    try {
      return await this.#store.writeBody(draft, body);
    } catch (error) {
      if (!isQuota(error)) {
        throw error;
      }
      this.#host.emit('quota', draft.url, this.name, 'there is no space left', error);
      const bytes = body instanceof Response ? opaqueBytes : body.bytes;
      const hasRoom = await this.#host.makeRoom(bytes);
      // A streamed body cannot be written again; the next request will store it.
      if (!hasRoom || body instanceof Response || !body.isWhole) {
        throw error;
      }
      return await this.#store.writeBody(draft, body);
    }
  }

  async #drop(held: readonly StoredRecord[]): Promise<number> {
    await this.#letGo(this.#held.deleteAll(held));
    return held.length;
  }

  /** Informs other contexts of removed and new records, then deletes the removed bodies. */
  async #letGo(removed: readonly string[], put: readonly StoredRecord[] = []): Promise<void> {
    if (removed.length > 0 || put.length > 0) {
      this.#host.tell(this.name, { removed, put });
    }
    try {
      await (removed.length > 0 && this.#store.remove(removed));
    } catch (error) {
      this.#failed('', error);
    }
  }

  async #dropBody(id: string): Promise<void> {
    await this.#store.remove([id]).catch(() => undefined);
  }

  /** Runs `work` after all earlier changes. */
  #commit<T>(work: () => Promise<T>): Promise<T> {
    // Records that come later belong to a later transaction, for example after a purge.
    this.#landing = undefined;
    const next = this.#last.then(work);
    this.#last = next.catch(() => undefined);
    return next;
  }

  #failed(url: string, error: unknown): void {
    // The caller has aborted; the storage works.
    if ((error as Error | undefined)?.name !== 'AbortError') {
      this.#host.emit('error', url, this.name, String(error), error);
    }
  }
}

/** Most variants of one URL and user. A new one evicts the oldest. */
const VARIANTS_MAX = 1_000;

/** Records within limits. */
export class BoundedRecords {
  readonly #records = new Records();
  readonly #index: ByteIndex;
  readonly #evicted: (record: StoredRecord) => void;
  #maxBytes: number;

  constructor(limits: BucketLimits, evicted: (record: StoredRecord) => void) {
    this.#maxBytes = limits.maxBytes;
    this.#index = openIndex(limits, limits.policy);
    this.#evicted = evicted;
  }

  /** The current limit in bytes. */
  get maxBytes(): number {
    return this.#maxBytes;
  }

  /** Size of the bodies and heads in bytes. */
  get bytes(): number {
    return this.#index.bytes;
  }

  /** Number of records. */
  get size(): number {
    return this.#records.size;
  }

  /** Returns the records of a key, the newest first; with `variantOf` only those that may match. */
  find(key: string, variantOf?: VariantOf): readonly StoredRecord[] {
    return this.#records.find(key, variantOf);
  }

  /** Returns how many records a key has. */
  count(key: string): number {
    return this.#records.count(key);
  }

  /** Returns all records. */
  all(): StoredRecord[] {
    return this.#records.all();
  }

  /** Returns all opaque records except the newest `count`. */
  opaqueAfter(count: number): StoredRecord[] {
    return this.#records.opaqueAfter(count);
  }

  /** Whether a record, with this head or another, is still the one of its slot. */
  has(record: StoredRecord): boolean {
    return this.#records.at(slotOf(record))?.id === record.id;
  }

  /** Records a use. */
  touch(record: StoredRecord): void {
    this.#index.touch(slotOf(record));
  }

  /** Removes a record. */
  delete(record: StoredRecord): void {
    this.#records.delete(record);
    this.#index.delete(slotOf(record));
  }

  /** Removes records and returns their ids. */
  deleteAll(records: readonly StoredRecord[]): string[] {
    for (const record of records) {
      this.delete(record);
    }
    return records.map(({ id }) => id);
  }

  /** Adds a new record or replaces its head, unless the policy refuses it. */
  admit(record: StoredRecord): { stored: boolean; gone: string[] } {
    const result = this.#add(record);
    const oldest = this.#records.oldestBeyond(record.key, VARIANTS_MAX);
    if (oldest !== undefined) {
      this.#index.delete(slotOf(oldest));
      result.gone.push(...this.#evict([slotOf(oldest)]));
    }
    return result;
  }

  #add(record: StoredRecord): { stored: boolean; gone: string[] } {
    const slot = slotOf(record);
    const before = this.#records.at(slot);
    const { stored, victims } = this.#index.put(slot, weightOf(record));
    const gone = this.#evict(victims);
    if (before !== undefined && before.id !== record.id) {
      gone.push(before.id);
    }
    if (stored) {
      this.#records.add(record);
    } else {
      this.#records.delete(before);
    }
    return { stored, gone };
  }

  /** Adds a record that another context has stored. Returns the ids of removed ones. */
  take(record: StoredRecord): string[] {
    const before = this.#records.at(slotOf(record));
    const isSame = before?.id === record.id;
    if (
      before !== undefined &&
      (isSame ? before.receivedAt >= record.receivedAt : isNewer(before, record))
    ) {
      // If two contexts have stored a record at the same time, both keep the newer one.
      return isSame ? [] : [record.id];
    }
    const first = this.#add(record);
    if (first.stored) {
      return first.gone;
    }
    // The other context's policy has accepted it. If this one refuses it, others are evicted for
    // it.
    const weight = weightOf(record);
    const gone = [...first.gone, ...(weight <= this.#maxBytes ? this.free(weight) : [])];
    const second = this.#add(record);
    return [...gone, ...second.gone, ...(second.stored ? [] : [record.id])];
  }

  /** Changes the limit in bytes. Returns the ids of evicted records. */
  fit(maxBytes: number): string[] {
    this.#maxBytes = Math.max(1, Math.floor(maxBytes));
    return this.#evict(this.#index.resize(this.#maxBytes));
  }

  /** Evicts records until `bytes` are free, at least one. */
  free(bytes: number): string[] {
    const target = Math.min(this.#maxBytes - bytes, this.bytes - 1);
    const gone = this.#evict(this.#index.resize(Math.max(1, Math.floor(target))));
    this.#index.resize(this.#maxBytes);
    return gone;
  }

  /** Removes the victims of the index and returns their ids. */
  #evict(slots: readonly string[]): string[] {
    return slots.flatMap((slot) => {
      const record = this.#records.at(slot);
      if (record === undefined) {
        return [];
      }
      this.#records.delete(record);
      this.#evicted(record);
      return [record.id];
    });
  }
}

/** The limits of a bucket. */
export interface BucketLimits {
  readonly maxBytes: number;
  readonly maxEntries: number;
  readonly policy: string | undefined;
}

/** Size that is counted for an opaque response, and the most such responses. */
export type OpaqueLimits = NonNullable<StrategyConfig['opaque']>;

/** The methods of a cache that its buckets use. */
export interface BucketHost {
  /** Whether the cache is closed, so that nothing may be written. */
  readonly isClosed: boolean;
  emit(type: HttpCacheEvent['type'], url: string, bucket: string, why: string, of?: unknown): void;
  tell(bucket: string, news: BucketChange): void;
  /**
   * Evicts responses in all buckets, at least `bytes`. Returns false, and evicts none, if that is
   * too much.
   */
  makeRoom(bytes: number): Promise<boolean>;
}
