/** Timeouts and polling for browser tests. */
import { until } from '../wait.mjs';

/** The timeout of the browser drivers. It is so long that a busy machine never reaches it. */
export const PAGE_GIVE_UP_MS = 300_000;

/**
 * Polls `isSo` in the page until it resolves with true. `waitForFunction` cannot do that, since it
 * treats the promise itself as truthy.
 */
export async function untilInPage(page, isSo) {
  await until(`the page says yes to ${isSo}`, () => page.evaluate(isSo));
}
