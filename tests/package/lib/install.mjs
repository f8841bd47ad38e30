/** Installs the package as the README says, on a machine that has no Rust. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { examplesOf, withChecks } from '../../lib/manual/examples.mjs';
import { inRoot, root, run, write } from '../../lib/projects/project.mjs';

/** Resolves with the package that the first install command with a path names, from the root. */
export async function packageNamedBy(page) {
  const [command] = /^npm install \/.*$/m.exec(await readFile(inRoot(page), 'utf8'));
  return command.replace('npm install /PATH/OF/THE/CLONE/', '');
}

/** Creates an empty project outside the repository. It is removed when the test ends. */
async function emptyProject(t) {
  const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-install-'));
  t.after(() => rm(folder, { recursive: true, force: true }));
  await write(folder, { 'package.json': '{ "name": "app", "private": true }' });
  return folder;
}

/** Runs the README's first example in `app` with the given command, and checks its results. */
async function runFirstExample(app, [program, ...words], env) {
  const [{ code }] = examplesOf(await readFile(inRoot('README.md'), 'utf8'));
  const lib = new URL('../../lib/manual/expect.mjs', import.meta.url);
  const checks = `import { expectValue } from '${lib}';\n`;
  await write(app, { 'first.mjs': `${checks}${withChecks(code, 'js')}\nconsole.log('ran');` });
  assert.equal(await run(program, [...words, 'first.mjs'], { cwd: app, env }), 'ran\n');
}

/**
 * Installs the README's package with the given command, and runs the first example with `runner`.
 */
export async function installWithoutRust(t, [program, ...words], runner) {
  const app = await emptyProject(t);
  // Node may be installed in the same folder as Rust.
  await symlink(process.execPath, path.join(app, 'node'));
  const hasRust = (folder) => ['cargo', 'rustup'].some((it) => existsSync(path.join(folder, it)));
  const folders = process.env.PATH.split(path.delimiter).filter((folder) => !hasRust(folder));
  const env = { PATH: [app, ...folders].join(path.delimiter) };
  await assert.rejects(run('cargo', ['--version'], { env }), /ENOENT/);
  const tarball = path.join(root, await packageNamedBy('README.md'));
  await run(program, [...words, tarball], { cwd: app, env });
  await runFirstExample(app, runner, env);
}
