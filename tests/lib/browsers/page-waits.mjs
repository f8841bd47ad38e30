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

/**
 * Waits until an activated service worker controls the page. A failure names the browser and the
 * states of the workers.
 */
export async function untilControlled(page) {
  let seen;
  const isControlled = async () => {
    seen = await page.evaluate(readWorkerStates);
    return seen.controller === 'activated';
  };
  await until('the worker controls the tab', isControlled).catch((cause) => {
    throw new Error(`${cause.message}; last seen: ${JSON.stringify(seen)}`, { cause });
  });
}

async function readWorkerStates() {
  const { serviceWorker, userAgent } = navigator;
  // Firefox updates a worker's `state` only through a registration object. If the page's object is
  // garbage-collected during the installation, the controller stays 'activating' until this call.
  const registration = await serviceWorker.getRegistration();
  return {
    controller: serviceWorker.controller?.state ?? 'none',
    installing: registration?.installing?.state ?? 'none',
    waiting: registration?.waiting?.state ?? 'none',
    active: registration?.active?.state ?? 'none',
    userAgent,
  };
}
