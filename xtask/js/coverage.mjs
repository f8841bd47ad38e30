/**
 * Reports which branches of src/ts the tests in Node reach: `cargo xtask soak coverage`.
 *
 * `ONLY` is a pattern for the paths of the test files. The report is printed, and written as a page
 * to target/coverage. It leaves a bundle with source maps in pkg/, which the next build replaces.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { CoverageReport } from 'monocart-coverage-reports';

const root = fileURLToPath(new URL('../..', import.meta.url));
const FOLDERS = ['tests/js', 'tests/engines'];
/** Tests that need a release or PgBouncer, or run the package outside of Node. */
const LEFT_OUT = /-packed\.|chromium|workerd|pgbouncer|node_modules/;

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

const counts = path.join(root, 'target/coverage-counts');
rmSync(counts, { recursive: true, force: true });
const env = { ...process.env, NODE_V8_COVERAGE: counts };
const words = ['--test', '--test-concurrency=2', '--test-reporter=dot', ...files];
process.exitCode = spawnSync(process.execPath, words, { ...options, env }).status ?? 1;

const report = new CoverageReport({
  baseDir: root,
  outputDir: path.join(root, 'target/coverage'),
  reports: [['console-details', { metrics: ['branches', 'functions'] }], 'v8'],
  // The bundles in pkg/, and the copies that tests/lib/package.mjs makes of them.
  entryFilter: ({ url }) => /\/(pkg|js-package\/.*\/tidecache)\/[\w-]+\.js/.test(url),
  sourceFilter: (file) => file.startsWith('src/ts/'),
});
await report.addFromDir(counts);
await report.generate();
