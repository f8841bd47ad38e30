/** In place of `hooks.ts` in generated workers, which saves each a kilobyte. */

/** Their options are data. */
export const HAS_HOOKS = false;
