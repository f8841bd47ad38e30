/**
 * The writes that may still take effect. Without this list, a removal could be undone:
 *
 * 1. A `set` waits behind a lock, and times out.
 * 2. Its pending delete is sent on another connection, finds no row, and is acknowledged.
 * 3. The `set` arrives, and its outdated value stays until it expires.
 *
 * A driver's fifth rule limits step 3 to the write's deadline. So a removal is sent immediately,
 * and again when the write has ended or its deadline has passed. Only then is it acknowledged.
 */

import { pause } from '../../../base/waiting.js';

/** The time that the contract allows after a deadline, for a commit and for clocks that differ. */
const GRACE_MS = 1000;
/** Waiters poll, because in edge workers no request may wait for a Promise of another. */
const POLL_MS = 10;

/** A write is *open* while its outcome is unknown and it may still take effect. */
export interface OpenWrite {
  readonly key: string;
  /** Until when it may take effect, by `performance.now()`. */
  until: number;
}

/** The open writes of one cache. */
export class LateWrites {
  /** The key with the oldest last write comes first. */
  readonly #byKey = new Map<string, OpenWrite[]>();

  /** Adds a write whose deadline is `ms` from now. */
  add(key: string, ms: number): OpenWrite {
    const write = { key, until: performance.now() + ms + GRACE_MS };
    const others = this.of(key);
    this.#byKey.delete(key);
    this.#byKey.set(key, [...others, write]);
    return write;
  }

  /** Removes a write whose outcome is known. */
  end(write: OpenWrite): void {
    write.until = -Infinity;
    if (this.of(write.key).length === 0) {
      this.#byKey.delete(write.key);
    }
  }

  /** Frees the memory of old writes whose outcome never became known. */
  forgetOld(): void {
    for (const [key, writes] of this.#byKey) {
      if (writes.some(isOpen)) {
        return;
      }
      this.#byKey.delete(key);
    }
  }

  /** Returns the open writes of a key. */
  of(key: string): OpenWrite[] {
    return this.#byKey.get(key)?.filter(isOpen) ?? [];
  }

  /** Returns the open writes of all keys. */
  all(): OpenWrite[] {
    return [...this.#byKey.values()].flat().filter(isOpen);
  }
}

/** Whether a write may still take effect. */
export function isOpen({ until }: OpenWrite): boolean {
  return performance.now() < until;
}

/** Resolves when none of these writes can take effect any more. */
export async function outlast(writes: readonly OpenWrite[], signal: AbortSignal): Promise<void> {
  while (writes.some(isOpen)) {
    signal.throwIfAborted();
    await pause(POLL_MS);
  }
}
