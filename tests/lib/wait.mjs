/** The ways in which a test waits in real time. ESLint refuses other pauses below tests/. */
import { setTimeout as pause } from 'node:timers/promises';

/** The timeout of a call that has to be answered: no load on the machine makes it pass. */
export const LONG_TIMEOUT_MS = 60_000;

/** The timeout of a call that has to end without it: the test hangs if the call waits for it. */
export const ENDLESS_TIMEOUT_MS = 3_600_000;

/** After this long `until` takes the event for lost. It bounds no work, only the wait for a fault. */
const GIVE_UP_MS = 120_000;

/**
 * Calls `read` until it gives a truthy value, and resolves with that. `what` names the event, as in
 * `until('the node is up', () => node.isUp)`. An error of `read` ends the wait.
 */
export async function until(what, read) {
  const end = performance.now() + GIVE_UP_MS;
  for (let pauseMs = 1; ; pauseMs = Math.min(2 * pauseMs, 25)) {
    const value = await read();
    if (value) return value;
    if (performance.now() > end) throw new Error(`waited in vain until ${what}`);
    await pause(pauseMs);
  }
}

/**
 * Lets at least `ms` pass on a clock that the test cannot set, such as that of a server or a
 * browser: to get beyond a deadline there, or to pace a load. The test must also pass if much more
 * time goes by. It shows neither that something has happened nor that nothing will.
 */
export async function letTimePass(ms) {
  const end = performance.now() + ms;
  // Node's timers may fire a millisecond early.
  while (performance.now() < end) await pause(end - performance.now());
}
