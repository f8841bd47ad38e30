/** The hints for eviction are disposable: releases ignore them, and old ones mislead nobody. */
import assert from 'node:assert/strict';
import test, { after } from 'node:test';

import { startPages } from './lib/page.mjs';
import { RELEASES } from './lib/releases.mjs';

const pages = await startPages();
after(() => pages.close());

/** Runs in a page: one life of a cache. Resolves with the bodies and errors that it has seen. */
async function live([version, steps]) {
  const http = await import(`/${version}/http.js`);
  const seen = [];
  const on = ({ type, reason }) => type === 'error' && seen.push(reason);
  const cache = http.createCache({ name: 'app', maxEntries: 5, on });
  for (const [action, names, headers] of steps) {
    const network = async () => new Response(version, { headers });
    for (const url of Array.from(names, (name) => location.href + name)) {
      if (action === 'purge') await cache.purge({ url });
      else seen.push(await (await cache.fetch(network, new http[action]())(url)).text());
      await cache.settled();
    }
  }
  await cache.close();
  return seen;
}

for (const release of RELEASES) {
  test(`what ${release} purges and replaces stays so under older hints`, async () => {
    const page = await pages.open();
    const run = (version, ...steps) => page.evaluate(live, [version, steps]);
    await run('today', ['CacheFirst', 'aaaaaabcd']);
    // With another `Vary`, the older body stays in the storage.
    const changes = [
      ['purge', 'b'],
      ['NetworkFirst', 'c'],
      ['NetworkFirst', 'd', { vary: 'accept' }],
    ];
    assert.deepEqual(await run(release, ['CacheOnly', 'a'], ...changes), [
      'today',
      release,
      release,
    ]);
    assert.deepEqual(await run('today', ['CacheOnly', 'dcb']), [release, release, '']);
    await run('today', ['CacheFirst', 'efgh']);
    assert.deepEqual(await run('today', ['CacheOnly', 'a']), ['today'], 'its uses still count');
  });
}

test('hints that cannot be read are ignored', async () => {
  const page = await pages.open();
  await page.evaluate(live, ['today', [['CacheFirst', 'aa']]]);
  const before = await page.evaluate(async () => {
    const done = (request) =>
      new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const database = await done(indexedDB.open('tidecache/app/default'));
    const store = database.transaction('snapshot', 'readwrite').objectStore('snapshot');
    return (await Promise.all([store.get(2), store.put([{}, 'x=1', -7], 2)].map(done)))[0];
  });
  assert.match(before, /^\w+-\w+-\w+=2$/);
  assert.deepEqual(await page.evaluate(live, ['today', [['CacheOnly', 'a']]]), ['today']);
});
