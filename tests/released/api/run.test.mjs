/**
 * Runs the programs in programs/ with the release they were written for and with the current build.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import test from 'node:test';

import { FIRST, releasedProject, todaysProject } from '../../lib/releases/packages.mjs';
import { CORRECTIONS } from './corrections.mjs';
import { programs } from './lib/programs.mjs';

const runner = fileURLToPath(new URL('lib/runner.mjs', import.meta.url));

/**
 * Runs the programs with a project's package. Resolves with the error of each that failed, by name.
 */
async function failuresWith(project) {
  const env = { ...process.env };
  // The child process must not report to the outer test runner.
  delete env.NODE_TEST_CONTEXT;
  const child = fork(runner, [project], { env, execArgv: [] });
  const results = new Map();
  child.on('message', ({ name, error }) => results.set(name, error));
  const code = await new Promise((resolve) => child.once('exit', resolve));
  const missing = programs().filter(({ name }) => !results.has(name));
  assert.deepEqual([code, missing.map(({ name }) => name)], [0, []], 'all programs end');
  return new Map([...results].filter(([, error]) => error !== undefined));
}

const [released, today] = [releasedProject(FIRST), todaysProject()];
const first = failuresWith(released);
const second = today === released ? first : failuresWith(today);
// Avoid unhandled rejections. The tests that await these promises report their errors.
void Promise.allSettled([first, second]);

test('with 0.1.0, only the programs for its corrected faults fail', async () => {
  const failures = await first;
  const corrected = CORRECTIONS.map(({ program }) => program);
  const failed = [...failures].map(([name]) => name.replace(/-slim$/, ''));
  const others = [...failures].filter((_, index) => !corrected.includes(failed[index]));
  assert.ok(others.length === 0, `\n${others.flat().join('\n')}\n`);
  assert.deepEqual([...new Set(failed)].sort(), corrected.sort());
});

test("programs written for 0.1.0 have the right results with today's package", async () => {
  const failures = await second;
  assert.ok(failures.size === 0, `\n${[...failures].flat().join('\n')}\n`);
});
