/** The first install command of the README and of the manual. */
import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { test } from 'node:test';

import { inRoot, run } from '../lib/projects/project.mjs';
import { installWithoutRust, packageNamedBy } from './lib/install.mjs';

test('the install command names the newest package of packaging/releases', async () => {
  const newest = (await readdir(inRoot('packaging/releases')))
    .filter((name) => name.endsWith('.tgz'))
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .at(-1);
  for (const page of ['README.md', 'packaging/README.md', 'docs/start.md'])
    assert.equal(await packageNamedBy(page), `packaging/releases/${newest}`, page);
});

test('npm installs it without Rust, and the first example runs', async (t) => {
  const npm = (await run('sh', ['-c', 'command -v npm'])).trim();
  await installWithoutRust(t, [npm, 'install', '--no-audit'], [process.execPath]);
});
