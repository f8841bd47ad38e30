/** The warning of `routeCache` and the response cache about an origin that may be overloaded. */

import { warnOnce } from '../../base/warning.js';

/** How many waits for one response have to run out. */
const WAITS_MIN = 10;

/** Warns on a server if too many waits for one response have run out. `guide` has the remedy. */
export function warnOfWaits(waitsRunOut: number, guide: string): void {
  // workerd also has `ServiceWorkerGlobalScope`, but no `importScripts`.
  const isBrowser = 'document' in globalThis || 'importScripts' in globalThis;
  if (waitsRunOut >= WAITS_MIN && !isBrowser) {
    warnOnce(
      'ten or more requests have timed out waiting for one slow response, so each may go to the ' +
        'origin and overload it. Keep long polls and streams out of the cache, and see ' +
        `${guide}#protect-the-origin`,
    );
  }
}
