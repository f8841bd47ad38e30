/** The npm package from git. It is built once more, so this is left to `cargo xtask soak matrix`. */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';

import { EXPECTED } from '../lib/projects/contract.mjs';
import { inRoot, lastJson, root, run, write } from '../lib/projects/project.mjs';
import { commonScript, moduleScript } from '../lib/projects/scripts.mjs';
import { useRepository } from './lib/repository.mjs';

const { folder, url, env } = useRepository('git');

test("the manual's command builds the package from git, and installs nothing else", async () => {
  const app = path.join(folder, 'app');
  await write(app, {
    'package.json': '{ "name": "app", "private": true }',
    'app.mjs': moduleScript(),
    'app.cjs': commonScript(),
  });
  const page = await readFile(inRoot('docs/start.md'), 'utf8');
  const [, command] = /^npm (install .*)file:\/\/\/PATH\/OF\/THE\/CLONE$/m.exec(page);
  const words = `${command}${url}`.split(' ');
  await run('npm', [...words, '--no-audit', '--no-fund'], { cwd: app, env });
  const installed = await readdir(path.join(app, 'node_modules'));
  assert.deepEqual(
    installed.filter((name) => !name.startsWith('.')),
    ['tidecache'],
  );
  const listed = await readFile(inRoot('packaging/npm-files.txt'), 'utf8');
  const built = await readdir(path.join(app, 'node_modules/tidecache/pkg'));
  assert.deepEqual(built.sort(), listed.trimEnd().split('\n').sort());
  for (const name of built) {
    const [theirs, ours] = [path.join(app, 'node_modules/tidecache'), root].map((base) =>
      readFile(path.join(base, 'pkg', name)),
    );
    assert.ok((await theirs).equals(await ours), `${name} is not that of the release`);
  }
  for (const file of ['app.mjs', 'app.cjs'])
    assert.deepEqual(lastJson(await run(process.execPath, [file], { cwd: app })), EXPECTED);
});
