/** Chooses the storage that the runtime supports. */

import { CacheError } from '../../base/errors.js';
import type { StorageOption } from '../rules/types.js';
import { BrowserStore } from './browser-store.js';
import { fileStores } from './file-store.js';
import { OURS, type StoredRecord } from './record.js';
import type { Removal } from './removal.js';
import { MemoryStore, type ResponseStore } from './response-store.js';

/**
 * Returns the store of the cache `name`. `failed` is called with errors after which it continues.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: the runtime has no files.
 */
export function openStore(
  storage: StorageOption,
  name: string,
  failed: (error: unknown) => void,
): ResponseStore {
  if (typeof storage === 'object') {
    const store = fileStores?.open(storage.directory, name, failed);
    if (store === undefined) {
      throw new CacheError(
        'ERR_CACHE_UNSUPPORTED',
        "storage is a directory, and this runtime has no files; give 'auto' or 'memory'",
      );
    }
    return store;
  }
  const caches = storage === 'auto' ? cacheStorage() : undefined;
  return caches === undefined ? new MemoryStore() : new BrowserStore(caches, name, failed);
}

/** Resolves with the names of all stores there, including those of other contexts. */
export async function storedNames(storage: StorageOption): Promise<readonly string[]> {
  if (typeof storage === 'object') {
    return fileStores?.list(storage.directory) ?? [];
  }
  const keys = storage === 'auto' ? cacheStorage()?.keys() : undefined;
  // Where storage is forbidden, nothing is stored.
  const names = await keys?.catch(() => undefined);
  return names?.flatMap((name) => (name.startsWith(OURS) ? name.slice(OURS.length) : [])) ?? [];
}

/** Returns the browser's Cache Storage. That of other runtimes is incomplete. */
export function cacheStorage(): CacheStorage | undefined {
  try {
    // Deno's has no origin, so bodies could not have URLs.
    const { caches, location } = globalThis as Partial<typeof globalThis>;
    return location === undefined ? undefined : caches;
  } catch {
    // A sandboxed frame may not even look at it.
    return undefined;
  }
}

/** A change of a bucket. */
export interface BucketChange {
  readonly put?: readonly StoredRecord[];
  readonly removed?: readonly string[];
  readonly removal?: Removal;
}

interface Message {
  readonly bucket: string;
  readonly news: BucketChange;
}

/** A channel between tabs and workers. Does nothing in runtimes without one. */
export class TabSync {
  readonly #channel: BroadcastChannel | undefined;

  constructor(
    name: string,
    storage: StorageOption,
    hear: (bucket: string, news: BucketChange) => void,
  ) {
    // Memory is not shared, and Node's channel would keep the process alive.
    const isKept = storage === 'auto' && cacheStorage() !== undefined;
    try {
      this.#channel = isKept ? new BroadcastChannel(`tidecache/http/${name}`) : undefined;
    } catch {
      // Some browsers have none, and Firefox refuses it where storage is forbidden.
    }
    if (this.#channel) {
      this.#channel.onmessage = ({ data }) => {
        const { bucket, news } = data as Message;
        hear(bucket, news);
      };
    }
  }

  /** Sends a change to the other contexts. */
  tell(bucket: string, news: BucketChange): void {
    this.#channel?.postMessage({ bucket, news } satisfies Message);
  }

  /** Closes the channel. */
  close(): void {
    this.#channel?.close();
  }
}
