/**
 * Runs the examples in doc comments, which editors show, with the packed package and the real
 * libraries, and checks the results that they claim. All are type-checked, even those that cannot
 * run.
 */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';

import { moduleOf, typeCheck } from '../lib/manual/example-modules.mjs';
import { lastJson, run, write } from '../lib/projects/project.mjs';
import { project } from './lib/apps.mjs';
import { completed, docExamples, examplesIn, exportsOf } from './lib/doc-examples.mjs';

const folder = path.join(project, 'doc-examples');
const exported = exportsOf(path.join(project, 'node_modules/tidecache'));

/** Runs the modules that its arguments name, and prints the error of each, or `null`. */
const RUNNER = `
import { readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { inVirtualTime } from '${new URL('../lib/time/virtual-time.mjs', import.meta.url)}';
Socket.prototype.connect = () => {
  throw new Error('an example that needs a server says so after no-run');
};
const errors = {};
for (const name of process.argv.slice(2)) {
  const file = \`./\${name}.mjs\`;
  // A busy machine must not make a cluster call time out.
  const hasTimeout = readFileSync(file, 'utf8').includes('new DistributedCache');
  const running = hasTimeout ? inVirtualTime(() => import(file)) : import(file);
  errors[name] = await running.then(() => null, String);
}
// Examples leave their caches and nodes open.
process.stdout.write(\`\\n\${JSON.stringify(errors)}\`, () => process.exit());
`;

const WRONG = ['/**', ' * ```ts', " * duration('1s'); // => 999", ' * ```', ' */'].join('\n');

const [wrong, ...examples] = [...examplesIn('wrong.ts', WRONG), ...docExamples()].map(
  (example) => ({
    ...example,
    name: `${example.file}-${example.line}`.replaceAll(/\W+/g, '-'),
    code: completed(example, exported),
  }),
);
const runnable = examples.filter(({ reason }) => reason === undefined);

await rm(folder, { recursive: true, force: true });
await write(folder, { 'run.mjs': RUNNER, 'dist/index.html': '<!doctype html><head></head>' });

test('each example has its documented results, or a reason after no-run', async (t) => {
  const all = [wrong, ...runnable];
  for (const example of all) {
    await write(folder, { [`${example.name}.mjs`]: await moduleOf(example) });
  }
  const names = all.map(({ name }) => name);
  const errors = lastJson(await run(process.execPath, ['run.mjs', ...names], { cwd: folder }));
  assert.match(errors[wrong.name], /it gives 1000, and the text says 999/);
  const failed = runnable.filter(({ name }) => errors[name] !== null);
  assert.deepEqual(
    failed.map(({ file, line, name }) => `src/ts/${file}:${line}: ${errors[name]}`),
    [],
  );
  assert.ok(runnable.length >= 20, 'the examples are found');
  t.diagnostic(`${runnable.length} of ${examples.length} examples ran`);
});

test('each example in TypeScript has no type error', async () => {
  const typed = examples.filter(({ language }) => language === 'ts');
  const files = Object.fromEntries(typed.map(({ name, code }) => [`${name}.mts`, code]));
  await write(folder, files);
  assert.equal(await typeCheck(folder, Object.keys(files), ['DOM']), undefined);
});

test('an example in a form that would not be run is refused', () => {
  for (const text of [' * @example\n * f();', ' * ```\n * f();\n * ```']) {
    assert.throws(() => examplesIn('a.ts', text), /as a block of `ts`/);
  }
});
