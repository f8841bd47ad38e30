/**
 * Lets a call wait for the unfinished removals of its key.
 *
 * A removal reads the key's last message and then replaces it, and starts over after a conflict. So
 * it would remove a value that this client writes in between, and a read would overtake it.
 *
 * Removals do not wait for each other, nor for reads: a tag may be invalidated more often than once
 * in a round trip. A removal only waits for the writes that an earlier removal has held up.
 */

import { abortable } from '../../../base/waiting.js';
import { HeldWork } from '../opening.js';

interface Removal {
  hasEnded: boolean;
  /** The calls that came after it, and before the next removal. */
  readonly followers: HeldWork;
}

/** What is unfinished for one key. */
interface Unfinished {
  /** In the order of their calls. A removal leaves when it and all earlier ones have ended. */
  readonly removals: Removal[];
  /** The writes among their followers. */
  readonly writes: Set<Promise<unknown>>;
}

/** The unfinished removals of one store. A call whose signal aborts while it waits is not sent. */
export class Removals {
  readonly #keys = new Map<string, Unfinished>();

  /** Runs a read after the removals of its key. */
  read<T>(key: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const last = this.#keys.get(key)?.removals.at(-1);
    return last === undefined ? work() : last.followers.hold(signal, work);
  }

  /** Runs a write after the removals of its key. */
  write<T>(key: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const writes = this.#keys.get(key)?.writes;
    if (writes === undefined) {
      return work();
    }
    const writing = abortable(this.read(key, signal, work), signal);
    writes.add(writing);
    return writing.finally(() => writes.delete(writing));
  }

  /** Runs a removal. Later calls wait until it has settled, or until `signal` has aborted. */
  async remove<T>(key: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const unfinished: Unfinished = this.#keys.get(key) ?? { removals: [], writes: new Set() };
    const { removals, writes } = unfinished;
    const removal = { hasEnded: false, followers: new HeldWork() };
    removals.push(removal);
    this.#keys.set(key, unfinished);
    try {
      if (writes.size > 0) {
        await abortable(Promise.allSettled(writes), signal);
      }
      return await abortable(work(), signal);
    } finally {
      removal.hasEnded = true;
      while (removals[0]?.hasEnded === true) {
        removals.shift()!.followers.release();
      }
      if (removals.length === 0) {
        this.#keys.delete(key);
      }
    }
  }
}
