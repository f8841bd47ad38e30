/** How often the memory of a module grows. In V8, a growth can cost a full collection. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { loadFresh } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { watchInstances } from '../lib/growing.mjs';

const VALUE = 'x'.repeat(2 ** 15);
const KEYS = Array.from({ length: 2 ** 9 }, (_, id) => `key ${id}`);
const BYTES = KEYS.length * VALUE.length;
/** Page by page, these 16 MiB take over 200 growths. */
const GROWTHS_MAX = 60;

/** Checks the memories that grow to hold the values during `fill`. There must be `count` of them. */
async function checkGrowths(t, count, fill) {
  const sizesOf = new Map();
  t.after(
    watchInstances((memory) => {
      sizesOf.set(memory, (sizesOf.get(memory) ?? new Set()).add(memory.buffer.byteLength));
    }),
  );
  await fill();
  const large = [...sizesOf.values()].filter((sizes) => Math.max(...sizes) >= BYTES);
  assert.equal(large.length, count);
  for (const sizes of large) assert.ok(sizes.size <= GROWTHS_MAX, `${sizes.size} growths`);
}

async function withNode(work) {
  const { CacheNode, DistributedCache } = await loadFresh('cluster.js');
  const node = new CacheNode({ id: 'a', maxTimeout: LONG_TIMEOUT_MS });
  const { port1, port2 } = new MessageChannel();
  node.attach(port2);
  const nodes = [{ id: 'a', address: port1 }];
  const cache = new DistributedCache({ nodes, timeout: LONG_TIMEOUT_MS });
  try {
    await work(cache);
  } finally {
    await cache.close();
    await node[Symbol.asyncDispose]();
    port1.close();
  }
}

async function setEach(cache) {
  for (const key of KEYS) await cache.set(key, VALUE);
}

test('bytes mode grows its memory in few, large steps', (t) =>
  checkGrowths(t, 1, async () => {
    const { TTLCache } = await loadFresh();
    const { bytes } = await loadFresh('bytes.js');
    await setEach(new TTLCache({ storage: bytes() }));
  }));

test('CacheNode grows its memory in big steps', (t) => checkGrowths(t, 1, () => withNode(setEach)));

test('a client of nodes grows its memory in few steps in a burst of writes', (t) =>
  checkGrowths(t, 2, () =>
    withNode((cache) => Promise.all(KEYS.map((key) => cache.set(key, VALUE)))),
  ));
