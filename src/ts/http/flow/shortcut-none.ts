/** In place of `shortcut.ts` in the bundles for browsers. */

import type * as Full from './shortcut.js';

/** Returns the function as it is. */
export const withShortcut: typeof Full.withShortcut = (cachedFetch) => cachedFetch;
