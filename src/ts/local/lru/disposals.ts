/** The callbacks of `LRUCache` for removed and stored values. */

import type { DisposeReason, InsertReason, LRUOptions } from './types.js';

/** How many callbacks may run inside one another. */
const DEPTH_MAX = 64;

/** A call that is due. */
interface Call {
  readonly callback: (value: never, key: never, reason: never) => void;
  readonly value: unknown;
  readonly key: unknown;
  readonly reason: string;
  next: Call | undefined;
}

/** Calls in their order, as a linked list: `shift` of a long array moves all of it. */
class Queue {
  #first: Call | undefined;
  #last: Call | undefined;

  add(callback: Call['callback'] | undefined, value: unknown, key: unknown, reason: string): void {
    if (callback !== undefined) {
      const call = { callback, value, key, reason, next: undefined };
      this.#last = this.#last === undefined ? (this.#first = call) : (this.#last.next = call);
    }
  }

  take(): Call | undefined {
    const call = this.#first;
    this.#first = call?.next;
    this.#last = this.#first && this.#last;
    return call;
  }
}

/**
 * The callbacks of one cache, and the calls that are due.
 *
 * lru-cache calls `dispose` during an operation and forbids it to use the cache. Here it is called
 * after the operation and may use the cache. `disposeAfter` comes after `dispose`. Fetches that
 * nobody waits for are aborted before both, because their methods may listen to that and use the
 * cache.
 */
export class Disposals<K, V> {
  readonly dispose: LRUOptions<K, V>['dispose'];
  readonly disposeAfter: LRUOptions<K, V>['disposeAfter'];
  readonly onInsert: LRUOptions<K, V>['onInsert'];
  readonly #first = new Queue();
  readonly #soon = new Queue();
  readonly #later = new Queue();
  #depth = 0;

  constructor(options: Pick<LRUOptions<K, V>, 'dispose' | 'disposeAfter' | 'onInsert'>) {
    // lru-cache ignores what is not a function.
    const read = <F>(given: F): F | undefined => (typeof given === 'function' ? given : undefined);
    this.dispose = read(options.dispose);
    this.disposeAfter = read(options.disposeAfter);
    this.onInsert = read(options.onInsert);
  }

  /** Queues the callbacks for a removed value. */
  left(value: V | undefined, key: K, reason: DisposeReason): void {
    if (value !== undefined) {
      this.#soon.add(this.dispose, value, key, reason);
      this.#later.add(this.disposeAfter, value, key, reason);
    }
  }

  /** Queues the callback for a stored value. */
  came(value: V, key: K, reason: InsertReason): void {
    this.#soon.add(this.onInsert, value, key, reason);
  }

  /** Queues the end of a fetch that nobody waits for. */
  ended(controller: AbortController, why: string): void {
    this.#first.add(abort, controller, undefined, why);
  }

  /** Makes the queued calls with `cache` as `this`, or leaves them to the `tell` further out. */
  tell(cache: object): void {
    while (this.#depth < DEPTH_MAX) {
      const call = this.#first.take() ?? this.#soon.take() ?? this.#later.take();
      if (call === undefined) return;
      this.#depth++;
      try {
        call.callback.call(cache, call.value as never, call.key as never, call.reason as never);
      } finally {
        this.#depth--;
      }
    }
  }
}

function abort(controller: AbortController, _: unknown, why: string): void {
  controller.abort(new Error(why));
}
