/**
 * `getOrSetMany` in a cluster. A client that waited for one lease while it held another could wait
 * for a client that does the same. So a round loads the keys whose leases are free, and leaves
 * those that are taken to the next round.
 */

import { Batch } from '../../base/batch.js';
import { KeyedQueue } from '../../base/single-flight.js';
import { checkAborted } from '../../base/waiting.js';
import type { LoaderContext } from '../links/types.js';
import { isUnavailable } from './breaker.js';

/** How many calls of `getMany` and its like run at once: fewer than a node takes. */
export const CALLS_MAX = 64;

/** One attempt to read or load some keys. */
export class Round<V> extends Batch<V, LoaderContext<V>> {
  /** How many more leases are renewed. A node remembers no more, and each costs messages. */
  leasesLeft = 1024;
  readonly #lanes = new KeyedQueue();
  #calls = 0;
  #failure: Promise<never> | undefined;

  /** Queues a call of the backend. After one has found it unavailable, all fail in the same way. */
  inTurn<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#lanes.run(String(this.#calls++ % CALLS_MAX), async () => {
      checkAborted(signal);
      const result = this.#failure ?? call();
      return result.catch((error: unknown) => {
        this.#failure ??= isUnavailable(error) ? (result as Promise<never>) : undefined;
        throw error;
      });
    });
  }
}
