/** Keys that cached functions and adapters generate are hashed where the cache would refuse them. */
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { after, test } from 'node:test';

import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { load } from '../lib/package.mjs';
import { loadSource } from '../lib/source.mjs';

const { cached, TTLCache, withCache } = await load();
const { sha256 } = await loadSource('base/sha256.ts');

const cluster = new Cluster({ ids: ['a'], maxTimeout: LONG_TIMEOUT_MS });
const [here, there] = [0, 1].map(() => cluster.client({ timeout: LONG_TIMEOUT_MS }));
await cluster.warm();
after(() => cluster.close());

const IDS = Array.from({ length: 40 }, () => randomUUID());
const hashOf = (key) => `#sha256:${createHash('sha256').update(JSON.stringify(key)).digest('hex')}`;

/** Returns a function whose result is the number of its run. */
function counter() {
  let runs = 0;
  return async () => ++runs;
}

test('the hash is SHA-256 at every length around the blocks', () => {
  for (const length of [...Array(200).keys(), 70_000]) {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 151 + length);
    assert.equal(sha256(bytes), createHash('sha256').update(bytes).digest('hex'));
  }
});

test('clients share and invalidate the results for long arguments, without crypto.subtle', async (t) => {
  t.mock.getter(Object.getPrototypeOf(crypto), 'subtle', () => undefined);
  const run = counter();
  const [mine, yours] = [here, there].map((cache) => withCache(cache, run, { keyPrefix: 'ids' }));
  assert.deepEqual([await mine(IDS), await yours(IDS), await yours([...IDS, 1])], [1, 1, 2]);
  assert.equal(await yours.invalidate(IDS), true);
  assert.deepEqual([await mine(IDS), await mine([...IDS, 1])], [3, 2]);
});

test('exactly the keys that the cache refuses are hashed, the namespace counted in', async () => {
  for (const cache of [here, here.namespace('größe').namespace('b')]) {
    const find = withCache(cache, async (text) => text, { keyPrefix: 'edge' });
    const room = cache === here ? 1024 : 1024 - 14 - Buffer.byteLength('["größe","b"]');
    for (const more of [0, 1]) {
      const text = '€'.repeat(200).padEnd(room - 400 - 'edge[s600:]'.length + more, '.');
      const key = `edge[s${text.length}:${text}]`;
      await find(text);
      assert.equal(await cache.get(`edge${hashOf(key)}`), more === 0 ? undefined : text);
      const plain = await cache.get(key).catch(({ code }) => code);
      assert.equal(plain, more === 0 ? text : 'ERR_CACHE_TOO_LARGE');
    }
  }
});

test('arguments with different halves of surrogate pairs have different results', async () => {
  const find = withCache(here, counter(), { keyPrefix: 'halves' });
  const results = [];
  for (const text of ['\ud83d', '\ud83e', '\ufffd', '\ud83d']) results.push(await find(text));
  assert.deepEqual(results, [1, 2, 3, 1]);
});

test('the results of a method are cached and invalidated when its tag is too long', async (t) => {
  t.mock.method(console, 'warn', () => {});
  class Store {
    runs = 0;
    async find() {
      return ++this.runs;
    }
  }
  const options = { keyPrefix: 'method' };
  Store.prototype.find = withCache(here.namespace('stores'), Store.prototype.find, options);
  for (const ids of [IDS.slice(0, 15), IDS]) {
    const store = new Store();
    assert.deepEqual([await store.find(ids), await store.find(ids)], [1, 1]);
    await store.find.invalidate(ids);
    assert.equal(await store.find(ids), 2);
  }
});

test("a program's own long key or prefix is refused", async () => {
  const key = (ids) => ids.join();
  const functions = [
    withCache(here, counter(), { key }),
    withCache(here, counter(), { key, keyPrefix: 'own' }),
    withCache(here, counter(), { keyPrefix: key(IDS) }),
    cached(here, { key })(counter(), { name: 'find' }),
  ];
  for (const find of functions) await assert.rejects(find(IDS), { code: 'ERR_CACHE_TOO_LARGE' });
});

test('a local cache keeps long keys as they are', async () => {
  const cache = new TTLCache();
  await withCache(cache, counter(), { keyPrefix: 'local' })('x'.repeat(2000));
  assert.equal(await cache.get(`local[s2000:${'x'.repeat(2000)}]`), 1);
});
