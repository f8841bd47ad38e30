/**
 * How far one `clear` of an engine has got. Its call and its retries share that.
 *
 * A `clear` runs in steps, each with the whole timeout. A pending `clear` blocks all writes, so it
 * must not fail because of its size.
 */

import { connectionError } from '../links/errors.js';
import type { ClearStep } from './store.js';

/** Returns for how long later calls with this timeout wait for a `clear` that has begun. */
export function clearWaitMs(timeoutMs: number): number {
  return Math.min(timeoutMs / 4, 250);
}

/** The steps of one `clear`. */
export class ClearProgress {
  #next: ClearStep | undefined;
  #stepsDone = 0;

  constructor(first: ClearStep) {
    this.#next = first;
  }

  /**
   * Passes each remaining step to `run`, until one fails.
   *
   * Retries can overlap: in edge workers no request may wait for the retry of another. A retry that
   * is overtaken rejects, or each of them would send all later steps.
   */
  async complete(run: (step: ClearStep) => Promise<ClearStep | undefined>): Promise<void> {
    let expected = this.#stepsDone;
    while (this.#next !== undefined) {
      if (expected !== this.#stepsDone) {
        throw connectionError('a pending clear is still being retried');
      }
      const next = await run(this.#next);
      if (expected === this.#stepsDone || next === undefined) {
        this.#next = next;
        this.#stepsDone++;
        expected++;
      }
    }
  }
}
