/** The test files that run only on the backends of backends.mjs, relative to tests/engines/sql. */
export const SUITES = ['guarantees', 'shared-answers', 'shared-model', 'request-context'].map(
  (name) => `../all-backends/${name}.test.mjs`,
);
