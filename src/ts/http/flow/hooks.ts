/** The build replaces this file by `hooks-none.ts` in generated workers. */

/** Whether an application can pass functions: plugins and `on`. */
export const HAS_HOOKS: boolean = true;
