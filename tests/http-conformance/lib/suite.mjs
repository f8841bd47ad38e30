/**
 * Selects and scores the tests of the third-party suite, the npm package `http-cache-tests`.
 *
 * A test is `required` (a MUST in the RFC), `optimal` (a reusable response is reused) or a `check`,
 * which only records how a cache behaves. A private cache runs the suite's browser edition, and a
 * shared cache runs its intermediary edition.
 *
 * A test counts as executed if it reached a verdict on the cache, so not if its setup failed. As in
 * the suite's own scoring, a test that depends on a failed test does not pass.
 */
import tests from 'http-cache-tests/tests/index.mjs';

/** Returns the tests of the `private` or `shared` edition, each with the name of its group. */
export function testsOf(edition) {
  const leftOut = edition === 'private' ? 'browser_skip' : 'browser_only';
  return tests.flatMap(({ name: group, tests: inside }) =>
    inside
      .filter((one) => one[leftOut] !== true)
      .map((one) => ({ ...one, group, kind: kind(one) })),
  );
}

/**
 * Scores the suite's `results`, which map each test id to `true` or `[error, message]`. Returns the
 * passed and total counts for each kind of test, and the list of tests that did not pass.
 */
export function score(edition, results) {
  const known = new Map(testsOf(edition).map((one) => [one.id, one]));
  const sums = { required: blank(), optimal: blank(), check: blank() };
  const failures = [];
  let executed = 0;
  for (const one of known.values()) {
    const verdict = judge(one, known, results);
    const sum = sums[one.kind];
    sum.total++;
    if (verdict.name === 'pass') sum.passed++;
    if (verdict.name === 'pass' || verdict.name === 'fail') executed++;
    if (verdict.name !== 'pass') {
      const { id, kind, group, name } = one;
      failures.push({ id, kind, group, name, verdict: verdict.name, why: verdict.why });
    }
  }
  return { edition, executed, ...sums, failures };
}

function kind(one) {
  return one.kind ?? 'required';
}

function blank() {
  return { passed: 0, total: 0 };
}

/** Returns the verdict on a test: pass, fail, setup, dependency or not run. */
function judge(one, known, results) {
  const result = results[one.id];
  if (result === undefined) return { name: 'not run', why: 'the suite has no result' };
  for (const id of one.depends_on ?? []) {
    const other = known.get(id);
    if (other !== undefined && judge(other, known, results).name !== 'pass') {
      return { name: 'dependency', why: `needs ${id}, which did not pass` };
    }
  }
  if (result === true) return { name: 'pass', why: '' };
  const [error, message] = result;
  return { name: error === 'Setup' ? 'setup' : 'fail', why: message };
}
