/** The character set and the size of the browser bundles that Vite and esbuild build. */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';
import { gzipSync } from 'node:zlib';

import * as esbuild from 'esbuild';
import * as vite from 'vite';

import { makeProject, write } from '../lib/projects/project.mjs';

const project = await makeProject('bundled-output');
const installed = path.join(project, 'node_modules/tidecache');

const WORKER = 'createCache, registerRoute, route, CacheFirst, NetworkFirst, StaleWhileRevalidate';

/** The rows of the README's table of sizes, and imports that need only a part of their entry. */
const IMPORTS = [
  ['tidecache', 'TTLCache'],
  ['tidecache/js', 'TTLCache'],
  ['tidecache/persist', 'file, indexedDb'],
  ['tidecache/lru', 'LRUCache'],
  ['tidecache/http', WORKER],
  ['tidecache/http', 'CacheError'],
  ['tidecache/http/lite', WORKER],
  ['tidecache/http/lite', 'CacheError'],
  ['tidecache/cluster', 'DistributedCache'],
  ['tidecache/cluster', 'CacheNode'],
  ['tidecache/cluster/lite', 'DistributedCache'],
  ['tidecache/redis', 'redisEngine'],
];

let programs = 0;

/** Resolves with the minified bundles of a program, by Vite and by esbuild. */
async function bundle(program) {
  const name = `program-${++programs}.js`;
  await write(project, { [name]: program });
  const input = path.join(project, name);
  const external = ['@nats-io/nats-core'];
  const build = { write: false, rolldownOptions: { input, external } };
  const { output } = await vite.build({
    build,
    configFile: false,
    logLevel: 'error',
    root: project,
  });
  const options = { bundle: true, external, format: 'esm', minify: true, write: false };
  // Many tools run esbuild with this charset, in which it escapes nothing.
  const { outputFiles } = await esbuild.build({
    ...options,
    charset: 'utf8',
    entryPoints: [input],
  });
  return { byVite: output[0].code, byEsbuild: outputFiles[0].text };
}

/** Returns each character outside of ASCII with the text before it. */
function foreignParts(code) {
  const found = code.matchAll(/\P{ASCII}/gu);
  return Array.from(found, ({ index }) => code.slice(Math.max(0, index - 40), index + 1));
}

test('every script of the package is ASCII, so it needs no charset', async () => {
  const names = (await readdir(installed)).filter((name) => /\.[cm]?js$/.test(name));
  assert.ok(names.includes('cluster.js'));
  for (const name of names) {
    assert.deepEqual(foreignParts(await readFile(path.join(installed, name), 'utf8')), [], name);
  }
});

test('the bundles of all entries are ASCII, by Vite and by esbuild', async () => {
  const { exports } = JSON.parse(await readFile(path.join(installed, 'package.json'), 'utf8'));
  // The plugin for Vite runs only in Node.
  const entries = Object.keys(exports).filter((name) => !/\.(json|wasm)$|vite/.test(name));
  const lines = entries.map(
    (name, at) => `import * as all${at} from 'tidecache${name.slice(1)}'; console.log(all${at});`,
  );
  const { byVite, byEsbuild } = await bundle(lines.join('\n'));
  assert.match(byVite, /tidecache:/);
  assert.deepEqual(foreignParts(byVite), []);
  assert.deepEqual(foreignParts(byEsbuild), []);
});

for (const [entry, names] of IMPORTS) {
  test(`${names.split(',')[0]} of ${entry} is about as small by Vite as by esbuild`, async (t) => {
    const both = await bundle(`import { ${names} } from '${entry}'; console.log(${names});`);
    const [byVite, byEsbuild] = Object.values(both).map((code) => gzipSync(code).length);
    t.diagnostic(`${byVite} bytes by Vite, ${byEsbuild} by esbuild`);
    assert.ok(Math.abs(byVite - byEsbuild) <= 500 + 0.05 * Math.min(byVite, byEsbuild));
  });
}
