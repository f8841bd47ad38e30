/** Runs benchmark cases in pages of headless Chromium. */
import { createServer } from 'node:http';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { build } from 'esbuild';

import { startChromium } from '../../../tests/lib/browsers/browsers.mjs';

const PACKAGE = '/package/index.js';

/** Serves the benchmark page and the builds in `folder` and `before`, and starts a browser. */
export async function openChromium(folder, before) {
  const scripts = {
    '/cell.js': await bundle(fileURLToPath(new URL('chromium-page.mjs', import.meta.url))),
    '/lru-cache.js': await bundle('lru-cache'),
  };
  const server = createServer((request, response) => {
    answer(request.url, scripts, request.url.startsWith('/before/') ? before : folder)
      .then(([type, body]) => response.writeHead(200, headers(type)).end(body))
      .catch(() => response.writeHead(404).end());
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const browser = await startChromium();
  const origin = `http://127.0.0.1:${server.address().port}`;
  return {
    version: browser.version(),
    /** Runs one benchmark case in a new page. */
    measure: (parameters) =>
      inPage(browser, `${origin}/`, (page) =>
        page.evaluate((cell) => globalThis.measureCell(cell), parameters),
      ),
    /** Opens a cache of the `loading` benchmark in a new page. `ask(workload)` runs one slice. */
    async open(parameters) {
      const context = await browser.newContext();
      const page = await context.newPage();
      await page.goto(`${origin}/`);
      await page.waitForFunction(() => 'openLoads' in globalThis);
      const slice = await page.evaluateHandle((cell) => globalThis.openLoads(cell), parameters);
      return {
        ask: (workload) => slice.evaluate((run, name) => run(name), workload),
        close: () => context.close(),
      };
    },
    /** Returns the milliseconds from the import in a new page to the result of the first get. */
    start: () => inPage(browser, `${origin}/empty`, (page) => page.evaluate(firstGet, PACKAGE)),
    async close() {
      await browser.close();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function bundle(entry) {
  const absWorkingDir = fileURLToPath(new URL('.', import.meta.url));
  const options = { absWorkingDir, bundle: true, format: 'esm', write: false, logLevel: 'error' };
  return (await build({ ...options, entryPoints: [entry] })).outputFiles[0].text;
}

/** Runs `act` on a page in a new browser context, which gets its own process. */
async function inPage(browser, url, act) {
  const context = await browser.newContext();
  try {
    const page = await context.newPage();
    await page.goto(url);
    if (!url.endsWith('/empty')) await page.waitForFunction(() => 'measureCell' in globalThis);
    return await act(page);
  } finally {
    await context.close();
  }
}

/** Runs in the page. */
async function firstGet(url) {
  const { TTLCache } = await import(url);
  const imported = performance.now();
  const cache = new TTLCache({ maxSize: 1_000 });
  await cache.get('key');
  return performance.now() - imported;
}

async function answer(url, scripts, folder) {
  if (url === '/' || url === '/empty') {
    const tag = url === '/' ? '<script type="module" src="/cell.js"></script>' : '';
    return ['text/html', `<!doctype html><title>cell</title>${tag}`];
  }
  if (url in scripts) return ['text/javascript', scripts[url]];
  // `basename` allows only the package's own files, and nothing outside.
  const file = path.join(folder, path.basename(url));
  return ['text/javascript', await readFile(file)];
}

/** Response headers for cross-origin isolation, which gives pages a more precise clock. */
const headers = (type) => ({
  'content-type': type,
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-embedder-policy': 'require-corp',
});
