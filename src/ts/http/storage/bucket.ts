/**
 * The responses of one cache name: records in memory, and a store for bodies and records.
 *
 * Lookups use the memory. Changes run one after the other: the policy decides, records are written,
 * then bodies of victims are deleted. An error of the store never fails a request: it is reported,
 * and the entry counts as missing.
 */

import { fieldOf } from '../rules/fields.js';
import type { HttpCacheEvent } from '../rules/types.js';
import { TOO_LONG, TooLong, type BufferedBody } from './buffered-body.js';
import { isNewer, weightOf, type StoredRecord } from './record.js';
import { newestFirst, Records, type Limits, type VariantOf } from './records.js';
import { isRemoved, matchesRemoval, removalOf, withRemoval, type Removal } from './removal.js';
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

/** Most variants of one URL and user. A new one evicts the oldest. */
const VARIANTS_MAX = 1_000;

/** The methods of a cache that its buckets use. */
export interface BucketHost {
  /** Whether the cache is closed, so that nothing may be written. */
  readonly isClosed: boolean;
  emit(type: HttpCacheEvent['type'], url: string, bucket: string, why: string, of?: unknown): void;
  reportError(error: unknown, url: string, bucket: string): void;
  broadcast(bucket: string, change: BucketChange): void;
  makeRoom(bytes: number): Promise<boolean>;
}

/** Records to write, each with the bucket's limit on opaque responses. */
type Batch = Map<StoredRecord, number>;

/** The reasons for which records of a batch were refused. */
type Refusals = Map<StoredRecord, string>;

/** The responses of one cache name. */
export class Bucket {
  readonly name: string;
  limits: Limits;
  /** The records in memory. Only the bucket changes them. */
  records: Records<StoredRecord>;
  /** Whether the records are loaded. */
  isReady = false;
  readonly #host: BucketHost;
  /** Recent removals, which also apply to responses that are still being stored. */
  #removals: readonly Removal[] = [];
  #store: ResponseStore;
  readonly #opened: Promise<readonly StoredRecord[]>;
  #opening: Promise<void> | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** The batch that new records can still join, and the result of its transaction. */
  #pending: { readonly batch: Batch; readonly refusals: Promise<Refusals> } | undefined;
  /** New records that are being written. They are not served, since they may be purged. */
  #unwritten: ReadonlySet<StoredRecord> = new Set();

  constructor(name: string, limits: Limits, store: ResponseStore, host: BucketHost) {
    this.name = name;
    this.limits = limits;
    this.#store = store;
    this.#host = host;
    this.#opened = store.open();
    // `ready` handles the error.
    this.#opened.catch(() => undefined);
    this.records = new Records(limits, varyOf);
  }

