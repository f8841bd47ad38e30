/** A disabled cache: applications use it unchanged, and it stores nothing. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { inFolder } from '../../options/per-call.mjs';

const { TTLCache, withCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { file } = await load('tidecache/persist');

for (const options of [{}, { storage: bytes() }, { clone: true }, { maxSize: 10 }]) {
  test(`nothing is held: ${JSON.stringify(options)}`, async () => {
    const cache = new TTLCache({ ...options, enabled: false });
    assert.equal(await cache.set('a', 'value'), false);
    await cache.setMany([['b', 'value']]);
    assert.equal(await cache.get('a', 'none'), 'none');
    assert.equal(cache.sync.set('c', 'value'), false);
    assert.equal(await cache.transaction(async (tx) => tx.set('d', 'value')), true);
    await cache.namespace('part').set('e', 'value');
    assert.deepEqual([cache.size, [...cache.sync.keys()]], [0, []]);
    await cache.close();
  });
}

test('loads are shared while they run, and made anew afterwards', async () => {
  let runs = 0;
  const cache = new TTLCache({ enabled: false });
  const user = withCache(cache, async (id) => [id, ++runs]);
  assert.deepEqual(await Promise.all([user(7), user(7)]), [
    [7, 1],
    [7, 1],
  ]);
  assert.deepEqual(await user(7), [7, 2]);
  assert.equal(await cache.getOrSet('a', () => 'made'), 'made');
});

test('enabled: false leaves the persisted file unchanged', () =>
  inFolder(async (folder) => {
    const kept = path.join(folder, 'kept');
    const open = (enabled) => new TTLCache({ enabled, persist: file(kept) });
    const before = open(true);
    await before.set('a', 1);
    await before.close();
    const bytesBefore = await readFile(kept);
    const off = open(false);
    await off.set('a', 2);
    assert.equal(await off.get('a'), undefined);
    await off.close();
    assert.deepEqual(await readFile(kept), bytesBefore);
    const after = open(true);
    assert.equal(await after.get('a'), 1);
    await after.close();
  }));

test('a disabled cache does not cache errors either', async () => {
  let runs = 0;
  const cache = new TTLCache({ enabled: false });
  const load = async () => {
    throw new Error(`${++runs}`);
  };
  for (const message of ['1', '2']) {
    await assert.rejects(cache.getOrSet('a', load, { cacheErrors: '1m' }), { message });
  }
});
