/** Waiting in a page for what takes a promise to find out. */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';

const WAIT_MS = 30_000;

/**
 * Runs `isSo` in the page until it resolves with true. `waitForFunction` cannot: it takes the
 * promise itself for a yes.
 */
export async function untilInPage(page, isSo) {
  const end = performance.now() + WAIT_MS;
  while (!(await page.evaluate(isSo))) {
    assert.ok(performance.now() < end, `waited in vain for ${isSo}`);
    await pause(20);
  }
}
