/**
 * Reports which branches of src/ts the tests in Node reach: `cargo xtask soak coverage`.
 *
 * `ONLY` is a pattern for the paths of the test files. The report is printed, and written as pages
 * to target/coverage. It leaves a bundle with source maps in pkg/, which the next build replaces.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const FOLDERS = ['tests/js', 'tests/engines'];
/** Tests that need a release, or run the package outside of Node. */
const LEFT_OUT = /-packed\.|chromium|workerd|node_modules/;

const only = new RegExp(process.env.ONLY ?? '.');
const files = FOLDERS.flatMap((folder) =>
  readdirSync(path.join(root, folder), { recursive: true }).map(
    (name) => `${folder}/${name.replaceAll(path.sep, '/')}`,
  ),
).filter((file) => file.endsWith('.test.mjs') && !LEFT_OUT.test(file) && only.test(file));
if (files.length === 0) throw new Error(`no test file in ${FOLDERS.join(' or ')} matches ${only}`);

const options = { cwd: root, stdio: 'inherit' };
rmSync(path.join(root, 'target/xtask/stamps/package'), { force: true });
execFileSync(process.execPath, ['xtask/js/build.mjs', 'coverage'], options);

const c8 = [
  createRequire(import.meta.url).resolve('c8/bin/c8.js'),
  // c8 also matches the pattern with file URLs.
  ...['--include=**/src/ts/**', '--exclude-after-remap', '--merge-async'],
  ...['--reporter=text', '--reporter=html', '--reporter=json', '--reports-dir=target/coverage'],
];
const tests = [process.execPath, '--test', '--test-concurrency=2', '--test-reporter=dot', ...files];
process.exitCode = spawnSync(process.execPath, [...c8, ...tests], options).status ?? 1;
