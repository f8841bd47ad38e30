/** The files whose tests all come from backends.mjs, as paths from tests/engines/sql. */
export const SUITES = ['guarantees', 'shared-answers', 'shared-model', 'request-context'].map(
  (name) => `../all-backends/${name}.test.mjs`,
);
