/** The packed package in Node, with each way of loading it. */
import assert from 'node:assert/strict';

import { EXPECTED } from '../lib/projects/contract.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { NODE } from '../lib/projects/runtimes.mjs';
import { BOTH_WAYS, commonScript, moduleScript, ONE } from '../lib/projects/scripts.mjs';

/** With the slim entry, the application has to locate and read the WebAssembly file itself. */
const bringModule = { from: 'tidecache/slim', source: 'bytes' };
const reading = `import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
const bytes = readFileSync(createRequire(import.meta.url).resolve('tidecache/core.wasm'));
`;
const requiring = `const { readFileSync } = require('node:fs');
const bytes = readFileSync(require.resolve('tidecache/core.wasm'));
`;

const project = await makeProject('node', {
  'app.mjs': moduleScript(),
  'app.cjs': commonScript(),
  'both.mjs': BOTH_WAYS,
  'slim.mjs': moduleScript({ ...bringModule, before: reading }),
  'slim.cjs': commonScript({ ...bringModule, before: requiring }),
  'no-wasm.mjs': 'delete globalThis.WebAssembly;',
  'js.mjs': moduleScript({ from: 'tidecache/js' }),
  'js.cjs': commonScript({ from: 'tidecache/js' }),
  'thread.mjs': `import { Worker } from 'node:worker_threads';
new Worker(new URL('./app.mjs', import.meta.url));\n`,
});

/** Node arguments that remove the `WebAssembly` global, which Hermes lacks too. */
const NO_WASM = ['--import', './no-wasm.mjs'];

const WAYS = [
  { by: '`import`', args: ['app.mjs'] },
  { by: '`require`', args: ['app.cjs'] },
  { by: '`import` in a worker thread', args: ['thread.mjs'] },
  { by: '`import` of `tidecache/slim`', args: ['slim.mjs'] },
  { by: '`require` of `tidecache/slim`', args: ['slim.cjs'] },
  { by: '`import` of `tidecache/js`, without WebAssembly', args: [...NO_WASM, 'js.mjs'] },
  { by: '`require` of `tidecache/js`, without WebAssembly', args: [...NO_WASM, 'js.cjs'] },
  {
    by: '`import` as React Native has it, without WebAssembly',
    args: [...NO_WASM, '--conditions=react-native', 'app.mjs'],
  },
];

const { program, version } = NODE;
const row = matrix('node');
for (const { by, args } of WAYS) {
  row({ runtime: 'Node', version, by }, async () => {
    const printed = await run(program, args, { cwd: project });
    assert.deepEqual(lastJson(printed), EXPECTED);
  });
}
row({ runtime: 'Node', version, by: '`import` and `require` in one process' }, async () => {
  const printed = await run(program, ['both.mjs'], { cwd: project });
  assert.deepEqual(lastJson(printed), ONE);
});
