/**
 * Each entry point can be imported from only the files that Vercel's file tracer copies for it.
 * Vercel itself is not run.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { inRoot, root, run, write } from '../lib/projects/project.mjs';
import { ownFolder } from './lib/apps.mjs';

const { exports } = JSON.parse(await readFile(inRoot('pkg.json'), 'utf8'));
const ENTRIES = Object.keys(exports)
  .filter((name) => !/\.(json|wasm)$/.test(name))
  .map((name) => `tidecache${name.slice(1)}`);

/** An app for each entry, so that no entry finds a file that was copied for another. */
const APPS = Object.fromEntries(
  ENTRIES.flatMap((entry) => [
    [`${entry.replaceAll('/', '-')}.mjs`, `import '${entry}';`],
    [`${entry.replaceAll('/', '-')}.cjs`, `require('${entry}');`],
  ]),
);
const sources = ownFolder('traced');
await write(sources, APPS);
const apps = Object.keys(APPS).map((name) => path.join(sources, name));

// Not below the repository, where Node would find the packages that the copy lacks.
const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-traced-'));
after(() => rm(folder, { recursive: true, force: true }));

/** Returns a program that imports the copy of each app, and prints the errors. */
function starter() {
  const copies = apps.map((app) => path.join(folder, path.basename(app), path.relative(root, app)));
  return `for (const url of ${JSON.stringify(copies.map((copy) => pathToFileURL(copy)))}) {
    await import(url).catch((error) => console.log(error.message.split('\\n')[0]));
  }`;
}

test('each entry starts from its traced files, with and without require(esm)', async () => {
  await run(process.execPath, ['tests/adapters/lib/traced-copies.mjs', folder, ...apps]);
  await write(folder, { 'start.mjs': starter() });
  for (const flags of [[], ['--no-experimental-require-module']]) {
    const printed = await run(process.execPath, [...flags, 'start.mjs'], { cwd: folder });
    assert.equal(printed, '', `${flags}`);
  }
});
