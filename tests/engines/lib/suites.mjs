/** The files of tests/engines whose tests all come from backends.mjs. */
export const SUITES = ['guarantees', 'shared-answers', 'shared-model', 'request-context'].map(
  (name) => `${name}.test.mjs`,
);
