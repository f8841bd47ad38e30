/** In place of `wait-warning.ts` in the bundles for browsers, which never get that warning. */

import type * as Full from './wait-warning.js';

/** Does nothing. */
export const warnOfWaits: typeof Full.warnOfWaits = () => undefined;
