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
import { NODES } from '../lib/projects/runtimes.mjs';
import { longer } from '../lib/random.mjs';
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
const hosts = await mkdtemp(path.join(tmpdir(), 'tidecache-traced-'));
after(() => rm(hosts, { recursive: true, force: true }));

/** Returns a program that imports the copy of each app, and prints the errors. */
function starterOf(folder) {
  const copies = apps.map((app) => path.join(folder, path.basename(app), path.relative(root, app)));
  return `for (const url of ${JSON.stringify(copies.map((copy) => pathToFileURL(copy)))}) {
    await import(url).catch((error) => console.log(error.message.split('\\n')[0]));
  }`;
}

// The tracer supports the `module-sync` export condition only in Node 22 and later.
const newer = NODES.filter(({ version }) => parseInt(version) >= 22);

for (const { program, version } of longer([NODES.at(-1)], newer)) {
  test(`each entry starts from its traced files in Node ${version}, with and without require(esm)`, async () => {
    const folder = path.join(hosts, version);
    await run(program, ['tests/adapters/lib/traced-copies.mjs', folder, ...apps]);
    await write(folder, { 'start.mjs': starterOf(folder) });
    for (const flags of [[], ['--no-experimental-require-module']]) {
      assert.equal(await run(program, [...flags, 'start.mjs'], { cwd: folder }), '', `${flags}`);
    }
  });
}
