/** `tidecache/persist` and `tidecache/channel` in Node, Deno, Bun and workerd, and bundled. */
import assert from 'node:assert/strict';
import { copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { BUNDLERS } from '../lib/projects/bundlers.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { fileScript, OUTLIVED, workerScript } from '../lib/projects/outlive-contract.mjs';
import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE, WORKERD } from '../lib/projects/runtimes.mjs';
import { askWorkerd } from '../lib/projects/workerd.mjs';

const project = await makeProject('outlive', {
  'app.mjs': fileScript(),
  'worker.js': workerScript(),
});

/** Runs a program in a separate folder for its data files, and returns the JSON that it prints. */
async function runIn(name, { program }, args) {
  const cwd = path.join(project, name);
  await mkdir(cwd, { recursive: true });
  return lastJson(await run(program, args, { cwd }));
}

const row = matrix('outlive');
row({ runtime: 'Node', version: NODE.version, by: '`import`' }, async () => {
  assert.deepEqual(await runIn('node', NODE, ['../app.mjs']), OUTLIVED);
});
row(
  { runtime: 'Deno', version: DENO.version, by: '`import`, with its folder allowed' },
  async () => {
    const to = ['run', '--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];
    const args = [...to, '--allow-read=.', '--allow-write=.', '../app.mjs'];
    assert.deepEqual(await runIn('deno', DENO, args), OUTLIVED);
  },
);
row({ runtime: 'Bun', version: BUN.version, by: '`import`' }, async () => {
  assert.deepEqual(await runIn('bun', BUN, ['run', '../app.mjs']), OUTLIVED);
});
row({ runtime: 'workerd', version: WORKERD.version, by: '`import`, unbundled' }, async () => {
  const inPackage = (name) => path.join('node_modules/tidecache', name);
  const files = {
    'worker.js': 'worker.js',
    tidecache: inPackage('workerd.js'),
    'core.wasm': inPackage('core.wasm'),
    'tidecache/channel': inPackage('channel.js'),
    'tidecache/persist': inPackage('persist.js'),
  };
  assert.deepEqual(await askWorkerd(project, files), [OUTLIVED]);
});
for (const { runtime, version, bundle } of BUNDLERS) {
  const by = '`import`, bundled to a module for Node';
  row({ runtime, version, by, isRepeat: runtime !== 'esbuild' }, async () => {
    const options = { project, entry: 'app.mjs', to: `by-${runtime}`, target: 'node' };
    const file = await bundle({ ...options, format: 'esm' });
    // Run the bundle in a folder where no package resolves.
    const alone = await mkdtemp(path.join(tmpdir(), 'tidecache-'));
    try {
      await copyFile(file, path.join(alone, 'app.mjs'));
      const said = await run(NODE.program, ['app.mjs'], { cwd: alone });
      assert.deepEqual(lastJson(said), OUTLIVED);
    } finally {
      await rm(alone, { recursive: true });
    }
  });
}
