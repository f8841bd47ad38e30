/**
 * Tells a busy engine from a silent one, which decides whether a patient call goes on waiting.
 *
 * A backlog *moves* when the engine answers a call that has waited for a long time. Quick answers
 * do not count: if later calls overtake a call, it waits for a lock and not for its turn.
 */

import { SILENCE_MS } from '../client/patience.js';

const LONG_WAIT_MS = 500;

/** The calls that wait for one engine. Times are by `performance.now()`. */
export class Backlog {
  /** When it has last moved. */
  movedAt = -Infinity;
  /** When a driver last answered while calls had to wait for their turn. Only errors use it. */
  busyAt = -Infinity;

  /** Records the answer to a call that was made at `madeAt`. */
  noteAnswer(madeAt: number, now: number): void {
    if (now - madeAt >= LONG_WAIT_MS) {
      this.movedAt = now;
    }
  }

  /** Returns when a call times out if the engine answers nothing more. */
  endOf(endsAt: number, patienceMs: number): number {
    const silentAt = this.movedAt + SILENCE_MS;
    return Math.max(endsAt, Math.min(silentAt, endsAt + patienceMs));
  }
}
