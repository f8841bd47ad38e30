/** A cache used within `AsyncLocalStorage` request contexts, in each runtime that has them. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { build } from 'esbuild';

import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE } from '../lib/projects/runtimes.mjs';
import { askWorkerd } from '../lib/projects/workerd.mjs';

/** Source of `sweep`, which resolves with the request context in which `onEvicted` is called. */
const SWEEP = `import { AsyncLocalStorage } from 'node:async_hooks';
const request = new AsyncLocalStorage();
const sweep = (TTLCache) => new Promise((resolve) => {
  const onEvicted = () => resolve(request.getStore() ?? 'none');
  globalThis.swept = new TTLCache({ cleanupInterval: 1, onEvicted });
  request.run('ada', () => swept.set('k', 1, 1));
});`;

const project = await makeProject('request-context', {
  'app.mjs': `import { TTLCache } from 'tidecache';
    ${SWEEP}
    const alive = setInterval(() => {}, 1000);
    const requests = [];
    while (requests.length < 200) {
      const context = { cache: new TTLCache() };
      requests.push(new WeakRef(context));
      await request.run(context, () => context.cache.set('k', 1));
    }
    const listener = await sweep(TTLCache);
    globalThis.Bun ? Bun.gc(true) : gc();
    clearInterval(alive);
    console.log(JSON.stringify({ listener, kept: requests.filter((it) => it.deref()).length }));`,
  'worker.js': `import { TTLCache } from 'tidecache';
    ${SWEEP}
    export default { fetch: async () => Response.json(await sweep(TTLCache)) };`,
  // Bundlers turn this import into a call, so the package is loaded inside the first request.
  'lazy.js': `${SWEEP}
    export default {
      fetch: async () => Response.json(await sweep((await import('tidecache')).TTLCache)),
    };`,
});

const deno = ['run', '--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];
for (const [name, { program, version }, args] of [
  ['Node', NODE, ['--expose-gc']],
  ['Deno', DENO, [...deno, '--v8-flags=--expose-gc']],
  ['Bun', BUN, ['run']],
]) {
  test(`${name} ${version} frees finished requests, and sweeps outside them`, async () => {
    const { listener, kept } = lastJson(await run(program, [...args, 'app.mjs'], { cwd: project }));
    assert.equal(listener, 'none');
    // The stack may still refer to a few of the request contexts.
    assert.ok(kept <= 10, `${kept} of 200 are in memory`);
  });
}

const inWorkerd = (file) => {
  const files = {
    [file]: file,
    tidecache: 'node_modules/tidecache/workerd.js',
    'core.wasm': 'node_modules/tidecache/core.wasm',
  };
  return askWorkerd(project, files, { requests: 2, flags: ['nodejs_compat'] });
};

test('workerd sweeps outside any request context', async () => {
  assert.deepEqual(await inWorkerd('worker.js'), ['none', 'none']);
});

test('workerd still sweeps in later requests if the first one has loaded the package', async () => {
  await build({
    absWorkingDir: project,
    entryPoints: ['lazy.js'],
    outfile: 'bundled.js',
    bundle: true,
    format: 'esm',
    conditions: ['workerd'],
    external: ['node:*', '*.wasm'],
  });
  assert.deepEqual(await inWorkerd('bundled.js'), ['none', 'ada']);
});
