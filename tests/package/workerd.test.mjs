/** The packed package in workerd: unbundled, bundled, and in Cloudflare's miniflare. */
import assert from 'node:assert/strict';
import { copyFile, readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';

import { build } from 'esbuild';
import { Miniflare } from 'miniflare';

import { EXPECTED } from '../lib/projects/contract.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { makeProject } from '../lib/projects/project.mjs';
import { versionOf, WORKERD } from '../lib/projects/runtimes.mjs';
import { fetchScript } from '../lib/projects/scripts.mjs';
import { askWorkerd, TODAY } from '../lib/projects/workerd.mjs';

/** A compatibility date at which workerd does not have `WeakRef` yet. */
const WITHOUT_WEAK_REFS = '2025-01-01';

/**
 * A worker that shares one cache between requests. It reports their count and a short-lived key.
 */
const LASTING = `
import { TTLCache } from 'tidecache';
const cache = new TTLCache({ defaultTtl: '1h', maxSize: 10 });
export default {
  async fetch() {
    const count = (await cache.get('count', 0)) + 1;
    await cache.set('count', count);
    const mayfly = await cache.get('mayfly', 'gone');
    const start = Date.now();
    if (count === 2) await cache.set('mayfly', 'alive', '20ms');
    // The clock also advances during a request, so on a busy machine the TTL may have passed.
    const hasLived = (await cache.has('mayfly')) || (count === 2 && Date.now() - start >= 20);
    return Response.json([count, hasLived, mayfly]);
  },
};
`;

/** A worker that fills its cache before the first request, when workerd has no timers yet. */
const EARLY = `
import { TTLCache } from 'tidecache';
const cache = new TTLCache({ maxSize: 100_000 });
cache.sync.set('constant', 'kept', Infinity);
cache.sync.set('brief', 'whatever');
export default {
  fetch: async () => Response.json(await cache.get('constant', 'gone')),
};
`;

/** One load outlasts the request that has started it, and one that has joined. The third waits. */
const JOINING = `
import { TTLCache } from 'tidecache';
let [requests, current] = [0, undefined];
const cache = new TTLCache({ waitUntil: (work) => current.waitUntil(work) });
async function load() {
  while (requests < 3) await new Promise((resolve) => setTimeout(resolve, 10));
  return 'loaded';
}
export default {
  async fetch(request, env, context) {
    current = context;
    const options = ++requests < 3 ? { timeout: 5, continueAfterTimeout: true } : {};
    const one = cache.getOrSet('one', load, options);
    const many = cache.getOrSetMany(['many'], async () => ({ many: await load() }), options);
    const ends = await Promise.allSettled([one, many.then((found) => found.get('many'))]);
    return Response.json(ends.map(({ value, reason }) => value ?? reason.code));
  },
};
`;

const project = await makeProject('workerd', {
  'app.js': fetchScript(),
  'early.js': EARLY,
  'joining.js': JOINING,
  'lasting.js': LASTING,
});

/** Bundles the worker like `wrangler`: with workerd's conditions, and `.wasm` files external. */
async function bundled() {
  const folder = path.join(project, 'bundled');
  await build({
    bundle: true,
    conditions: ['workerd', 'worker', 'browser'],
    entryPoints: [path.join(project, 'app.js')],
    external: ['*.wasm'],
    format: 'esm',
    logLevel: 'silent',
    outfile: path.join(folder, 'app.js'),
    platform: 'neutral',
  });
  const module = path.join(project, 'node_modules/tidecache/core.wasm');
  await copyFile(module, path.join(folder, 'core.wasm'));
  return folder;
}

const ask = (files, options) => askWorkerd(project, files, options);

const inPackage = (name) => path.join('node_modules/tidecache', name);
const PACKAGE = { tidecache: inPackage('workerd.js'), 'core.wasm': inPackage('core.wasm') };
const { version } = WORKERD;
const row = matrix('workerd');

row({ runtime: 'workerd', version, by: '`import`, unbundled' }, async () => {
  assert.deepEqual(await ask({ 'app.js': 'app.js', ...PACKAGE }), [EXPECTED]);
});

row({ runtime: 'workerd', version, by: '`import`, compatibility date 2025-01-01' }, async () => {
  const options = { compatibility: WITHOUT_WEAK_REFS };
  assert.deepEqual(await ask({ 'app.js': 'app.js', ...PACKAGE }, options), [EXPECTED]);
});

row({ runtime: 'workerd', version, by: '`import`, one cache for all requests' }, async () => {
  const answers = await ask({ 'app.js': 'lasting.js', ...PACKAGE }, { requests: 3 });
  // A request's timers end with the request. So reading the time must not depend on a timer.
  // Setting `mayfly` also reschedules a timer that belongs to another request.
  assert.deepEqual(answers, [
    [1, false, 'gone'],
    [2, true, 'gone'],
    [3, false, 'gone'],
  ]);
});

row({ runtime: 'workerd', version, by: '`import`, first use before any request' }, async () => {
  // The clock shows 1970 until the first request, so only entries without expiry survive.
  assert.deepEqual(await ask({ 'app.js': 'early.js', ...PACKAGE }), ['kept']);
});

row({ runtime: 'workerd', version, by: '`import`, bundled by esbuild' }, async () => {
  await bundled();
  const files = { 'app.js': 'bundled/app.js', 'core.wasm': 'bundled/core.wasm' };
  assert.deepEqual(await ask(files), [EXPECTED]);
});

test('a load in workerd outlasts the requests that have left it, without a warning', async () => {
  const said = [];
  const answers = await ask({ 'app.js': 'joining.js', ...PACKAGE }, { requests: 4, said });
  const [late, loaded] = [Array(2).fill('ERR_CACHE_LOAD_TIMEOUT'), ['loaded', 'loaded']];
  assert.deepEqual([answers, said.join('')], [[late, late, loaded, loaded], '']);
});

const cloudflare = versionOf('miniflare');
row({ runtime: 'miniflare', version: cloudflare, by: '`import`, bundled by esbuild' }, async () => {
  const folder = await bundled();
  const modules = {
    'app.js': { type: 'esm', contents: await readFile(path.join(folder, 'app.js'), 'utf8') },
    'core.wasm': { type: 'wasm', contents: await readFile(path.join(folder, 'core.wasm')) },
  };
  const manifest = { mainModule: 'app.js', modules };
  const config = { name: 'app', compatibilityDate: TODAY, manifest };
  const miniflare = new Miniflare({ cf: false, enableDevRegistry: false, workers: [{ config }] });
  try {
    const answer = await miniflare.dispatchFetch('http://localhost/');
    assert.deepEqual(await answer.json(), EXPECTED);
  } finally {
    await miniflare.dispose();
  }
});
