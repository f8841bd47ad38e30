/**
 * Tests the mutation tester of `cargo xtask soak mutants`, with a few mutants and weak.test.mjs.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import test from 'node:test';

import { inRoot, root, write } from '../../lib/projects/project.mjs';

const MUTANTS = {
  "delete call | checkFunction(options.fetchMethod, 'fetchMethod')": 'killed',
  'drop operand | maxSize !== 0': 'killed',
  "delete call | checkFunction(options.memoMethod, 'memoMethod')": 'survived',
  'drop operand | Boolean(maxEntrySize)': 'unreached',
  'force true | isNoLongerThere': 'gone',
};

test('the tool tells a killed mutant from a surviving one', async () => {
  const keys = Object.keys(MUTANTS).map(
    (mutant) => `mutant: local/lru/lru-cache.ts | checkOptions | ${mutant} | 1\n`,
  );
  await write(inRoot('target/mutants'), { 'weak.txt': keys.join('') });
  const options = ['--keys', 'target/mutants/weak.txt', '--tests', 'mutants/weak'];
  const { stdout, stderr, status } = spawnSync(
    process.execPath,
    ['xtask/js/mutants/main.mjs', ...options],
    { cwd: root, encoding: 'utf8' },
  );
  assert.equal(stderr, '');
  const lines = stdout.split('\n');
  for (const [mutant, result] of Object.entries(MUTANTS)) {
    const code = mutant.split(' | ')[1];
    assert.equal(lines.find((line) => line.includes(code))?.split(' ')[0], result, stdout);
  }
  assert.match(stdout, /by tests\/soak\/mutants\/weak.test.mjs: fetchMethod .* \(not "#1"\)\n/);
  assert.equal(status, 1);
});
