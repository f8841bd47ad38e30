/** The preconditions of an install from git. `git-package.test.mjs` runs a whole install. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';

import { rootManifest } from '../../xtask/js/manifest.mjs';
import { inRoot, run } from '../lib/projects/project.mjs';

test('the manifest in the root is made from pkg.json', async () => {
  const text = await readFile(inRoot('package.json'), 'utf8');
  assert.equal(text, await rootManifest(), 'cargo xtask fix writes it anew');
});

test("npm's page begins as the README does, without the links to the manual", async () => {
  const [ours, npms] = await Promise.all(
    ['README.md', 'packaging/README.md'].map(async (name) => {
      const text = await readFile(inRoot(name), 'utf8');
      return text.slice(0, text.indexOf('\n## '));
    }),
  );
  assert.equal(npms, ours.replaceAll(/\[([^\]]+)\]\(docs\/[^)]*\)/g, '$1'));
});

test('the build from git says that it needs Rust if that is missing', async () => {
  const prepare = run(process.execPath, ['xtask/js/prepare.mjs'], { env: { PATH: '' } });
  await assert.rejects(prepare, /needs Rust: .*rustup/);
});
