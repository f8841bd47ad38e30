/** Objects from another realm (a frame, a `vm`, Node under Jest) are recognized by their type. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { runInNewContext } from 'node:vm';

import sinon from 'sinon';

import { load } from '../../lib/package.mjs';

const { TTLCache, withCache } = await load();
const { decode, encode } = await codec();

const here = (code) => (0, eval)(code);
const VALUES = [
  '({ a: [1, { b: null }] })',
  'new Date(5)',
  'new Map([[1, { a: 2 }]])',
  'new Set([1])',
];

test('equal arguments of two realms have one key', async () => {
  let runs = 0;
  const wrapped = withCache(new TTLCache(), () => ++runs);
  for (const [at, code] of VALUES.entries()) {
    assert.equal(await wrapped(here(code)), at + 1, code);
    assert.equal(await wrapped(runInNewContext(code)), at + 1, code);
  }
});

test('equal Dates have the same key with and without fake timers', async () => {
  let runs = 0;
  const wrapped = withCache(new TTLCache(), () => ++runs);
  const before = new Date(5);
  const clock = sinon.useFakeTimers();
  const during = new Date(5);
  assert.equal(await wrapped(before), await wrapped(during));
  clock.restore();
  assert.equal(await wrapped(during), 1);
});

test('an instance of a class that adds to a Date or a Map still needs a key', async () => {
  class Day extends Date {
    zone = 'UTC';
  }
  class Visit extends Date {
    #user = 'ada';
    get user() {
      return this.#user;
    }
  }
  class Table extends Map {}
  const wrapped = withCache(new TTLCache(), () => 1);
  for (const argument of [new Day(5), new Visit(5), new Table()]) {
    await assert.rejects(wrapped(argument), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
  }
});

test('binary values from another realm keep their type in a round trip', async () => {
  for (const code of [
    'new Uint8Array([1, 2])',
    'new Uint8Array([1, 2]).buffer',
    'new Float32Array([1.5])',
    'new DataView(new ArrayBuffer(3))',
  ]) {
    assert.deepEqual(await decode(await encode(runInNewContext(code))), here(code), code);
  }
});

/** Returns a codec built on `tidecache/persist`, which serializes values as the cluster does. */
async function codec() {
  const { dump, load: loadDump } = await load('tidecache/persist');
  return {
    async encode(value) {
      const cache = new TTLCache();
      await cache.set('a', value);
      return dump(cache);
    },
    async decode(bytes) {
      const cache = new TTLCache();
      await loadDump(cache, bytes);
      return cache.get('a');
    },
  };
}
