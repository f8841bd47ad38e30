/**
 * Copies of the precached pages under their own URLs, where `caches.match('/offline.html')` finds
 * them. The cache itself never reads them.
 */

import type { CacheState } from './cache-state.js';
import { fieldOf } from '../rules/head.js';
import { headPairs } from '../rules/rules.js';
import { OURS } from '../storage/browser-store.js';
import type { Bucket } from '../storage/bucket.js';
import type { StoredRecord } from '../storage/record.js';
import { cacheStorage } from '../storage/storage.js';

/** Copies the pages among `records` that have no copy, or are in `updated`. */
export async function copyPages(
  engine: CacheState,
  bucket: Bucket,
  records: readonly StoredRecord[],
  updated: ReadonlySet<StoredRecord>,
): Promise<void> {
  const pages = records.filter(({ headers }) => /html/.test(fieldOf(headers, 'content-type')!));
  const copies = pages.length > 0 ? await storageOf(engine)?.open(nameOf(engine)) : undefined;
  const held = new Set((await copies?.keys())?.map(({ url }) => url));
  for (const page of copies ? pages : []) {
    const body = (updated.has(page) || !held.has(page.url)) && (await bucket.read(page));
    if (body instanceof Response) {
      const headers = headPairs(page.headers).filter(([name]) => name !== 'vary');
      await copies!.put(page.url, new Response(await body.blob(), { headers }));
    }
  }
}

/** Removes the copies of pages that are no longer stored. */
export async function pruneCopies(engine: CacheState, bucket: Bucket | undefined): Promise<void> {
  const [caches, name] = [storageOf(engine), nameOf(engine)];
  if (await caches?.has(name).catch(() => false)) {
    const copies = await caches!.open(name);
    const stored = new Set(bucket?.records().map(({ url }) => url));
    const old = (await copies.keys()).filter(({ url }) => !stored.has(url));
    await Promise.all(old.map((request) => copies.delete(request)));
  }
}

const storageOf = ({ config }: CacheState): CacheStorage | undefined =>
  config.storage === 'auto' ? cacheStorage() : undefined;

/** The names of buckets go on after the prefix; this one ends before its slash. */
const nameOf = ({ prefix }: CacheState): string => OURS + prefix.slice(0, -1);
