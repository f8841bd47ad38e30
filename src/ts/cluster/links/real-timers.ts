/** Waits that also end in a test whose fake timers were installed after the import. */

import { setTimer } from '../../base/clock.js';

const realSetTimeout = globalThis.setTimeout;

/** How many pauses make a second. Each lets the event loop turn, however long it was blocked. */
const STEPS = 10;
const STEP_MS = 100;

/** Resolves after `ms` milliseconds of real time. */
export function realPause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    realSetTimeout(resolve, ms);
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
