/**
 * The pauses of a client that makes no calls and cannot connect.
 *
 * Each attempt may ask the application's server for a ticket, and a tab can stay open for days. So
 * after a dozen failures the usual pause goes on doubling, up to a minute. Any call ends it.
 */

import { IDLE_FAILURES, PAUSE_MS_MAX_IDLE } from '../../wasm/numbers/timing.js';

/** Whether the pause is longer than usual after so many failures since the client's last call. */
export const isLongPause = (idleFailures: number): boolean => idleFailures > IDLE_FAILURES;

/** Returns a random pause of up to `usualMs`, or more if it {@link isLongPause}. */
export function randomPauseMs(usualMs: number, idleFailures: number): number {
  const doublings = Math.max(0, idleFailures - IDLE_FAILURES);
  return Math.random() * Math.min(PAUSE_MS_MAX_IDLE, usualMs * 2 ** doublings);
}
