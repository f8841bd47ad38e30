/** `keyPrefix`: changing a key also removes the results that wrapped functions stored for it. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { turn } from '../../../lib/tools.mjs';

const { TTLCache, cached, withCache } = await load();
const { bytes } = await load('tidecache/bytes');
const persist = await load('tidecache/persist');

const key = (id) => `user:${id}`;
const wrap = (cache, keyPrefix, fn = () => 'result') => withCache(cache, fn, { key, keyPrefix });
const keysOf = (cache) => [...cache.sync.keys()].sort();

const CHANGES = {
  delete: async (cache) => assert.equal(await cache.delete('user:7'), true),
  deleteMany: async (cache) => assert.equal(await cache.deleteMany(['user:7']), 1),
  expire: async (cache) => assert.equal(await cache.expire('user:7'), true),
  take: (cache) => cache.take('user:7'),
  set: (cache) => cache.set('user:7', 'new'),
  setMany: (cache) => cache.setMany({ 'user:7': 'new' }, '1m'),
  update: (cache) => cache.update('user:7', () => 'new'),
  'sync.delete': (cache) => cache.sync.delete('user:7'),
  'a transaction that deletes': (cache) => cache.transaction((tx) => tx.delete('user:7')),
  'a transaction that sets': (cache) => cache.transaction((tx) => tx.set('user:7', 'new')),
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`${name} removes the results of a key under each prefix, and no others`, async () => {
    const caches = [new TTLCache(), new TTLCache({ storage: bytes() })];
    for (const cache of [...caches, new TTLCache().namespace('part')]) {
      const method = cached(cache, { key, keyPrefix: 'name:' })(() => 'result', { name: 'find' });
      for (const wrapped of [wrap(cache, 'role:'), method])
        await [7, 8].map((id) => wrapped(id))[1];
      await cache.set('other:user:7', 'mine');
      await change(cache);
      assert.ok([undefined, 'new'].includes(await cache.take('user:7')));
      assert.deepEqual(keysOf(cache), ['name:user:8', 'other:user:7', 'role:user:8']);
    }
  });
}

test('a result that is being made when its key is deleted is not stored', async () => {
  const cache = new TTLCache();
  let finish;
  const call = wrap(cache, 'role:', () => new Promise((resolve) => (finish = resolve)))(7);
  await turn();
  await cache.delete('user:7');
  finish('admin');
  assert.equal(await call, 'admin');
  assert.equal(cache.size, 0);
});

test('a load, a failed ifAbsent and a restore keep the results under a keyPrefix', async () => {
  const cache = new TTLCache();
  await wrap(cache, 'role:')(7);
  await wrap(cache, undefined)(7);
  await cache.set('user:7', 'new', { ifAbsent: true });
  assert.deepEqual(keysOf(cache), ['role:user:7', 'user:7']);
  const restored = new TTLCache();
  wrap(restored, 'role:');
  await persist.load(restored, await persist.dump(cache));
  assert.deepEqual(keysOf(restored), ['role:user:7', 'user:7']);
  assert.equal(await restored.delete('user:7'), true);
  assert.equal(restored.size, 0, 'also before the function is called');
});

test('a prefix counts only in the namespace of its function', async () => {
  const cache = new TTLCache();
  const [one, other] = [cache.namespace('one'), cache.namespace('other')];
  await wrap(one, 'role:')(7);
  for (const part of [cache, other]) {
    await part.set('role:user:7', 'mine');
    assert.equal(await part.delete('user:7'), false);
  }
  assert.equal(cache.size, 3);
  assert.equal(await cache.namespace('one').delete('user:7'), true);
});
