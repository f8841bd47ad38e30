/** Tests that the packed package survives stack overflows, in each browser. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';

import { serve } from '../lib/browsers/static-server.mjs';
import { inRoot, makeProject } from '../lib/projects/project.mjs';
import { openTab } from './lib/driver.mjs';

const project = await makeProject('overflows-in-browsers', {
  'overflows.mjs': await readFile(inRoot('tests/lib/caches/overflows.mjs')),
  'index.html': '<!doctype html><title>Overflows</title>',
});

/** Runs the stack overflow sweep in the page, with the package served at `from`. */
async function sweepPage(from) {
  const { TTLCache } = await import(`${from}/node_modules/tidecache/index.js`);
  const { MODULES, sweepAll } = await import(`${from}/overflows.mjs`);
  const modules = {};
  for (const name of MODULES) {
    const response = fetch(`${from}/node_modules/tidecache/${name}.wasm`);
    modules[name] = await WebAssembly.compileStreaming(response);
  }
  return sweepAll(TTLCache, modules);
}

for (const browser of [
  'Chromium',
  'Firefox',
  ...(process.platform === 'linux' ? ['WebKit'] : []),
]) {
  test(`a stack overflow breaks no module and no cache in ${browser}`, async (t) => {
    const server = await serve(project);
    t.after(() => server.close());
    const tab = await openTab(browser);
    t.after(() => tab.close());
    await tab.goto(`${server.url}/index.html`);
    assert.deepEqual(await tab.evaluate(sweepPage, server.url), []);
  });
}
