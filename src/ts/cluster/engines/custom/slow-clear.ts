/**
 * Waits in steps for the `clear` of a driver, which is one call however long it takes.
 *
 * A step waits briefly, and then sends a read. So a storage that is down fails within the timeout,
 * and one that answers gets more time. That time is limited, since the call itself may be lost.
 */

import { onAbort, within } from '../../../base/waiting.js';
import { connectionError } from '../../links/errors.js';
import { clearWaitMs } from '../clear-progress.js';
import type { CallSignal, ClearStep } from '../store.js';

/** How many timeouts the driver's `clear` may take. */
const TIMEOUTS_MAX = 10;

/** The calls of a driver that the steps need. */
interface ClearCalls {
  /** Calls `onSent` when the call has left the queue. */
  clear(signal: AbortSignal, onSent: () => void): Promise<unknown>;
  read(signal: CallSignal): Promise<unknown>;
}

/** One call of a driver's `clear`. */
interface RunningClear {
  readonly controller: AbortController;
  readonly sent: Promise<unknown>;
  readonly done: Promise<true>;
  /** When it is given up, by `performance.now()`. */
  readonly endsAt: number;
}

/** Returns the first step. */
export function slowClear(calls: ClearCalls): ClearStep {
  const begin: ClearStep = (signal) => {
    const controller = new AbortController();
    let onSent!: () => void;
    const sent = new Promise<void>((resolve) => (onSent = resolve));
    const done = calls.clear(controller.signal, onSent).then(() => true as const);
    const endsAt = performance.now() + TIMEOUTS_MAX * signal.timeoutMs!;
    return wait({ controller, sent, done, endsAt }, signal);
  };
  const wait = async (running: RunningClear, signal: CallSignal) => {
    const stopListening = onAbort(signal, () => {
      running.controller.abort(signal.reason);
    });
    try {
      if (await isDone(running, calls, signal)) {
        return undefined;
      }
    } catch (error) {
      running.controller.abort(error);
      throw error;
    } finally {
      stopListening();
    }
    // A retry makes a new call, because this one has been given up or belongs to another request.
    let tries = 0;
    const next: ClearStep = (later) => (++tries === 1 ? wait(running, later) : begin(later));
    return next;
  };
  return begin;
}

async function isDone(running: RunningClear, calls: ClearCalls, signal: CallSignal) {
  const { sent, done, endsAt } = running;
  const timeoutMs = signal.timeoutMs!;
  if (performance.now() > endsAt) {
    throw connectionError(`the driver did not answer within ${TIMEOUTS_MAX * timeoutMs} ms`);
  }
  await Promise.race([sent, done]);
  // Later calls of the cache wait for the first step.
  const isQuick = await within(clearWaitMs(timeoutMs), done);
  if (isQuick === true) {
    return true;
  }
  // The `clear` may have locked the storage, so after a failed read the step waits for its end.
  const answered = calls.read(signal).then(
    () => false,
    () => done,
  );
  return Promise.race([done, answered]);
}
