/** Informs the tabs and workers of an origin of stored and removed responses. */

import type { StoredRecord } from './record.js';
import type { Removal } from './removal.js';
import { cacheStorage } from './storage.js';
import type { StorageOption } from '../rules/types.js';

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
