/** Timeouts that do not count the time in which the event loop was blocked. */

import { outsideRequest } from '../../base/platform.js';
import { DELAY_MAX_MS } from '../../base/waiting.js';
import { BLOCKED_MS, EXTENSIONS_MAX } from '../../wasm/numbers/timing.js';

/**
 * Calls `onLate` after `ms` milliseconds; returns a function that cancels the call.
 *
 * While the event loop is blocked nothing is sent or received, and afterwards timers run before
 * sockets are read. So the timer runs four times, and a late run extends the timeout, by the rule
 * for stalls of `src/cluster/coordinator/mod.rs`.
 */
export function startTimeout(ms: number, onLate: () => void): () => void {
  let [left, extensions] = [ms, 0];
  let timer: ReturnType<typeof setTimeout>;
  const wait = (): void => {
    const [since, step] = [performance.now(), Math.ceil(Math.min(left, ms / 4, DELAY_MAX_MS))];
    timer = setTimeout(() => {
      const passed = Math.max(step, performance.now() - since);
      const blocked = passed - step > BLOCKED_MS ? Math.min(passed, 2 * (passed - step)) : 0;
      left -= passed;
      if (blocked > 0 && (blocked >= ms / 8 || left <= 0) && extensions++ < EXTENSIONS_MAX) {
        left += blocked;
      }
      (left > 0 ? wait : onLate)();
    }, step);
  };
  outsideRequest(wait);
  return () => {
    clearTimeout(timer);
  };
}
