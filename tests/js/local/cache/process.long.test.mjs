/** A cache neither keeps its process alive nor leaks memory, connections or file handles. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import test from 'node:test';

import { load, loadFresh, project } from '../../../lib/package.mjs';
import { amount } from '../../../lib/random.mjs';
import { watchInstances } from '../../lib/growing.mjs';

const { TTLCache } = await load();
const folder = path.join(import.meta.dirname, '../../children');
const MEGABYTE = 2 ** 20;

/** Runs a program of children/ and returns the object that it prints. */
async function run(name, ...args) {
  const command = ['--expose-gc', path.join(folder, name), ...args];
  const env = { ...process.env, TIDECACHE_PROJECT: project };
  const { stdout } = await promisify(execFile)(process.execPath, command, { env });
  return JSON.parse(stdout);
}

test('a process with live caches and armed timers ends by itself', async () => {
  // If the timers kept the process alive, it would run for an hour.
  assert.deepEqual(await run('live-cache.mjs'), { size: 2_000 });
});

test('calls that have joined a lost load do not keep a process alive', async () => {
  assert.deepEqual(await run('lost-loads.mjs'), { coalesced: [3, 3] });
});

test('a process with clients whose nodes are not there ends by itself', async () => {
  const { longestMs } = await run('dropped-client.mjs');
  assert.ok(longestMs < 1_000, `a timer of ${longestMs} ms has held it`);
});

test('pending deletes for an unresponsive node do not keep a process alive', async () => {
  assert.deepEqual(await run('owing-client.mjs'), { debts: 3 });
});

test('a client that is dropped without a close closes its links', async () => {
  const { before, after } = await run('collected-client.mjs');
  assert.ok(before >= 1 && after === 0, `${after} of ${before} connections are left`);
});

test('stored responses that nobody reads leave no files for Node to close', async () => {
  // A garbage-collected open file handle ends the process.
  assert.deepEqual(await run('unread-files.mjs'), { hits: 20, warnings: [] });
});

test('many entries that nobody reads again are freed by the timer', async () => {
  const entries = amount(100_000, 1_000_000);
  const left = await run('swept-cache.mjs', String(entries));
  assert.deepEqual([left.expirations, left.items, left.size], [entries, 0, 0]);
  assert.ok(left.peak >= 16 * entries, `${left.peak} bytes of wasm memory were in use`);
  assert.ok(left.wasmBytes < 100_000, `${left.wasmBytes} bytes of wasm memory are left`);
  assert.ok(left.heapBytes < amount(1, 8) * MEGABYTE, `${left.heapBytes} bytes of heap are left`);
});

test('caches that are dropped without a close give their wasm memory back', async () => {
  const { bytes, least } = await run('dropped-caches.mjs', 'drop', amount('8', '20'));
  assert.ok(bytes < 12 * least, `${bytes} bytes for rounds of ${least} bytes`);
});

test('closed caches free their wasm memory immediately', async () => {
  const { bytes, least } = await run('dropped-caches.mjs', 'close', amount('4', '20'));
  assert.ok(bytes < 2 * least, `${bytes} bytes for rounds of ${least} bytes`);
});

test('clear gives the memory of all entries back', async () => {
  for (const evictionPolicy of ['lru', 'lfu', 'fifo']) {
    const weigh = () => 1;
    const cache = new TTLCache({ evictionPolicy, maxWeight: 100_000, weigh });
    const { wasmBytes: empty } = { ...cache.getStats(), ...(await used(cache)) };
    for (let at = 0; at < 100_000; at++) {
      cache.sync.set(`k${at}`, at);
    }
    assert.ok(cache.getStats().wasmBytes > 1_600_000);
    await cache.clear();
    assert.ok(cache.getStats().wasmBytes <= empty, evictionPolicy);
  }
});

test('a cache takes memory for what it holds, and for no more than its limit', () => {
  const cache = new TTLCache({ maxSize: 20_000 });
  const bytes = () => cache.getStats().wasmBytes + cache.sync.slots.index.table.byteLength;
  cache.sync.set('first', 1);
  assert.ok(bytes() < 2_000, `${bytes()} bytes for one entry`);
  for (let at = 1; at < 20_000; at++) cache.sync.set(`k${at}`, at);
  assert.ok(bytes() < 30 * 20_000, `${bytes()} bytes for 20,000 entries`);
});

test('the memory of the module grows in few steps while many caches are made', async () => {
  const sizes = new Set();
  const end = watchInstances((memory) => sizes.add(memory.buffer.byteLength));
  const { TTLCache: Fresh } = await loadFresh();
  const caches = Array.from({ length: 1_000 }, () => new Fresh({ maxSize: 1_000 }));
  for (const { sync } of caches) {
    for (let at = 0; at < 40; at++) sync.set(`k${at}`, at);
  }
  end();
  const pages = Math.max(...sizes) / 2 ** 16;
  assert.ok(sizes.size < pages / 4, `${sizes.size} steps to ${pages} pages`);
});

/** Returns the stats of a cache that has been used and is empty. */
async function used(cache) {
  await cache.set('a', 1);
  await cache.clear();
  return cache.getStats();
}
