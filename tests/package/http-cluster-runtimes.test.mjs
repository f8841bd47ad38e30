/** `tidecache/http` and `tidecache/cluster` in each runtime, with a separate script for each. */
import assert from 'node:assert/strict';
import { describe } from 'node:test';

import { BUNDLERS } from '../lib/projects/bundlers.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE, WORKERD } from '../lib/projects/runtimes.mjs';
import { askWorkerd } from '../lib/projects/workerd.mjs';
import { CLUSTER_EXPECTED, CLUSTER_SCRIPTS } from './lib/cluster-contract.mjs';
import { HTTP_EXPECTED, HTTP_SCRIPTS } from './lib/http-contract.mjs';

const FACES = [
  {
    face: 'http',
    scripts: HTTP_SCRIPTS,
    expected: HTTP_EXPECTED,
    modules: ['http'],
    bundler: 'Vite',
  },
  {
    face: 'cluster',
    scripts: CLUSTER_SCRIPTS,
    expected: CLUSTER_EXPECTED,
    modules: ['client', 'node'],
    bundler: 'esbuild',
  },
];

const deno = ['run', '--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];
const WAYS = { '`import`': 'app.mjs', '`require`': 'app.cjs' };
const TOOLS = [
  { runtime: 'Node', ...NODE, args: [], before: [] },
  { runtime: 'Deno', ...DENO, args: deno, before: ['--allow-read'] },
  { runtime: 'Bun', ...BUN, args: ['run'], before: [] },
];

for (const { face, scripts, expected, modules, bundler } of FACES) {
  const project = await makeProject(face, {
    'app.mjs': scripts.module,
    'app.cjs': scripts.common,
    'worker.js': scripts.worker,
  });
  describe(`tidecache/${face}`, () => {
    const row = matrix(face);
    for (const { runtime, program, version, args, before } of TOOLS) {
      for (const [by, file] of Object.entries(WAYS)) {
        const isRepeat = file === 'app.cjs' && runtime !== 'Node';
        row({ runtime, version, by, isRepeat }, async () => {
          const permissions = file === 'app.cjs' ? before : [];
          const printed = await run(program, [...args, ...permissions, file], { cwd: project });
          assert.deepEqual(lastJson(printed), expected);
        });
      }
    }

    row({ runtime: 'workerd', version: WORKERD.version, by: '`import`, unbundled' }, async () => {
      const inPackage = (name) => `node_modules/tidecache/${name}`;
      const files = {
        'worker.js': 'worker.js',
        [`tidecache/${face}`]: inPackage(`${face}-workerd.js`),
        ...Object.fromEntries(
          modules.map((name) => [`tidecache/${name}.wasm`, inPackage(`${name}.wasm`)]),
        ),
      };
      assert.deepEqual(await askWorkerd(project, files), [expected]);
    });

    for (const { runtime, version, bundle } of BUNDLERS) {
      const isRepeat = runtime !== bundler;
      row({ runtime, version, by: '`import`, bundled to a module', isRepeat }, async () => {
        const options = { entry: 'app.mjs', to: runtime, target: 'node', format: 'esm' };
        const file = await bundle({ project, ...options });
        assert.deepEqual(lastJson(await run(NODE.program, [file])), expected);
      });
    }
  });
}
