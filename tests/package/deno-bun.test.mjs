/** The packed package in Deno and Bun, with each way of loading it. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { EXPECTED } from '../lib/projects/contract.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO } from '../lib/projects/runtimes.mjs';
import { BOTH_WAYS, commonScript, moduleScript, ONE } from '../lib/projects/scripts.mjs';

const BLOB_TYPES = `
  import * as whole from 'tidecache/http';
  import * as lite from 'tidecache/http/lite';
  const local = async () => new Response(new Blob(['<svg/>'], { type: 'image/svg+xml' }));
  const cached = [whole, lite].map((it) => it.createCache({ storage: 'memory' }));
  const types = [];
  for (const get of [
    local,
    cached[0].fetch(local, new whole.CacheFirst()),
    cached[1].fetch(local, new lite.CacheFirst()),
  ]) {
    types.push((await get('https://a.example/')).headers.get('content-type'));
  }
  console.log(JSON.stringify({ types }));
`;

const project = await makeProject('deno-bun', {
  'app.mjs': moduleScript(),
  'app.cjs': commonScript(),
  'both.mjs': BOTH_WAYS,
  'blob-types.mjs': BLOB_TYPES,
});

// Deno gets no permissions, cannot prompt for any, and uses node_modules as the test created it.
const deno = ['run', '--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];
// `createRequire` needs to read package.json files, whichever package it loads.
const denoReading = [...deno, '--allow-read'];

const row = matrix('deno-bun');
for (const { runtime, tool, plain, reading } of [
  { runtime: 'Deno', tool: DENO, plain: deno, reading: denoReading },
  { runtime: 'Bun', tool: BUN, plain: ['run'], reading: ['run'] },
]) {
  const print = async (args) => lastJson(await run(tool.program, args, { cwd: project }));
  const { version } = tool;
  row({ runtime, version, by: '`import`' }, async () => {
    assert.deepEqual(await print([...plain, 'app.mjs']), EXPECTED);
  });
  row({ runtime, version, by: '`require`' }, async () => {
    assert.deepEqual(await print([...reading, 'app.cjs']), EXPECTED);
  });
  row({ runtime, version, by: '`import` and `require` in one process' }, async () => {
    assert.deepEqual(await print([...reading, 'both.mjs']), ONE);
  });
  test(`fetch in ${runtime}: a local function's response keeps the type of its blob`, async () => {
    const { types } = await print([...plain, 'blob-types.mjs']);
    assert.deepEqual(types, Array(3).fill('image/svg+xml'));
  });
}
