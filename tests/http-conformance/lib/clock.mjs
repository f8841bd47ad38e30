/**
 * The fake clock of a conformance run. It advances only when all running tests of the suite are
 * paused, so that a busy machine cannot change a result. All processes read it from one file.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/**
 * Writes the current time, rounded down to a second, to `file`. Returns the environment variables
 * that make a child process use this clock.
 */
export function startClock(file) {
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, `${Math.floor(Date.now() / 1_000) * 1_000}`);
  const reader = new URL('read-clock.mjs', import.meta.url);
  return { SUITE_CLOCK: file, NODE_OPTIONS: `--import=${reader.href}` };
}

/** Advances the time in `file` by `ms`, and returns the new time. */
export function advanceClock(file, ms) {
  const now = Number(readFileSync(file, 'latin1')) + ms;
  writeFileSync(`${file}.next`, `${now}`);
  renameSync(`${file}.next`, file);
  return now;
}

/**
 * Runs `suite`, a list of test groups, with the suite's own `runner`. `pass(ms)` advances the clock
 * for a pause. This function must be self-contained, because pages receive it as source text.
 */
export async function runPaced({ runner, results }, suite, { fetch, isPrivate, base, pass }) {
  const [PAUSE_MS, AT_ONCE] = [3_000, 100];
  const leftOut = isPrivate ? 'browser_skip' : 'browser_only';
  const count = suite.flatMap(({ tests }) => tests).filter((one) => one[leftOut] !== true).length;
  const { setTimeout } = globalThis;
  const paused = [];
  // Check the stack too, because the connections of `fetch` set timers of the same length.
  const isPause = (ms) => ms === PAUSE_MS && new Error().stack.includes('/client/utils.mjs');
  globalThis.setTimeout = (work, ms, ...rest) =>
    isPause(ms) ? paused.push(work) : setTimeout(work, ms, ...rest);
  let isOver = false;
  const run = runner.runTests(suite, fetch, isPrivate, base, AT_ONCE).finally(() => {
    isOver = true;
  });
  while (!isOver) {
    // The suite runs in batches of 100, and starts a batch only when the previous one has finished.
    const ended = Object.keys(results).length;
    const running = Math.min(count, (Math.floor(ended / AT_ONCE) + 1) * AT_ONCE) - ended;
    if (running > 0 && paused.length === running) {
      await pass(PAUSE_MS);
      for (const resume of paused.splice(0)) resume();
    }
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  await run;
  return runner.getResults();
}
