/** Requests that wait for a shared download, when a purge or a write keeps it from being stored. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { CacheFirst, createCache, HttpSemantics } = await load('tidecache/http');

const PAGE = 'https://news.test/front';
const RENDER_MS = 100;

/** A cache in front of an origin that takes `RENDER_MS` for a page, whose body is its version. */
function setUp(Strategy, fields) {
  const site = { version: 1, renders: 0, renderMs: RENDER_MS, cache: createCache() };
  const headers = { 'cache-control': 'max-age=60', 'cache-tag': 'front', ...fields };
  const origin = async ({ method, signal }) => {
    if (method !== 'GET') return new Response(null, { status: 204 });
    const text = `${site.version}`;
    site.renders++;
    await elapse(site.renderMs);
    signal.throwIfAborted();
    return new Response(text, { headers });
  };
  site.fetch = site.cache.fetch(origin, new Strategy());
  site.visit = async (init) => (await site.fetch(PAGE, init)).text();
  site.crowd = () => Promise.all(Array.from({ length: 20 }, () => site.visit()));
  return site;
}

const REMOVALS = {
  'a purge of its tag': ({ cache }) => cache.purge({ tag: 'front' }),
  'a purge of its URL': ({ cache }) => cache.purge({ url: PAGE }),
  clear: ({ cache }) => cache.clear(),
  'a write': ({ fetch }) => fetch(PAGE, { method: 'PUT' }),
  'more writes than are remembered': ({ fetch }) =>
    Promise.all(Array.from({ length: 300 }, (_, at) => fetch(PAGE + at, { method: 'PUT' }))),
};

for (const Strategy of [HttpSemantics, CacheFirst]) {
  for (const [name, remove] of Object.entries(REMOVALS)) {
    test(`${Strategy.name}: after ${name}, waiting requests share a download`, async () => {
      const site = setUp(Strategy);
      const first = site.visit();
      await elapse(10);
      site.version = 2;
      await remove(site);
      assert.deepEqual(new Set(await site.crowd()), new Set(['2']));
      assert.deepEqual([await first, await site.visit(), site.renders], ['1', '2', 2]);
    });
  }

  test(`${Strategy.name}: under steady purges, no request waits more than twice`, async () => {
    const site = setUp(Strategy);
    const purging = (async () => {
      for (let round = 0; round < 50; round++) {
        await elapse(10);
        await site.cache.purge({ tag: 'front' });
      }
    })();
    assert.equal(Math.round((await timeOf(site.crowd)) / RENDER_MS), 3);
    await purging;
  });

  test(`${Strategy.name}: a purge does not repeat a wait that has run out`, async () => {
    const site = Object.assign(setUp(Strategy), { renderMs: 25_000 });
    const first = site.visit();
    await elapse(10);
    site.renderMs = RENDER_MS;
    await site.cache.purge({ tag: 'other' });
    assert.equal(Math.round((await timeOf(site.visit)) / 1000), 10);
    await first;
  });

  test(`${Strategy.name}: after a purge and an abort, one waiter downloads for all`, async () => {
    const site = setUp(Strategy);
    const first = site.visit({ signal: AbortSignal.timeout(50) }).catch(({ name }) => name);
    await elapse(10);
    await site.cache.purge({ tag: 'front' });
    assert.equal(Math.round((await timeOf(site.crowd)) / RENDER_MS), 2);
    assert.deepEqual([await first, site.renders], ['TimeoutError', 2]);
  });
}

test('after an abort and a purge of the only variant, waiters share one download', async () => {
  const site = setUp(HttpSemantics, { vary: 'accept-language' });
  const headers = { 'accept-language': 'de' };
  await site.visit({ headers });
  await elapse(61_000);
  const first = site.visit({ headers, signal: AbortSignal.timeout(50) }).catch(() => undefined);
  const waiting = timeOf(() => Promise.all([1, 2, 3].map(() => site.visit({ headers }))));
  await elapse(10);
  await site.cache.purge({ url: PAGE });
  assert.equal(Math.round((await waiting) / RENDER_MS), 2);
  await first;
});
