/** The packed package in Chromium, in every kind of global scope and with every bundler. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';

import * as vite from 'vite';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { bundlePage, makeSite, OUTLIVE, PACKAGE, PLAIN } from '../lib/browsers/site.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { reservePorts } from '../lib/ports.mjs';
import { BUNDLERS, failingLogger } from '../lib/projects/bundlers.mjs';
import { EXPECTED } from '../lib/projects/contract.mjs';
import { matrix } from '../lib/projects/matrix.mjs';
import { OUTLIVED } from '../lib/projects/outlive-contract.mjs';

const project = await makeSite('chromium');
const server = await serve(project);
const browser = await startChromium();
after(async () => {
  await browser.close();
  await server.close();
});

/** Opens `url` in a new browser context, and waits for the outcome that the page reports. */
async function visit(url) {
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    const complaints = [];
    page.on('pageerror', (error) => complaints.push(String(error)));
    page.on('console', (message) => {
      if (['error', 'warning'].includes(message.type())) complaints.push(message.text());
    });
    await page.goto(url);
    const outcome = await page
      .waitForFunction(() => globalThis.outcome?.then === undefined && globalThis.outcome)
      .then((handle) => handle.jsonValue())
      .catch((error) => ({ error: `${error.message}\n${complaints.join('\n')}` }));
    assert.deepEqual(complaints, []);
    return outcome;
  } finally {
    await context.close();
  }
}

const row = matrix('chromium');
const chromium = { runtime: 'Chromium', version: browser.version() };
const register = (by, check) => row({ ...chromium, by }, check);

for (const { by, path: where } of PLAIN) {
  register(by, async () => {
    assert.deepEqual(await visit(server.url + where), { result: EXPECTED });
  });
}

for (const { by, path: where } of OUTLIVE) {
  register(by, async () => {
    assert.deepEqual(await visit(server.url + where), { result: OUTLIVED });
  });
}
register('a module script, with persist and channel, bundled by Vite', async () => {
  const where = await bundlePage(project, 'Vite', 'esm', { entry: 'outlive-page.js' });
  assert.deepEqual(await visit(server.url + where), { result: OUTLIVED });
});

for (const { runtime } of BUNDLERS) {
  const by = `a module script, bundled by ${runtime}`;
  row({ ...chromium, by, isRepeat: ['webpack', 'rollup'].includes(runtime) }, async () => {
    const where = await bundlePage(project, runtime, 'esm');
    assert.deepEqual(await visit(server.url + where), { result: EXPECTED });
  });
}

for (const runtime of ['webpack', 'esbuild', 'rollup']) {
  const by = `a classic script, bundled by ${runtime}`;
  row({ ...chromium, by, isRepeat: runtime !== 'esbuild' }, async () => {
    const where = await bundlePage(project, runtime, 'iife');
    assert.deepEqual(await visit(server.url + where), { result: EXPECTED });
  });
}

for (const [by, entry] of [
  ['a classic worker', 'classic-worker.js'],
  ['a classic service worker', 'classic-service-worker.js'],
]) {
  register(`${by}, bundled by esbuild`, async () => {
    const where = await bundlePage(project, 'esbuild', 'iife', { entry });
    assert.deepEqual(await visit(server.url + where), { result: EXPECTED });
  });
}

for (const [runtime, source] of [
  ['Vite', "`import url from 'tidecache/core.wasm?url'`"],
  ['webpack', "`new URL('tidecache/core.wasm', import.meta.url)`"],
]) {
  register(`\`tidecache/slim\` and ${source}, bundled by ${runtime}`, async () => {
    const entry = `slim-${runtime.toLowerCase()}.js`;
    const where = await bundlePage(project, runtime, 'esm', { entry });
    assert.deepEqual(await visit(server.url + where), { result: EXPECTED });
  });
}

register('`vite build` of a page', async () => {
  const outDir = 'vite-site';
  const quiet = { customLogger: failingLogger(), logLevel: 'silent' };
  const base = `/${outDir}/`;
  await vite.build({ ...quiet, base, build: { outDir }, configFile: false, root: project });
  const outcome = await visit(`${server.url}/${outDir}/index.html`);
  assert.deepEqual(outcome, { result: EXPECTED });
});

register("Vite's development server", async () => {
  const [port] = await reservePorts(1);
  const dev = await vite.createServer({
    cacheDir: path.join(project, '.vite'),
    configFile: false,
    logLevel: 'silent',
    root: project,
    server: { host: '127.0.0.1', port, hmr: { port: 0 } },
  });
  try {
    await dev.listen();
    const [url] = dev.resolvedUrls.local;
    assert.deepEqual(await visit(`${url}index.html`), { result: EXPECTED });
  } finally {
    await dev.close();
  }
});

test('the first use compiles the module in a few milliseconds', async (context) => {
  const page = await browser.newPage();
  await page.goto(`${server.url}/node_modules/tidecache/package.json`);
  await page.evaluate(async (from) => {
    globalThis.tidecache = await import(from);
  }, `${PACKAGE}/index.js`);
  // Measure the CPU time of the page's thread, which other processes do not affect.
  const session = await page.context().newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  const computedMs = async () => {
    const { metrics } = await session.send('Performance.getMetrics');
    return 1_000 * metrics.find(({ name }) => name === 'ThreadTime').value;
  };
  const beforeMs = await computedMs();
  await page.evaluate(() => new globalThis.tidecache.TTLCache().get('first'));
  const firstMs = (await computedMs()) - beforeMs;
  await page.close();
  context.diagnostic(`the first get computes for ${firstMs.toFixed(1)} ms`);
  assert.ok(firstMs > 0 && firstMs < 1_000, `${firstMs} ms`);
});