  /** Changes the limits. */
  limit(limits: Limits): void {
    this.limits = limits;
    void this.#commit(async () => {
      const held = this.records.all();
      this.records = new Records(limits, varyOf);
      this.#fill(held);
    });
  }

  /** Resolves when the records are loaded. If the store cannot be opened, memory replaces it. */
  ready(): Promise<void> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** Returns the written records of a key, the newest first; see {@link Records.find}. */
  find(key: string, variantOf?: VariantOf): readonly StoredRecord[] {
    return this.records.find(key, variantOf).filter((record) => !this.#unwritten.has(record));
  }

  /** Returns how many written records a key has. */
  count(key: string): number {
    return this.records.count(key) - [...this.#unwritten].filter((one) => one.key === key).length;
  }

  /** Returns a body if it is in memory. */
  peek(record: StoredRecord): Uint8Array | undefined {
    return this.#store.peek?.(record);
  }

  /** Resolves with a body and records a use. Removes the entry if its body is missing. */
  async read(record: StoredRecord, part?: BodyPart): Promise<StoredBody | undefined> {
    try {
      const body = await this.#store.read(record, part);
      if (body !== undefined) {
        this.records.touch(record);
        return body;
      }
    } catch (error) {
      this.#host.reportError(error, record.url, this.name);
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
    { bytes: opaqueBytes, maxEntries } = { bytes: 0, maxEntries: Infinity },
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
        return TOO_LONG;
      }
      this.#host.reportError(error, draft.url, this.name);
      return isQuota(error) ? 'there is no space left' : 'the body ended early or was not written';
    }
    return this.#enqueue({ ...draft, bytes: Math.max(bytes, opaqueBytes) }, maxEntries);
  }

  /** Replaces the head of an entry. */
  async freshen(record: StoredRecord, head: Partial<StoredRecord>): Promise<StoredRecord> {
    const next = { ...record, ...head };
    await this.#commit(async () => {
      if (!this.#host.isClosed && this.#has(record)) {
        await this.#admit(new Map([[next, Infinity]]), false);
      }
    });
    return next;
  }

  /** Removes entries, unless they were replaced meanwhile. */
  remove(records: readonly StoredRecord[]): Promise<number> {
    return this.#commit(() => this.#drop(records.filter((record) => this.#has(record))));
  }

  /** Removes matching entries and responses that are still being stored, in all contexts. */
  purge(removal: Removal): Promise<number> {
    return this.#commit(async () => {
      await this.#catchUp(() => this.#store.writeRemoval?.(removal));
      this.#removals = withRemoval(this.#removals, removal);
      this.#host.broadcast(this.name, { removal });
      return this.#drop(this.records.all().filter((record) => matchesRemoval(removal, record)));
    });
  }

  /** Lowers the limit in bytes to its share of the quota, and evicts surplus entries. */
  fit(maxBytes: number): Promise<void> {
    return this.#evict(() => this.records.resize(Math.min(maxBytes, this.limits.maxBytes)));
  }

  /** Evicts entries that weigh at least `bytes` together. */
  free(bytes: number): Promise<void> {
    return this.#evict(() => this.records.free(bytes + this.records.maxBytes - this.records.bytes));
  }

  /** Deletes remains of removed entries from the store, such as heads in a journal. */
  async compact(): Promise<void> {
    await this.#commit(async () => this.#store.compact?.());
  }

  /** Applies a change of another context. */
  async applyChange({ removed = [], removal, put = [] }: BucketChange): Promise<void> {
    await this.ready();
    await this.#commit(async () => {
      await this.#apply(removed, put);
      if (removal !== undefined) {
        this.#removals = withRemoval(this.#removals, removal);
        // Responses that were stored here before this message arrived.
        await this.#drop(this.records.all().filter((held) => isRemoved([removal], held)));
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
      await this.#apply(removed, put.values());
    } catch (error) {
      this.#host.reportError(error, '', this.name);
    }
  }

  /** Applies removals first, so that this context evicts no more than the other context did. */
  async #apply(removed: readonly string[], put: Iterable<StoredRecord>): Promise<void> {
    const ids = new Set(removed);
    this.records.delete(ids.size === 0 ? [] : this.records.all().filter(({ id }) => ids.has(id)));
    await this.#publish(Array.from(put, (record) => this.#adopt(record)).flat());
  }

  async #open(): Promise<void> {
    try {
      this.#fill(await this.#opened);
    } catch (error) {
      this.#host.reportError(error, '', this.name);
      this.#store = new MemoryStore();
    }
    this.isReady = true;
  }

  /** Adds records from the store, and deletes those that do not fit. */
  #fill(records: readonly StoredRecord[]): void {
    const oldestFirst = [...records].sort((a, b) => newestFirst(b, a));
    void this.#publish(oldestFirst.flatMap((record) => this.#adopt(record)));
  }

  /** Adds a record that is in the store already. Returns the ids of those to delete. */
  #adopt(record: StoredRecord): string[] {
    const before = this.records.current(record);
    const isSame = before?.id === record.id;
    if (isRemoved(this.#removals, record) || (before && !isSame && isNewer(before, record))) {
      // If two contexts have stored a response at the same time, both keep the newer one.
      return [record.id];
    }
    const gone: string[] = [];
    if ((isSame && before.receivedAt >= record.receivedAt) || this.#add(record, gone)) {
      return gone;
    }
    // The policy of the context that stored it has accepted it, so others are evicted for it.
    const weight = weightOf(record);
    const evicted = this.#evicted(weight <= this.records.maxBytes ? this.records.free(weight) : []);
    return this.#add(record, gone) ? [...gone, ...evicted] : [...gone, ...evicted, record.id];
  }

  /** Adds a record unless the policy refuses it. Appends the ids of displaced ones to `gone`. */
  #add(record: StoredRecord, gone: string[]): boolean {
    const before = this.records.current(record);
    const { stored, evicted } = this.records.add(record, weightOf(record));
    gone.push(...this.#evicted(evicted));
    if (before !== undefined && before.id !== record.id) {
      gone.push(before.id);
    }
    return stored;
  }

  /** Reports evictions, and returns the ids of the records. */
  #evicted(records: readonly StoredRecord[]): string[] {
    for (const { url } of records) {
      this.#host.emit('evicted', url, this.name, 'the cache is full');
    }
    return records.map(({ id }) => id);
  }

  /** Removes records from memory, and returns their ids. */
  #forget(records: readonly StoredRecord[]): string[] {
    this.records.delete(records);
    return records.map(({ id }) => id);
  }

  /** Whether a record's slot still holds the same body, possibly with a newer head. */
  #has(record: StoredRecord): boolean {
    return this.records.current(record)?.id === record.id;
  }

  /** Stores a record together with all others that wait, in one transaction. */
  #enqueue(record: StoredRecord, maxOpaque: number): Promise<string> {
    if (this.#pending === undefined) {
      const batch: Batch = new Map();
      const refusals = this.#commit(() => {
        // After another commit a new batch may have started.
        if (this.#pending?.batch === batch) {
          this.#pending = undefined;
        }
        return this.#admit(batch, true);
      });
      this.#pending = { batch, refusals };
    }
    this.#pending.batch.set(record, maxOpaque);
    return this.#pending.refusals.then((refusals) => refusals.get(record) ?? '');
  }

  /** Adds and writes records. `isNew`: they are new responses, not new heads of stored ones. */
  async #admit(batch: Batch, isNew: boolean): Promise<Refusals> {
    const refusals: Refusals = new Map();
    const gone: string[] = [];
    for (const [record, maxOpaque] of batch) {
      const isOutdated = isNew && isRemoved(this.#removals, record, true);
      if (isOutdated || !this.#add(record, gone)) {
        refusals.set(record, isOutdated ? REMOVED : 'the policy refused it, or it is too large');
        gone.push(record.id);
        continue;
      }
      const oldest = this.records.oldestBeyond(record.key, VARIANTS_MAX);
      if (oldest !== undefined) {
        this.records.delete([oldest]);
        gone.push(...this.#evicted([oldest]));
      }
      if (record.isOpaque) {
        const opaque = this.records.all().filter(({ isOpaque }) => isOpaque);
        gone.push(...this.#forget(opaque.sort(newestFirst).slice(maxOpaque)));
      }
    }
    // A record may have been evicted for a later one.
    const held = [...batch.keys()].filter((record) => this.#has(record));
    this.#unwritten = new Set(isNew ? held : []);
    const written = new Set(await this.#write(held, isNew, refusals));
    this.#unwritten = new Set();
    const lost = held.filter((record) => !written.has(record));
    for (const record of lost) {
      refusals.set(record, refusals.get(record) ?? REMOVED);
    }
    await this.#publish([...gone, ...this.#forget(lost)], [...written]);
    return refusals;
  }

  /** Writes records. After an error it retries in smaller groups, to isolate a bad record. */
  async #write(
    records: readonly StoredRecord[],
    isNew: boolean,
    refusals: Refusals,
  ): Promise<readonly StoredRecord[]> {
    const half = records.length >> 1;
    try {
      return records.length === 0 ? [] : await this.#store.writeRecords(records, isNew);
    } catch (error) {
      if (half !== 0) {
        const written = await this.#write(records.slice(0, half), isNew, refusals);
        return [...written, ...(await this.#write(records.slice(half), isNew, refusals))];
      }
      const record = records[0]!;
      this.#host.reportError(error, record.url, this.name);
      if (!isNew) {
        // The stored head is older, but still valid.
        return records;
      }
      refusals.set(record, 'its record was not written');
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

  #evict(victims: () => StoredRecord[]): Promise<void> {
    return this.#commit(() => this.#publish(this.#evicted(victims())));
  }

  async #drop(held: readonly StoredRecord[]): Promise<number> {
    await this.#publish(this.#forget(held));
    return held.length;
  }

  /** Informs other contexts of removed and new records, then deletes the removed bodies. */
  async #publish(removed: readonly string[], put: readonly StoredRecord[] = []): Promise<void> {
    if (removed.length > 0 || put.length > 0) {
      this.#host.broadcast(this.name, { removed, put });
    }
    try {
      await (removed.length > 0 && this.#store.remove(removed));
    } catch (error) {
      this.#host.reportError(error, '', this.name);
    }
  }

  async #dropBody(id: string): Promise<void> {
    await this.#store.remove([id]).catch(() => undefined);
  }

  /** Runs `work` after all earlier changes. */
  #commit<T>(work: () => Promise<T>): Promise<T> {
    // Records that come later belong to a later transaction, for example after a purge.
    this.#pending = undefined;
    const next = this.#last.then(work);
    this.#last = next.catch(() => undefined);
    return next;
  }
}

const varyOf = ({ headers }: StoredRecord): string | undefined => fieldOf(headers, 'vary');
