/** The README's install with the other package managers, in the versions that readers get today. */
import path from 'node:path';
import { before, test } from 'node:test';

import { inRoot, run, write } from '../lib/projects/project.mjs';
import { BUN } from '../lib/projects/runtimes.mjs';
import { installWithoutRust } from './lib/install.mjs';

const folder = inRoot('target/package-tests/managers');
const byNode = (file) => [process.execPath, path.join(folder, 'node_modules', file)];
const [pnpm, yarn1, yarn] = ['pnpm/bin/pnpm.mjs', 'yarn/bin/yarn.js', 'berry/bin/yarn.js'].map(
  byNode,
);

before(async () => {
  await write(folder, { 'package.json': '{ "private": true }' });
  const packages = ['pnpm@latest', 'yarn@1', 'berry@npm:@yarnpkg/cli-dist@latest'];
  await run('npm', ['install', '--no-audit', '--ignore-scripts', ...packages], { cwd: folder });
});

for (const [name, manager, runner] of [
  ['pnpm', pnpm, [process.execPath]],
  ['Yarn 1', yarn1, [process.execPath]],
  ['the newest Yarn', yarn, [...yarn, 'node']],
  ['Bun', [BUN.program], [BUN.program]],
]) {
  test(`${name} installs the package without Rust, and the first example runs`, (t) =>
    installWithoutRust(t, [...manager, 'add'], runner));
}
