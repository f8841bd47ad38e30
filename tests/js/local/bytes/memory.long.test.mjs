/** Bytes mode when each WebAssembly call moves the memory, above 2 GiB, and out of memory. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { loadFresh } from '../../../lib/package.mjs';
import { amount, forSeeds, Random } from '../../../lib/random.mjs';
import { byteSetup } from '../../lib/byte-values.mjs';
import { watchInstances } from '../../lib/growing.mjs';
import { ManualTime, Pair, runScript } from '../model/pair.mjs';
import { drawSetup, REASONS } from '../model/script.mjs';

const PAGES_MAX = 65_536;

/** Loads bytes mode with a new memory. `state.grow` runs before each WebAssembly call. */
async function loadWatched() {
  const state = { grow: () => {}, memory: undefined };
  const restore = watchInstances((memory) => {
    state.memory = memory;
    state.grow(memory);
  });
  const { TTLCache } = await loadFresh();
  const { bytes, CacheError } = await loadFresh('bytes.js');
  new TTLCache({ storage: bytes() }).sync.set('first', 'use');
  restore();
  return { TTLCache, bytes, CacheError, state };
}

async function runScripts({ TTLCache, bytes }, seeds, steps) {
  await forSeeds(seeds, async (random) => {
    const limits = random.happens(0.5)
      ? { maxSize: random.below(24) + 1 }
      : { maxWeight: random.below(600) + 40 };
    const setup = { ...drawSetup(random, byteSetup(bytes, limits)), notifyOn: REASONS };
    const pair = new Pair(TTLCache, setup, new ManualTime(), random);
    await runScript(pair, setup, random, steps);
    await pair.cache.close();
  });
}

test('bytes mode matches the model when each call moves the wasm memory', async () => {
  const watched = await loadWatched();
  let calls = 0;
  watched.state.grow = (memory) => memory.grow(calls++ % 4096 === 0 ? 1 : 0);
  await runScripts(watched, amount(4, 20), 600);
  assert.ok(calls > amount(2_000, 10_000) || process.env.SEED !== undefined, `only ${calls} calls`);
});

test('bytes mode matches the model above 2 GiB', async () => {
  const watched = await loadWatched();
  watched.state.memory.grow(33_000);
  await runScripts(watched, amount(2, 8), 600);
});

/** Returns a cache in almost exhausted memory, which `set` has filled until it threw. */
async function fill(options = {}) {
  const { TTLCache, bytes, CacheError, state } = await loadWatched();
  const cache = new TTLCache({ storage: bytes(), ...options });
  const store = cache.sync;
  store.set('early', 'bird');
  // `state.memory` is the memory of bytes mode, whose instance was called last.
  state.memory.grow(PAGES_MAX - state.memory.buffer.byteLength / 2 ** 16 - 64);
  const held = new Map([['early', 'bird']]);
  const isFull = (error) => {
    assert.ok(error instanceof CacheError, String(error.stack));
    assert.equal(error.code, 'ERR_CACHE_MEMORY');
    return true;
  };
  const random = new Random(7);
  for (;;) {
    const [key, value] = [`key ${held.size}`, 'v'.repeat(random.below(9_000))];
    try {
      store.set(key, value);
      held.set(key, value);
    } catch (error) {
      isFull(error);
      return { cache, store, held, isFull, refused: key };
    }
  }
}

function compare({ store, held }) {
  assert.equal(store.size, held.size);
  assert.deepEqual(new Map(store.entries()), held);
  for (const [key, value] of held) {
    assert.equal(store.get(key), value);
  }
  const weight = [...held].reduce((sum, [key, value]) => sum + 8 + key.length + value.length, 0);
  assert.equal(store.counts().weight, weight);
}

test('where memory cannot grow, a set is ERR_CACHE_MEMORY and nothing has changed', async () => {
  const full = await fill();
  const { cache, store, held, isFull, refused } = full;
  assert.ok(held.size > 150, `only ${held.size} are held`);
  assert.equal(store.has(refused), false);
  compare(full);
  const large = 'x'.repeat(1_000_000);
  for (const [key] of [...held].slice(0, 50)) {
    assert.throws(() => store.set(key, large), isFull);
  }
  compare(full);
  await assert.rejects(cache.setMany({ tiny: '', other: large, early: 'worm' }), isFull);
  const work = async (tx) => {
    await tx.delete('early');
    await tx.set('tiny', '');
    for (let at = 0; at < 99; at++) {
      await tx.set(`in ${at}`, 'y'.repeat(9_000));
    }
  };
  await assert.rejects(cache.transaction(work), isFull);
  compare(full);
  await assert.rejects(cache.set('y'.repeat(5_000_000), ''), isFull);
  compare(full);
});

for (const [method, ...args] of [
  ['delete', 'early'],
  ['invalidateTags', 'tag'],
  ['clear'],
  ['set', 'early', 'worm'],
  ['expire', 'early'],
  ['touch', 'early', 1],
]) {
  test(`a cache of values that has no memory for ${method} no longer serves the entry`, async () => {
    const state = { memory: undefined };
    const restore = watchInstances((memory) => (state.memory = memory));
    const { TTLCache } = await loadFresh();
    const cache = new TTLCache();
    const store = cache.sync;
    store.set('early', 'bird', { tags: ['tag'], staleIfError: '1m' });
    restore();
    state.memory.grow(PAGES_MAX - state.memory.buffer.byteLength / 2 ** 16);
    const fillUp = () => {
      for (let at = 0; at < 1_000_000; at++) store.set(`key ${at}`, at);
    };
    assert.throws(fillUp, WebAssembly.RuntimeError);
    await assert.rejects(cache[method](...args), /unreachable|recursive use/);
    assert.throws(() => store.get('early'), { code: 'ERR_CACHE_MEMORY' });
  });
}

test('a cache that ran out of memory works again once an entry is removed', async () => {
  const full = await fill();
  const { cache, store, held } = full;
  for (const key of [...held.keys()].slice(0, 100)) {
    assert.equal(store.delete(key), true);
    held.delete(key);
  }
  for (let at = 0; at < 60; at++) {
    store.set(`again ${at}`, 'z'.repeat(3_000));
    held.set(`again ${at}`, 'z'.repeat(3_000));
  }
  compare(full);
  store.clear();
  held.clear();
  for (let at = 0; at < 300; at++) {
    store.set(`anew ${at}`, 'z'.repeat(4_000));
    held.set(`anew ${at}`, 'z'.repeat(4_000));
  }
  compare(full);
  await cache.close();
});

test('entries are not evicted for a value that there is no memory for', async () => {
  const left = [];
  const { store, held, isFull } = await fill({
    maxWeight: 2 ** 31,
    notifyOn: REASONS,
    onEvicted: (key) => left.push(key),
  });
  assert.throws(() => store.set('large', new Uint8Array(2 ** 23)), isFull);
  assert.deepEqual(left, []);
  assert.equal(store.size, held.size);
});
