/** The callbacks of `LRUCache` for removed and stored values. */

import type { Pending } from './pending.js';
import type { Disposer, DisposeReason, Inserter, InsertReason } from './types.js';

/**
 * The callbacks of one cache, and the calls that are due.
 *
 * lru-cache calls `dispose` during an operation and forbids it to use the cache. Here it is called
 * after the operation and may use the cache. `disposeAfter` comes after `dispose`. Fetches that
 * nobody waits for are aborted before both, because their methods may listen to that and use the
 * cache.
 */
export class Disposals<K, V> {
  readonly dispose: Disposer<K, V> | undefined;
  readonly disposeAfter: Disposer<K, V> | undefined;
  readonly onInsert: Inserter<K, V> | undefined;
  readonly #first: (() => void)[] = [];
  readonly #soon: (() => void)[] = [];
  readonly #later: (() => void)[] = [];

  constructor(
    dispose: Disposer<K, V> | undefined,
    disposeAfter: Disposer<K, V> | undefined,
    onInsert: Inserter<K, V> | undefined,
  ) {
    this.dispose = readFunction(dispose);
    this.disposeAfter = readFunction(disposeAfter);
    this.onInsert = readFunction(onInsert);
  }

  /** Whether there is a callback for removed values. */
  get wantsLeft(): boolean {
    return this.dispose !== undefined || this.disposeAfter !== undefined;
  }

  /** Queues the callbacks for a removed value. */
  left(value: V | undefined, key: K, reason: DisposeReason): void {
    const { dispose, disposeAfter } = this;
    if (value === undefined) {
      return;
    }
    if (dispose !== undefined) {
      this.#soon.push(() => {
        dispose(value, key, reason);
      });
    }
    if (disposeAfter !== undefined) {
      this.#later.push(() => {
        disposeAfter(value, key, reason);
      });
    }
  }

  /** Queues the callback for a stored value. */
  came(value: V, key: K, reason: InsertReason): void {
    const { onInsert } = this;
    if (onInsert !== undefined) {
      this.#soon.push(() => {
        onInsert(value, key, reason);
      });
    }
  }

  /** Queues the end of a fetch that nobody waits for. */
  ended({ controller }: Pending<V>, why: string): void {
    this.#first.push(() => {
      controller.abort(new Error(why));
    });
  }

  /** Makes the queued calls. */
  tell(): void {
    if (this.#first.length + this.#soon.length + this.#later.length === 0) {
      return;
    }
    const next = (): (() => void) | undefined =>
      this.#first.shift() ?? this.#soon.shift() ?? this.#later.shift();
    for (let call = next(); call !== undefined; call = next()) {
      call();
    }
  }
}

/** Ignores a value that is not a function, as lru-cache does. */
function readFunction<F>(given: F | undefined): F | undefined {
  return typeof given === 'function' ? given : undefined;
}
