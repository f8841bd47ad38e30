/** Checks that the READMEs of tests, examples and benches/js list each of their folders. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { inRoot, run } from '../../xtask/docs/tools.mjs';

for (const parent of ['tests', 'examples', 'benches/js']) {
  test(`${parent}/README.md has a row for each folder`, async () => {
    const files = await run('git', ['ls-files'], { cwd: inRoot(parent) });
    const index = readFileSync(inRoot(parent, 'README.md'), 'utf8');
    const rows = index.match(/(?<=^\| `)[\w-]+(?=`)/gm);
    assert.deepEqual(new Set(rows), new Set(files.match(/^[\w-]+(?=\/)/gm)));
  });
}
