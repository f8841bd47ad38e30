/**
 * RFC 9111 conformance: runs the http-cache-tests suite against Tidecache in Node. A soak run adds
 * the service worker and the controls. The scores are saved in target/http-conformance, and `node
 * tests/http-conformance/report.mjs` writes them into docs/conformance.md.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { CONTESTANTS, CONTROLS } from './lib/contestants.mjs';
import { score, testsOf } from './lib/suite.mjs';
import { FAILING } from './reasons.mjs';

const inNode = CONTESTANTS.filter(({ name }) => name !== 'worker');
const scored = (failures) => failures.filter(({ kind }) => kind !== 'check');
const described = ({ kind, id, why }) => `${kind} ${id}: ${why}`;

for (const { name, title, run } of longer(inNode, CONTESTANTS)) {
  test(`${name}: ${title} fails only the listed tests`, async () => {
    const failures = scored((await run()).failures);
    const lost = failures.filter(({ id }) => !FAILING[name].includes(id));
    assert.deepEqual(lost.map(described), []);
    const won = FAILING[name].filter((id) => !failures.some((failure) => failure.id === id));
    assert.deepEqual(won, [], `remove from reasons.mjs, and run report.mjs: ${won.join(', ')}`);
  });
}

for (const { name, title, floors, run } of longer([], CONTROLS)) {
  test(`${name}: ${title} stays above its floors`, async () => {
    const { executed, required, optimal, failures } = await run();
    const got = { executed, required: required.passed, optimal: optimal.passed };
    const text = scored(failures).map(described).join('\n');
    for (const [what, floor] of Object.entries(floors)) {
      assert.ok(got[what] >= floor, `${what}: ${got[what]}, floor ${floor}; lost:\n${text}`);
    }
  });
}

test('the manual has the scores that follow from the listed tests', () => {
  const page = readFileSync(inRoot('docs/conformance.md'), 'utf8');
  for (const { name, title, edition } of CONTESTANTS) {
    const scores = ['required', 'optimal'].map((kind) => {
      const all = testsOf(edition).filter((one) => one.kind === kind);
      return `${all.filter(({ id }) => !FAILING[name].includes(id)).length}/${all.length}`;
    });
    const row = `| ${[title, edition, ...scores].join(' | ')} |`;
    assert.ok(page.includes(row), `docs/conformance.md lacks ${row}`);
  }
});

test('the suite has the expected numbers of required and optimal tests', () => {
  const count = (edition, kind) => testsOf(edition).filter((one) => one.kind === kind).length;
  assert.deepEqual([count('private', 'required'), count('private', 'optimal')], [147, 68]);
  assert.deepEqual([count('shared', 'required'), count('shared', 'optimal')], [157, 86]);
});

test('a suite that did not run passes nothing', () => {
  const { executed, required, optimal } = score('private', {});
  assert.deepEqual([executed, required.passed, optimal.passed], [0, 0, 0]);
});

test('a test whose dependency failed is not passed', () => {
  const results = Object.fromEntries(testsOf('private').map(({ id }) => [id, true]));
  assert.equal(score('private', results).required.passed, 147);
  results['stale-close'] = ['Assertion', 'no'];
  assert.equal(score('private', results).required.passed, 143);
});
