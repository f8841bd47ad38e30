/** In place of `server-validation.ts` in the bundle for browsers. */

import type * as Full from './server-validation.js';

/** The browser's own cache revalidates the target of a redirect. */
export const mayValidateTarget: typeof Full.mayValidateTarget = () => false;

/** Browsers send no further header lines. */
export const linesForValidators: typeof Full.linesForValidators = () => '';
