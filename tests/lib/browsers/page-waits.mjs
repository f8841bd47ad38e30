/** Waiting in a page. */
import { until } from '../wait.mjs';

/** After this long a driver takes an event for lost: no load on the machine gets there. */
export const PAGE_GIVE_UP_MS = 300_000;

/**
 * Runs `isSo` in the page until it resolves with true. `waitForFunction` cannot: it takes the
 * promise itself for a yes.
 */
export async function untilInPage(page, isSo) {
  await until(`the page says yes to ${isSo}`, () => page.evaluate(isSo));
}
