/** The build replaces this file by `hooks-none.ts` in generated workers. */

/** Whether a program can give functions: plugins and `on`. */
export const HAS_HOOKS: boolean = true;
