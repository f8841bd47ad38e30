/**
 * The programs in programs/ were written for 0.1.0, and use its whole API. They must compile
 * against its declarations, which validates the programs, and against the current ones.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { FIRST, packageOf, releasedProject, todaysProject } from '../../lib/releases/packages.mjs';
import { codesOf } from './lib/api.mjs';
import { unmentioned } from './lib/mentions.mjs';
import { check, checkWithNewest, programs } from './lib/programs.mjs';

const released = releasedProject(FIRST);
const checked = check(released);

test('the programs compile with the package that they were written for', () => {
  assert.deepEqual(checked.complaints, []);
});

test("the programs compile with today's package", () => {
  const today = todaysProject();
  const { complaints } = today === released ? checked : check(today);
  assert.ok(complaints.length === 0, `what 0.1.0 offered fails:\n${complaints.join('\n')}`);
});

test("the programs compile with today's package and the newest TypeScript", () => {
  assert.deepEqual(checkWithNewest(todaysProject()), { status: 0, output: '' });
});

test('the programs use every export, member, option, parameter and code of 0.1.0', () => {
  assert.deepEqual(unmentioned(released, checked), []);
  const texts = programs().map(({ text }) => text);
  const codes = codesOf(packageOf(released));
  assert.deepEqual(
    codes.filter((code) => !texts.some((text) => text.includes(code))),
    [],
  );
});
