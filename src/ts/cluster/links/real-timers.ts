/** Waits that also end in a test with fake timers. */

import { setTimer } from '../../base/clock.js';
import { nodeBuiltin } from '../../base/platform.js';

/** `undefined` if the fake timers were installed before the import. */
const realSetTimeout = /* @__PURE__ */ unlessFake();

/** How many pauses make a second. Each lets the event loop turn, however long it was blocked. */
const STEPS = 10;
const STEP_MS = 100;

/** The fakes of Sinon, Jest and Vitest have a `clock`; that of `node:test` is a bound method. */
function unlessFake(): typeof setTimeout | undefined {
  const { clock, name } = Object(globalThis.setTimeout) as { clock?: object; name?: string };
  const isFake = clock !== undefined || name === 'bound #createTimer';
  return isFake ? undefined : globalThis.setTimeout;
}

/** Resolves after `ms` milliseconds of real time. */
export function realPause(ms: number): Promise<void> {
  const set = realSetTimeout ?? unlessFake() ?? setAtomicsTimeout;
  return new Promise((resolve) => {
    set(resolve, ms);
  });
}

/** The part of `Atomics` that is newer than ES2022. */
interface AsyncAtomics {
  waitAsync?(cells: Int32Array, index: number, value: number, ms: number): { value: unknown };
}

/** A timer that no test runner replaces, not even those that replace the module `node:timers`. */
function setAtomicsTimeout(callback: () => void, ms: number): void {
  const threads = nodeBuiltin('worker_threads') as
    { MessageChannel: typeof MessageChannel } | undefined;
  const atomics = Atomics as AsyncAtomics;
  if (threads === undefined || atomics.waitAsync === undefined) {
    setTimeout(callback, ms);
    return;
  }
  // The wait does not keep the process alive, but a port with a listener does.
  const { port1 } = new threads.MessageChannel();
  port1.onmessage = () => undefined;
  // With a timeout of 0 the event loop would not turn.
  const wait = atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Math.max(ms, 1));
  void Promise.resolve(wait.value).then(() => {
    port1.close();
    callback();
  });
}

/**
 * Settles as `work` does. Under fake timers it also resolves after a real second in which neither
 * they nor `progress` have moved, because the timeout of the work would then never come.
 */
export async function unlessTimeStops(work: Promise<void>, progress: () => number): Promise<void> {
  if (setTimeout === realSetTimeout) {
    return work;
  }
  const state = { ticks: 0, hasEnded: false };
  // Not an interval: a test may replace `setTimeout` alone.
  const tick = (): void => {
    state.ticks++;
    stopTicks = setTimer(tick, STEP_MS);
  };
  let stopTicks = setTimer(tick, STEP_MS);
  const untilStopped = async (): Promise<void> => {
    let stillSteps = 0;
    while (stillSteps < STEPS && !state.hasEnded) {
      const { ticks } = state;
      const before = progress();
      await realPause(STEP_MS);
      const isStill = ticks === state.ticks && before === progress();
      stillSteps = isStill ? stillSteps + 1 : 0;
    }
  };
  try {
    await Promise.race([work, untilStopped()]);
  } finally {
    state.hasEnded = true;
    stopTicks();
  }
}
