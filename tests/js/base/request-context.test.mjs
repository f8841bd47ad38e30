/** No timer keeps the request that caused it. `tests/package` has other runtimes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { timersLeftBy } from '../../lib/request-timers.mjs';
import { withCluster } from '../lib/cluster.mjs';
import { load } from '../lib/package.mjs';
import { newFile } from '../lib/persist-files.mjs';

const { TTLCache } = await load();
const [{ LRUCache }, { file }, { createCache }] = await Promise.all(
  ['lru', 'persist', 'http'].map((entry) => load(`tidecache/${entry}`)),
);

test('the timeout of a call that is still under way is found', async () => {
  const waits = () =>
    void new TTLCache().getOrSet('k', () => new Promise(() => {}), { timeout: '1h' });
  assert.equal((await timersLeftBy(waits)).length, 1);
});

test('a TTLCache sweeps, notifies and saves outside of the request', async (t) => {
  const left = await timersLeftBy(async () => {
    const cache = new TTLCache({ persist: file(newFile()) });
    t.after(() => cache.close());
    cache.subscribe('k', () => undefined);
    await cache.getOrSet('k', () => 1, { timeout: '1h' });
  });
  assert.deepEqual(left, []);
});

test('tidecache/lru purges outside of the request', async () => {
  const cache = new LRUCache({ ttl: 60_000, ttlAutopurge: true, ttlResolution: 1000 });
  assert.deepEqual(await timersLeftBy(() => cache.set('k', 1).get('k')), []);
});

test('the response cache waits for a pause and for a reader outside of the request', async (t) => {
  const cache = createCache();
  t.after(() => cache.close());
  const headers = { 'cache-control': 'max-age=60' };
  const ask = cache.fetch(async () => new Response('tea', { headers }));
  const left = await timersLeftBy(async () => {
    for (const path of ['a', 'a']) await (await ask(`https://shop.test/${path}`)).text();
    await ask('https://shop.test/unread');
  });
  assert.deepEqual(left, []);
});

test(
  'nodes and their client keep time outside of the request',
  withCluster({}, async (cluster) => {
    const left = await timersLeftBy(async () => {
      const cache = cluster.client({ near: new TTLCache() });
      await cache.connect();
      await cache.set('k', 1);
      await cache.get('k', undefined, { consistency: 'one' });
    });
    assert.deepEqual(left, []);
  }),
);
