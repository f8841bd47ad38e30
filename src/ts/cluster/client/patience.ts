/**
 * A *patient* call may wait for its turn in a burst, while its engine keeps answering. A call is
 * patient if its engine allows that, and the application has set neither `timeout` nor `'load'`.
 */

import { within } from '../../base/waiting.js';
import { connectionError } from '../links/errors.js';

/**
 * The timeout of a patient call: the default of a second, plus a nanosecond that tells it from a
 * `timeout` of `'1s'`. So each step of the call, such as the read of a tag marker, is patient too,
 * and shares no read and no timer with a call that is not.
 */
export const PATIENT_TIMEOUT_MS = 1000.000001;

/** How long a patient call may wait for its turn, in addition to its timeout. */
export const PATIENCE_MS = 10_000;

/**
 * Settles as `shared` does, which another call has begun with `itsTimeout`. If only that call is
 * patient, this one waits as long as the default timeout or its own, and then calls `late`.
 */
export function joinShared<T>(
  shared: Promise<T>,
  itsTimeout: number,
  timeout: number,
  late: (error: Error) => T,
): Promise<T> {
  if (itsTimeout !== PATIENT_TIMEOUT_MS || timeout === PATIENT_TIMEOUT_MS) {
    return shared;
  }
  const ms = Math.round(Math.max(timeout, itsTimeout));
  return within(ms, shared, () =>
    late(connectionError(`the engine did not answer within ${ms} ms`)),
  );
}
