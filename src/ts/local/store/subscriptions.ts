/**
 * Implements `subscribe`. The store records the keys that an operation may have changed. Afterwards
 * each is compared with its last state, so listeners are called once, and only for a change. A
 * timer for each key repeats this when its TTL ends. This object exists only with subscribers.
 */

import { setIdleTimer } from '../../base/clock.js';
import { isObject } from '../../base/platform.js';
import { DELAY_MAX_MS } from '../../base/waiting.js';
import type { LazyStore } from './lazy-store.js';

/** The listeners of a key; its fresh value and the end of its TTL when it was last read. */
interface Subscription {
  readonly key: string;
  readonly listeners: Set<() => unknown>;
  value?: unknown;
  until?: number | undefined;
  /** How many timers in a row fired too early, as with a fake clock. Each doubles the delay. */
  early?: number;
  clearTimer?: (() => void) | undefined;
}

/** The subscribed keys of one cache. */
export class Subscriptions<V> {
  readonly #root: LazyStore<V>;
  readonly #keys = new Map<string, Subscription>();
  /** The keys that may have changed, and whether each was written. */
  readonly #due = new Map<Subscription, boolean>();
  readonly #untap: () => void;

  constructor(root: LazyStore<V>) {
    this.#root = root;
    this.#untap = root.callbacks.watches.tap((kind, text) => {
      // Other removals are noted one by one.
      this.note(kind === 'clear' && text === '' ? undefined : text, kind === 'set');
    });
  }

  /** Adds a listener for a key of the store. Returns a function that removes it. */
  add(key: string, listener: () => unknown): () => void {
    const one = this.#keys.get(key) ?? { key, listeners: new Set() };
    if (one.listeners.size === 0) {
      this.#refresh(one);
    }
    const call = (): unknown => one.listeners.has(call) && listener();
    one.listeners.add(call);
    this.#keys.set(key, one);
    return () => {
      if (one.listeners.delete(call) && one.listeners.size === 0) {
        one.clearTimer?.();
        if (this.#keys.delete(key) && this.#keys.size === 0) {
          this.#untap();
          this.#root.callbacks.subscriptions = undefined;
        }
      }
    };
  }

  /** Notes that a key may have changed; `undefined`: any. */
  note(key: string | undefined, isWritten = false): void {
    for (const one of key === undefined ? this.#keys.values() : [this.#keys.get(key)]) {
      if (one !== undefined) {
        if (this.#due.size === 0) {
          this.#root.callbacks.queue.push(['change', {}]);
        }
        this.#due.set(one, isWritten || this.#due.get(one) === true);
      }
    }
  }

  /** Notes that all entries were restored. Stale ones count as changes too. */
  noteRestored(): void {
    for (const one of this.#keys.values()) {
      if (one.value === undefined && this.#root.store?.table.findHeld(one.key) !== undefined) {
        one.until = -Infinity;
        this.note(one.key);
      }
    }
  }

  /** Calls the listeners of the keys that have changed. */
  notify(): void {
    const due = [...this.#due];
    this.#due.clear();
    for (const [one, isWritten] of due) {
      const call = (work: () => unknown): void => {
        this.#root.callbacks.call(work, 'a subscriber failed', one.key);
      };
      call(() => {
        // An object that is set again may have other contents.
        if (
          one.listeners.size !== 0 &&
          (this.#refresh(one) || (isWritten && isObject(one.value)))
        ) {
          [...one.listeners].forEach(call);
        }
      });
    }
  }

  /** Reads a key without recording a use, and sets its timer; returns whether it has changed. */
  #refresh(one: Subscription): boolean {
    const { value, until = Infinity, early = 0 } = one;
    const table = this.#root.store?.table;
    const now = table?.exactNow() ?? 0;
    const slot = table?.slots.index.find(one.key);
    one.clearTimer?.();
    one.value = undefined;
    one.until = undefined;
    one.clearTimer = undefined;
    one.early = 0;
    if (table !== undefined && slot !== undefined && table.isFresh(slot, now)) {
      one.value = table.stored(slot);
      one.until = table.freshUntil(slot);
      if (one.until < Infinity && 2 ** early < DELAY_MAX_MS) {
        const delay = Math.min(Math.max(Math.ceil(one.until - now), 2 ** early), DELAY_MAX_MS);
        one.clearTimer = setIdleTimer(() => {
          one.early = early + 1;
          this.note(one.key);
          this.#root.callbacks.run();
        }, delay);
      }
    }
    // Objects are not compared: bytes mode makes a new one for each read.
    return until <= now || !(Object.is(value, one.value) || [value, one.value].every(isObject));
  }
}
