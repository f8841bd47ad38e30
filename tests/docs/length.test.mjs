/** The length of the guides, which a reader should be able to read in one go. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot, run } from '../../xtask/docs/tools.mjs';

const MAX_WORDS = 2_200;

/** The pages in which readers look things up. */
const NO_GUIDE = /^(reference\/|internals\/|api\.md$|benchmarks-details\.md$)/;

/** Counts as `wc -w` does, so code counts too. */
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
