/**
 * Measures a persisted cache's cost per change, in a file and in IndexedDB (headless Chromium).
 *
 *     node benches/js/persist/main.mjs [ENTRIES ...]      5000 and 500000 by default; needs pkg/
 *
 * Values are strings of 100 characters. It counts the bytes passed to the file system or to `put`.
 */
import { promises as files } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { TTLCache } from '../../../pkg/index.js';
import { file } from '../../../pkg/persist.js';
import { startChromium } from '../../../tests/lib/browsers/browsers.mjs';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [5_000, 500_000];

/** Fills a cache and measures it; `written()` returns the bytes so far. Also runs in a page. */
async function measure(cache, size, written) {
  const cost = async (work) => {
    const [bytes, began] = [written(), performance.now()];
    await work();
    return { bytes: written() - bytes, ms: performance.now() - began };
  };
  await cache.start();
  for (let at = 0; at < size; at++) cache.sync.set(`key ${at}`, String(at).padEnd(100, '.'));
  const all = await cost(() => cache.flush());
  const changes = [];
  for (let at = 0; at < 11; at++) {
    cache.sync.set(`key ${at}`, 'changed'.padEnd(100, '.'));
    changes.push(await cost(() => cache.flush()));
  }
  const deletes = await cost(async () => {
    for (let at = 0; at < 1_000; at++) await cache.delete(`key ${at}`);
  });
  const clear = await cost(() => cache.clear());
  await cache.close();
  return { all, one: changes.sort((a, b) => a.ms - b.ms)[5], deletes, clear };
}

async function inFile(size) {
  await files.mkdir(path.join(root, 'target'), { recursive: true });
  const folder = await files.mkdtemp(path.join(root, 'target/persist-'));
  const { open } = files;
  let bytes = 0;
  files.open = async (...args) => {
    const handle = await open(...args);
    const write = handle.writeFile.bind(handle);
    handle.writeFile = (data) => ((bytes += data.length), write(data));
    return handle;
  };
  try {
    const persist = file(path.join(folder, 'cache.bin'), { delay: '1h', loadTimeout: '1h' });
    return await measure(new TTLCache({ persist, defaultTtl: '1d' }), size, () => bytes);
  } finally {
    files.open = open;
    await files.rm(folder, { recursive: true });
  }
}

/** Measures a cache in IndexedDB. This function runs in the page. */
async function inDatabase(size) {
  const { TTLCache } = await import('/index.js');
  const { indexedDb } = await import('/persist.js');
  const { put } = IDBObjectStore.prototype;
  let bytes = 0;
  IDBObjectStore.prototype.put = function ([snapshot, ...maps], key) {
    bytes += snapshot.length;
    for (const map of maps) map.forEach((_, name) => (bytes += name.length + 8));
    return put.call(this, [snapshot, ...maps], key);
  };
  const persist = indexedDb(`bench ${size}`, { delay: '1h', loadTimeout: '1h' });
  return globalThis.measure(new TTLCache({ persist, defaultTtl: '1d' }), size, () => bytes);
}

function print(store, size, costs) {
  const number = (value) => value.toLocaleString('en', { maximumSignificantDigits: 3 });
  const cells = Object.values(costs).map(({ bytes, ms }) => `${number(bytes)} B, ${number(ms)} ms`);
  console.log(`| ${store} | ${number(size)} | ${cells.join(' | ')} |`);
}

console.log(
  '| Store | Entries | All entries | One change (median) | 1,000 awaited deletes | `clear` |',
);
console.log('|---|---|---|---|---|---|');
for (const size of sizes) print('file', size, await inFile(size));

const server = createServer(async ({ url }, response) => {
  const script = await files.readFile(path.join(root, 'pkg', path.basename(url))).catch(() => '');
  response.writeHead(200, { 'content-type': script ? 'text/javascript' : 'text/html' }).end(script);
});
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const browser = await startChromium();
try {
  for (const size of sizes) {
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${server.address().port}/`);
    await page.evaluate(`globalThis.measure = ${measure}; 0`);
    print('IndexedDB', size, await page.evaluate(inDatabase, size));
    await page.close();
  }
} finally {
  await browser.close();
  server.close();
}
