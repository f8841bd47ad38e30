/**
 * Compares the current type declarations with those of the releases: nothing may be removed or
 * narrowed. The last release offers all that the earlier ones did, so CI checks only the first and
 * the last.
 *
 * added.txt lists the additions until they are released. `BLESS=1` writes it.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import test from 'node:test';

import {
  packageOf,
  releasedProject,
  todaysProject,
  VERSIONS,
} from '../../lib/releases/packages.mjs';
import { ends } from '../../lib/releases/releases.mjs';
import { WIDENED } from './corrections.mjs';
import { additionsBetween, breaksBetween } from './lib/api.mjs';

const today = packageOf(todaysProject());
const list = new URL('added.txt', import.meta.url);

/** Whether a reported change is listed in `WIDENED` and is a widening, the only kind allowed. */
function isAccepted(sentence) {
  return WIDENED.some((one) => one.sentence === sentence) && / can be .+ now: /.test(sentence);
}

for (const version of ends(VERSIONS)) {
  test(`a program written for ${version} finds all that it uses`, () => {
    const sentences = breaksBetween(packageOf(releasedProject(version)), today);
    const breaks = sentences.filter((sentence) => !isAccepted(sentence));
    assert.ok(breaks.length === 0, `\n${breaks.join('\n')}\n`);
  });
}

test('added.txt lists what is new since the last release', () => {
  const lines = additionsBetween(packageOf(releasedProject(VERSIONS.at(-1))), today);
  const text = lines.map((line) => `${line}\n`).join('');
  if (process.env.BLESS !== undefined) {
    writeFileSync(list, text);
  }
  const listed = readFileSync(list, 'utf8');
  const gone = listed.split('\n').filter((line) => !text.includes(line));
  const come = lines.filter((line) => !listed.includes(line));
  const command = 'BLESS=1 node --test tests/released/api/declarations.test.mjs';
  const told = [`${command} if that is meant.`, 'gone:', ...gone, 'come:', ...come];
  assert.ok(text === listed, told.join('\n'));
});
