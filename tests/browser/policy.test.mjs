/**
 * The errors in Chromium when the WebAssembly module cannot be loaded, and the recovery from them.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { EXPECTED } from '../lib/projects/contract.mjs';
import { makeProject } from '../lib/projects/project.mjs';
import { moduleScript } from '../lib/projects/scripts.mjs';

const FROM = '/node_modules/tidecache';
const BLANK = '<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />';
const POLICIES = {
  '/strict.html': "default-src 'self'; img-src data:",
  '/allowed.html': "default-src 'self'; img-src data:; script-src 'self' 'wasm-unsafe-eval'",
  '/blank.html': undefined,
};

const project = await makeProject('policy', {
  'contract.js': moduleScript({ from: `${FROM}/index.js`, after: 'export { outcome };' }),
  'contract-js.js': moduleScript({ from: `${FROM}/js.js`, after: 'export { outcome };' }),
});
const server = await serve(project, (pathname) => {
  if (!(pathname in POLICIES)) return undefined;
  const policy = POLICIES[pathname];
  const headers = policy === undefined ? {} : { 'content-security-policy': policy };
  return { body: BLANK, headers };
});
const browser = await startChromium();
after(async () => {
  await browser.close();
  await server.close();
});

/** Runs `work` in a new page at `pathname`, which imports the package from where it is served. */
async function inPage(pathname, work) {
  const page = await browser.newPage();
  try {
    await page.goto(server.url + pathname);
    return await page.evaluate(work, FROM);
  } finally {
    await page.close();
  }
}

test('a CSP that forbids WebAssembly gives a typed error with the remedy', async () => {
  const errors = await inPage('/strict.html', async (from) => {
    const { CacheError, TTLCache } = await import(`${from}/index.js`);
    const cache = new TTLCache();
    const uses = [() => cache.get('a'), () => cache.set('a', 1), () => cache.sync.get('a')];
    const failures = [];
    for (const use of uses) {
      try {
        failures.push(String(await use()));
      } catch (error) {
        const { code, message, cause } = error;
        failures.push([error instanceof CacheError, code, message, cause?.name]);
      }
    }
    return failures;
  });
  assert.equal(errors.length, 3);
  for (const [isTyped, code, message, cause] of errors) {
    assert.deepEqual([isTyped, code, cause], [true, 'ERR_CACHE_WASM', 'CompileError']);
    assert.match(message, /'wasm-unsafe-eval'/);
  }
});

test('tidecache/js works under a policy that forbids WebAssembly', async () => {
  const run = async () => (await import('/contract-js.js')).outcome;
  assert.deepEqual(await inPage('/strict.html', run), EXPECTED);
});

test("'wasm-unsafe-eval' in the CSP is enough to run the package", async () => {
  const outcome = await inPage('/allowed.html', async () => (await import('/contract.js')).outcome);
  assert.deepEqual(outcome, EXPECTED);
});

test('the slim entry explains a missing or wrong module, and accepts the right one', async () => {
  const seen = await inPage('/blank.html', async (from) => {
    const { CacheError, init, TTLCache } = await import(`${from}/slim.js`);
    const cache = new TTLCache();
    const attempts = [
      () => cache.get('a'),
      () => init(`${from}/missing.wasm`),
      () => init('/blank.html'),
      () => init('http://127.0.0.1:1/unreachable.wasm'),
      () => init(new Uint8Array([0, 97, 115, 109])),
      () => init(new URL(`${from}/core.wasm`, location.href)),
      () => init(`${from}/missing.wasm`),
      async () => {
        await cache.set('a', 1);
        return cache.get('a');
      },
    ];
    const results = [];
    for (const attempt of attempts) {
      try {
        results.push((await attempt()) ?? 'done');
      } catch (error) {
        results.push([error instanceof CacheError, error.code, error.message]);
      }
    }
    return results;
  });
  const [nothing, missing, page, unreachable, damaged, ...good] = seen;
  for (const failure of [nothing, missing, page, unreachable, damaged]) {
    assert.deepEqual(failure.slice(0, 2), [true, 'ERR_CACHE_WASM'], String(failure));
  }
  assert.match(nothing[2], /init\(source\)/);
  assert.match(missing[2], /missing\.wasm cannot be loaded: status 404/);
  assert.match(unreachable[2], /unreachable\.wasm cannot be loaded/);
  // Once the module is loaded, `init` does nothing, whatever its argument.
  assert.deepEqual(good, ['done', 'done', 1]);
});

test('the slim entry takes a Response, bytes and a compiled module', async () => {
  const values = [];
  for (const kind of ['response', 'bytes', 'module']) {
    const page = await browser.newPage();
    await page.goto(`${server.url}/blank.html`);
    const value = await page.evaluate(
      async ([from, kind]) => {
        const { init, TTLCache } = await import(`${from}/slim.js`);
        const response = await fetch(`${from}/core.wasm`);
        const sources = {
          response: () => response,
          bytes: () => response.arrayBuffer(),
          module: async () => WebAssembly.compile(await response.arrayBuffer()),
        };
        await init(await sources[kind]());
        const cache = new TTLCache();
        await cache.set('kind', kind);
        return cache.sync.get('kind');
      },
      [FROM, kind],
    );
    values.push(value);
    await page.close();
  }
  assert.deepEqual(values, ['response', 'bytes', 'module']);
});
