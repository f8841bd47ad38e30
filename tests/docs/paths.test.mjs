/** Checks that the docs paths named in messages, comments and the packages' documentation exist. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';

import { POINTERS } from '../../xtask/docs/sidebar.mjs';
import { inRoot, run } from '../../xtask/docs/tools.mjs';

/** Matches a `docs/` path from the repository's root, but not the end of another site's URL. */
const PATH = /(?<![\w-]\/|[\w-])docs\/[\w/-]+(?:\.[a-z]+)?(?:#[\w-]+)?/g;

/** The docs paths that released versions print in their messages. */
const RELEASED = [
  'docs/compatibility.md',
  'docs/guides/routes.md#keep-only-your-own-cookies',
  'docs/guides/routes.md#protect-the-origin',
  'docs/http.md#protect-the-origin',
  'docs/node.md',
];

const read = (file) => readFileSync(inRoot(file), 'utf8');

function anchorsOf(page) {
  const prose = read(page).replace(/^```[^]*?^```/gm, '');
  const headings = prose.toLowerCase().match(/(?<=^#+ ).+/gm);
  return headings.map((heading) => heading.replace(/[^\w -]/g, '').replaceAll(' ', '-'));
}

function exists(place) {
  const [file, anchor] = place.split('#');
  if (!existsSync(inRoot(file))) return false;
  return anchor === undefined || anchorsOf(file).includes(anchor);
}

const missingIn = (text) => (text.match(PATH) ?? []).filter((place) => !exists(place));

test('each path of the manual in src and packaging exists, with its anchor', async () => {
  const page = 'docs/start.md';
  const sample = `${page}#install, ../docs/gone.csv, ${page}#gone. https://a.example/docs/b`;
  assert.deepEqual(missingIn(sample), ['docs/gone.csv', `${page}#gone`]);
  const listed = await run('git', ['grep', '-Il', 'docs/', 'src', 'packaging'], { cwd: inRoot() });
  const files = listed.trim().split('\n');
  assert.ok(files.length > 10, `${files.length} files`);
  const missing = files.flatMap((file) => missingIn(read(file)).map((one) => `${file}: ${one}`));
  assert.deepEqual(missing, []);
});

test('the paths that released versions print still lead to a page', () => {
  assert.deepEqual(missingIn(RELEASED.join(' ')), []);
});

test('docs/index.md links to every page except reference and pointer pages', async () => {
  const listed = await run('git', ['ls-files', '*.md'], { cwd: inRoot('docs') });
  const index = read('docs/index.md');
  const isLeftOut = (name) => name === 'index' || name.startsWith('reference/');
  const names = listed.match(/^.+(?=\.md$)/gm).filter((name) => !isLeftOut(name));
  const unlinked = names.filter((name) => !index.includes(`](${name}.md)`));
  assert.deepEqual(unlinked, POINTERS);
});
