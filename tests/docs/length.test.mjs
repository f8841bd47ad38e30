/** Checks the word limits of the README and the guides, so that they can be read to the end. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot, run } from '../../xtask/docs/tools.mjs';

const MAX_WORDS = 2_200;

/** Reference pages, which are exempt from the limit. */
const NO_GUIDE = /^(reference\/|internals\/|api\.md$|benchmarks-details\.md$)/;

const textOf = (page) => readFileSync(inRoot('docs', page), 'utf8');

/** Counts words as `wc -w` does, including those in code blocks. */
const wordsOf = (page) => textOf(page).match(/\S+/g).length;

const listed = await run('git', ['ls-files', '*.md'], { cwd: inRoot('docs') });
const guides = listed.match(/^.+$/gm).filter((page) => !NO_GUIDE.test(page));

test('no guide has more than 2,200 words', () => {
  assert.ok(guides.length > 40, `${guides.length} guides`);
  const tooLong = guides.filter((page) => wordsOf(page) > MAX_WORDS);
  assert.deepEqual(
    tooLong.map((page) => `docs/${page} has ${wordsOf(page)} words; move a section elsewhere`),
    [],
  );
});

test('the guides in folders have at most 36,000 words and 50 long bold passages', () => {
  const pages = guides.filter((page) => page.includes('/'));
  const words = pages.reduce((sum, page) => sum + wordsOf(page), 0);
  assert.ok(words <= 36_000, `${words} words`);
  const prose = pages.map((page) => textOf(page).replaceAll(/```[^]*?```|`[^`\n]*`/g, 'code'));
  const bold = prose.flatMap((text) => text.match(/\*\*[^]+?\*\*/g) ?? []);
  const long = bold.filter((passage) => passage.split(/\s+/).length >= 5);
  assert.ok(long.length <= 50, `${long.length} bold passages of five words or more`);
});

test('the README has at most 1,000 words', () => {
  assert.ok(wordsOf('../README.md') <= 1_000);
});
