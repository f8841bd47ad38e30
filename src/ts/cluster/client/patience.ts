/**
 * A *patient* call may wait for its turn in a burst, while its engine keeps answering. A call is
 * patient if its engine allows that, and the application has set neither `timeout` nor `'load'`.
 * The `timeout` of a load has its own rule (`LoadCall.limitPatience`).
 *
 * So a patient call whose row is locked may fail only when the burst is over, and a blocked event
 * loop can make it wait longer than {@link PATIENCE_MS}.
 */

import { within } from '../../base/waiting.js';
import { connectionError } from '../links/errors.js';

/** The timeout of each step of a call, such as the read of a tag marker. A number is in ms. */
export type StepTimeout = number | 'patient';

/** For how long the engine may be silent during a patient step: the default timeout. */
export const SILENCE_MS = 1000;

/** How long a patient step may wait for its turn, in addition to its timeout. */
export const PATIENCE_MS = 10_000;

/** How often a call that waits for a patient one checks for a backlog. */
const CHECK_MS = 100;

/** Returns the milliseconds of a timeout, without any wait for a turn. */
export function msOf(timeout: StepTimeout): number {
  return timeout === 'patient' ? SILENCE_MS : timeout;
}

/**
 * Settles as `work` does, which belongs to a patient call. Once `timeout` has passed, calls
 * `giveUp` as soon as that work waits for a backend that is backlogged.
 */
export async function unlessBacklogged<T>(
  work: Promise<T>,
  timeout: StepTimeout,
  backend: { readonly isBacklogged?: boolean | undefined },
  giveUp: (error: Error) => T,
  isWaiting = (): boolean => true,
): Promise<T> {
  const ended = work.then(() => true);
  let ms = msOf(timeout);
  while ((await within(ms, ended)) !== true) {
    if (backend.isBacklogged === true && isWaiting()) {
      return giveUp(
        connectionError('the engine was too busy for the call; make fewer calls at a time'),
      );
    }
    ms = CHECK_MS;
  }
  return work;
}
