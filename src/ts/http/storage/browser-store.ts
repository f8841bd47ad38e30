/**
 * Stores responses in browsers: bodies in Cache Storage, records in IndexedDB.
 *
 * Bodies have synthetic URLs, so that the browser's rules for `Vary` and queries do not apply. Each
 * body also has its record in a header field, from which the records are restored if IndexedDB is
 * missing or was lost. Responses that are stored as the browser made them have no such field.
 */

import { checkFormat } from '../../base/format.js';
import type { BufferedBody } from './buffered-body.js';
import { Journal } from './journal.js';
import { bornAt, META, metaOf, OURS, type StoredRecord } from './record.js';
import type { Removal } from './removal.js';
import {
  LATER_MS,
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
