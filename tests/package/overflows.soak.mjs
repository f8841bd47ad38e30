/** Stack overflows inside the packed package, in each runtime but the browsers. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';

import { MODULES } from '../lib/caches/overflows.mjs';
import { inRoot, lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE, WORKERD } from '../lib/projects/runtimes.mjs';
import { askWorkerd } from '../lib/projects/workerd.mjs';

const project = await makeProject('overflows', {
  'overflows.mjs': await readFile(inRoot('tests/lib/caches/overflows.mjs')),
  'main.mjs': `import { readFileSync } from 'node:fs';
    import { TTLCache } from 'tidecache';
    import { MODULES, sweepAll } from './overflows.mjs';
    const compile = (name) => new WebAssembly.Module(readFileSync('node_modules/tidecache/' + name));
    const modules = Object.fromEntries(MODULES.map((name) => [name, compile(name + '.wasm')]));
    console.log(JSON.stringify(sweepAll(TTLCache, modules)));`,
  'worker.mjs': `import { TTLCache } from './workerd.js';
    import { sweepAll } from './overflows.mjs';
    ${MODULES.map((name) => `import ${name} from './${name}.wasm';`).join('\n')}
    export default { fetch: () => Response.json(sweepAll(TTLCache, { ${MODULES} })) };`,
});

for (const [name, { program, version }, ...words] of [
  ['Node', NODE],
  ['Bun', BUN],
  ['Deno', DENO, 'run', '--allow-read'],
]) {
  test(`a stack overflow breaks no module and no cache in ${name} ${version}`, async () => {
    assert.deepEqual(lastJson(await run(program, [...words, 'main.mjs'], { cwd: project })), []);
  });
}

test(`a stack overflow breaks no module and no cache in workerd ${WORKERD.version}`, async () => {
  const packaged = ['workerd.js', ...MODULES.map((name) => `${name}.wasm`)];
  const files = {
    'worker.mjs': 'worker.mjs',
    'overflows.mjs': 'overflows.mjs',
    ...Object.fromEntries(packaged.map((name) => [name, `node_modules/tidecache/${name}`])),
  };
  assert.deepEqual(await askWorkerd(project, files), [[]]);
});
