/** Next.js with webpack compiles the class fields of packages into assignments. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { transform } from 'esbuild';

import { makeProject, write } from '../lib/projects/project.mjs';

const project = await makeProject('class-fields');
const tsconfigRaw = { compilerOptions: { useDefineForClassFields: false } };

for (const [file, name] of Object.entries({
  'index.js': 'TTLLRUCache',
  'lru.js': 'LRUCache',
  'cluster.js': 'DistributedCache',
  'http.js': 'CacheFirst',
})) {
  test(`${file} loads and keeps its names when fields are assigned`, async () => {
    const source = await readFile(path.join(project, 'node_modules/tidecache', file), 'utf8');
    const { code } = await transform(source, { loader: 'ts', tsconfigRaw });
    await write(project, { [`${name}.mjs`]: code });
    const loaded = await import(pathToFileURL(path.join(project, `${name}.mjs`)));
    assert.equal(loaded[name].name, name);
  });
}
