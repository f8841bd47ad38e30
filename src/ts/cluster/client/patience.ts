/**
 * A *patient* call may wait for its turn in a burst, while its engine keeps answering. A call is
 * patient if its engine allows that, and the application has set neither `timeout` nor `'load'`.
 */

/**
 * The timeout of a patient call: the default of a second, plus a nanosecond that tells it from a
 * `timeout` of `'1s'`. So each step of the call, such as the read of a tag marker, is patient too,
 * and shares no read and no timer with a call that is not.
 */
export const PATIENT_TIMEOUT_MS = 1000.000001;

/** How long a patient call may wait for its turn, in addition to its timeout. */
export const PATIENCE_MS = 10_000;
