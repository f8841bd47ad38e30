/** What the stores of engines do alike with their connections. */

import { abortable } from '../base/waiting.js';
import { connectionError } from '../cluster/links/cluster-errors.js';

/** Opens a connection once; after a failure, again. */
export class Opening<T> {
  readonly #open: () => Promise<T>;
  #opening: Promise<T> | undefined;
  #isClosed = false;

  constructor(open: () => Promise<T>) {
    this.#open = open;
  }

  /** Resolves with the connection; rejects after {@link close}. */
  get(): Promise<T> {
    if (this.#isClosed) {
      return Promise.reject(connectionError('the engine is closed'));
    }
    return (this.#opening ??= this.#open().catch((error: unknown) => {
      this.#opening = undefined;
      throw error;
    }));
  }

  /** Works with the connection until `signal` aborts. */
  within<R>(signal: AbortSignal, work: (connection: T) => Promise<R>): Promise<R> {
    return abortable(this.get().then(work), signal);
  }

  /** Refuses all later use. */
  close(): void {
    this.#isClosed = true;
  }
}

/** Returns the mean of round trips after another one, which counts for an eighth. */
export function meanOf(beforeMs: number, tookMs: number): number {
  return beforeMs + (tookMs - beforeMs) * (beforeMs === 0 ? 1 : 0.125);
}
