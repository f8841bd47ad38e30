/** A generator as the result of a load. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { transformSync } from 'esbuild';

import { loadFresh } from '../../../lib/package.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';

const SOURCE = 'async function* chunks() { yield 1; }';
const compiled = transformSync(SOURCE, { target: 'es2017' }).code;

const GENERATORS = {
  'a generator': function* chunks() {
    yield 1;
  },
  'an async generator': async function* chunks() {
    yield 1;
  },
  'a compiled async generator': new Function(`${compiled}; return chunks;`)(),
};

const CALLS = {
  getOrSet: (cache, make) => cache.getOrSet('a', async () => make()),
  getOrSetMany: (cache, make) => cache.getOrSetMany(['a'], () => ({ a: make() })),
  withCache: (cache, make, withCache) => withCache(cache, make)(),
};

/** Returns a function that returns the warnings so far. */
function watchWarnings(t) {
  const { mock } = t.mock.method(console, 'warn', () => undefined);
  return () => mock.calls.map((call) => call.arguments[0]);
}

for (const [kind, make] of Object.entries(GENERATORS)) {
  for (const [method, call] of Object.entries(CALLS)) {
    test(`${method} warns once if the result is ${kind}`, async (t) => {
      const { TTLCache, withCache } = await loadFresh();
      const warnings = watchWarnings(t);
      const cache = new TTLCache();
      await call(cache, make, withCache);
      assert.equal(cache.size, 1);
      await call(cache.namespace('n'), make, withCache);
      assert.equal(warnings().length, 1);
      assert.match(warnings()[0], /has returned a generator.*collect its items in an array/);
    });
  }
}

test('getOrSet does not warn of other values, and runs none of their getters', async (t) => {
  const { TTLCache } = await loadFresh();
  const warnings = watchWarnings(t);
  const page = Object.defineProperty([], 'next', { get: assert.fail });
  const values = [null, 'text', [1], new Set(), page, { next: 1, throw: 2 }, Object.create(null)];
  for (const value of values) {
    assert.equal(await new TTLCache().getOrSet('a', () => value), value);
  }
  assert.deepEqual(warnings(), []);
});

test('a DistributedCache warns too, since a JSON codec would store an empty object', async (t) => {
  const { DistributedCache } = await loadFresh('cluster-lite.js');
  const warnings = watchWarnings(t);
  const codec = { encode: (value) => Buffer.from(JSON.stringify(value)), decode: assert.fail };
  const cache = new DistributedCache({ engine: new MapStorage().engine(), codec, timeout: '1m' });
  await cache.getOrSet('a', GENERATORS['a generator']);
  await cache.close();
  assert.match(warnings().join(), /has returned a generator/);
});
