/** Checks the word limit of the guides, so that each can be read in one sitting. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot, run } from '../../xtask/docs/tools.mjs';

const MAX_WORDS = 2_200;

/** Reference pages, which are exempt from the limit. */
const NO_GUIDE = /^(reference\/|internals\/|api\.md$|benchmarks-details\.md$)/;

/** Counts words as `wc -w` does, including those in code blocks. */
const wordsOf = (page) => readFileSync(inRoot('docs', page), 'utf8').match(/\S+/g).length;

test('no guide has more than 2,200 words', async () => {
  const listed = await run('git', ['ls-files', '*.md'], { cwd: inRoot('docs') });
  const guides = listed.match(/^.+$/gm).filter((page) => !NO_GUIDE.test(page));
  assert.ok(guides.length > 40, `${guides.length} guides`);
  const tooLong = guides.filter((page) => wordsOf(page) > MAX_WORDS);
  assert.deepEqual(
    tooLong.map((page) => `docs/${page} has ${wordsOf(page)} words; move a section elsewhere`),
    [],
  );
});
