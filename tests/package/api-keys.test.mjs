/**
 * The response cache separates API keys in each server runtime, even one that resembles a browser.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE } from '../lib/projects/runtimes.mjs';
import { askWorkerd } from '../lib/projects/workerd.mjs';

const ANSWERS = `
  import { createCache } from 'tidecache/http';
  async function answers() {
    let requests = 0;
    const get = createCache({ storage: 'memory' }).fetch(async ({ headers }) => {
      const fields = { 'cache-control': 'max-age=600' };
      return new Response(headers.get('x-api-key') + ++requests, { headers: fields });
    });
    const got = [];
    for (const key of ['ada', 'ada', 'bob']) {
      got.push(await (await get('https://api.test/', { headers: { 'x-api-key': key } })).text());
    }
    return got;
  }
`;
const EXPECTED = ['ada1', 'ada1', 'bob2'];

const project = await makeProject('api-keys', {
  'app.mjs': `${ANSWERS} console.log(JSON.stringify(await answers()));`,
  'thread.mjs': `import './app.mjs'; close();`,
  'parent.mjs': `new Worker(import.meta.resolve('./thread.mjs'), { type: 'module' });`,
  'worker.js': `${ANSWERS} export default { fetch: async () => Response.json(await answers()) };`,
});

const deno = ['run', '--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];

for (const [name, { program }, args] of [
  ['Node', NODE, ['app.mjs']],
  ['Bun', BUN, ['run', 'app.mjs']],
  ['Deno', DENO, [...deno, 'app.mjs']],
  ['a worker of Deno', DENO, [...deno, '--allow-read=.', 'parent.mjs']],
]) {
  test(`API keys stay apart in ${name}`, async () => {
    assert.deepEqual(lastJson(await run(program, args, { cwd: project })), EXPECTED);
  });
}

test('API keys stay apart in workerd', async () => {
  const files = {
    'worker.js': 'worker.js',
    'tidecache/http': 'node_modules/tidecache/http-workerd.js',
    'tidecache/http.wasm': 'node_modules/tidecache/http.wasm',
    'tidecache/core.wasm': 'node_modules/tidecache/core.wasm',
  };
  assert.deepEqual(await askWorkerd(project, files), [EXPECTED]);
});
