/** How long the handlers of Next.js wait in an outage. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';

import { cutOff, test, untilPaid } from '../../lib/cluster/outages.mjs';
import { timeOf } from '../../lib/time/virtual-time.mjs';
import { load } from '../lib/apps.mjs';

const { nextCacheHandler, nextUseCacheHandler } = await load('tidecache/next');

const DATA = { kind: 'FETCH' };
const TAGGED = { tags: ['shop'] };
const now = () => performance.timeOrigin + performance.now();
const result = async () => {
  const value = new Blob(['a']).stream();
  return { value, ...TAGGED, timestamp: now(), revalidate: 3600, expire: 3600 };
};

mock.method(console, 'warn', () => {});

const handlersOf = (cache) => [new (nextCacheHandler(cache))(), nextUseCacheHandler(cache)];

test('the timeouts of the writes of one key do not add up for a read', async ({ open }) => {
  const network = await open({ whenUnavailable: 'fail', timeout: 1000 });
  const [pages] = handlersOf(network.cache);
  network.pause();
  const writes = Array.from({ length: 20 }, () => assert.rejects(pages.set('a', DATA, TAGGED)));
  assert.ok((await timeOf(() => pages.get('a', DATA))) < 3000);
  await Promise.all(writes);
});

test("with 'load' only revalidations wait or fail; writes queue a delete", async ({ open }) => {
  const network = await open();
  const [pages, results] = handlersOf(network.cache.namespace('next'));
  const write = () => Promise.all([pages.set('a', DATA, TAGGED), results.set('a', result())]);
  const read = () => Promise.all([pages.get('a', DATA), results.get('a')]);
  await write();
  assert.ok((await read()).every(Boolean));

  await cutOff(network);
  const waitedMs = await timeOf(async () => {
    await Promise.all([write(), write()]);
    assert.deepEqual(await read(), [null, undefined]);
    assert.equal(await results.getExpiration(['shop']), now());
  });
  assert.deepEqual([waitedMs, network.cache.getStats().debts], [0, 2]);
  await assert.rejects(pages.revalidateTag('other'), { code: 'ERR_CACHE_QUORUM' });

  await network.reconnect();
  await untilPaid(network.cache);
  assert.deepEqual(await read(), [null, undefined]);
  await write();
  assert.ok((await read()).every(Boolean));
});
