/** Finds the records of a URL among those of all users, so that a POST need not visit each one. */

import { urlOf } from './record.js';

/** A record has two URLs that a removal can name. They differ if a strategy changes its key. */
interface Located {
  readonly key: string;
  readonly url?: string;
}

/** Records by their URLs. */
export class UrlIndex<R extends Located> {
  readonly #byUrl = new Map<string, Set<R>>();

  constructor(records: Iterable<R>) {
    for (const record of records) {
      this.add(record);
    }
  }

  /** Returns the records that have one of these URLs, each once. */
  find(urls: readonly string[]): R[] {
    return [...new Set(urls.flatMap((url) => [...(this.#byUrl.get(url) ?? [])]))];
  }

  /** Adds a record. */
  add(record: R): void {
    for (const url of urlsOf(record)) {
      const records = this.#byUrl.get(url) ?? new Set();
      this.#byUrl.set(url, records.add(record));
    }
  }

  /** Removes a record. */
  delete(record: R): void {
    for (const url of urlsOf(record)) {
      const records = this.#byUrl.get(url);
      records?.delete(record);
      if (records?.size === 0) {
        this.#byUrl.delete(url);
      }
    }
  }
}

const urlsOf = ({ key, url = urlOf(key) }: Located): string[] => [url, urlOf(key)];
