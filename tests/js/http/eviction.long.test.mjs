/** The eviction policies of `tidecache/http`. */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load, packageFile } from '../../lib/package.mjs';

const servers = await load('tidecache/http');
// The entry point that bundlers use for browsers.
const browsers = await import(pathToFileURL(packageFile('http-browser.js')).href);

/** Starts a cache of ten entries. `ask` requests names in order; `held` checks which are stored. */
function start(http, options) {
  const network = async ({ url }) =>
    new Response('x'.repeat(Number(new URL(url).searchParams.get('bytes') ?? 1)));
  const cache = http.createCache({ storage: 'memory', maxEntries: 10, ...options });
  const ask = async (...names) => {
    for (const name of names) {
      const get = cache.fetch(network, new http.CacheFirst());
      await (await get(`http://origin.test/${name}`)).arrayBuffer();
      await cache.settled();
    }
  };
  const held = async (...names) => {
    const get = cache.fetch(network, new http.CacheOnly());
    const asked = names.map(async (name) => (await get(`http://origin.test/${name}`)).status);
    const statuses = await Promise.all(asked);
    return names.filter((_, at) => statuses[at] === 200);
  };
  return { ask, held };
}

const some = (count, prefix) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

test('popular responses survive a flood of URLs that are requested once', async () => {
  const { ask, held } = start(browsers);
  const loved = some(5, 'loved');
  await ask(...loved, ...loved, ...loved, ...some(40, 'once'));
  assert.deepEqual(await held(...loved), loved);
});

test('a response that is no longer popular is eventually evicted', async () => {
  const { ask, held } = start(browsers);
  for (let round = 0; round < 100; round++) await ask('loved');
  for (let round = 0; round < 60; round++) await ask(...some(15, `${round % 10}/`));
  const days = some(15, 'new');
  for (let round = 0; round < 40; round++) await ask(...days, ...days);
  assert.deepEqual(await held('loved'), []);
});

test('a large response is admitted once it is more popular than those it evicts', async () => {
  const { ask, held } = start(browsers, { maxEntries: 100, maxBytes: 10_000 });
  const small = some(8, 'small');
  await ask(...small, ...small);
  const film = 'film?bytes=8000';
  await ask(film);
  assert.deepEqual(await held(film, ...small), small);
  for (let round = 0; round < 20; round++) await ask(film);
  assert.deepEqual(await held(film), [film]);
});

for (const [where, http] of Object.entries({ servers, browsers })) {
  test(`lru, fifo and lfu evict the right response in bundles for ${where}`, async () => {
    const leaving = { lru: 'b', fifo: 'a', lfu: 'c' };
    for (const [evictionPolicy, gone] of Object.entries(leaving)) {
      const { ask, held } = start(http, { maxEntries: 3, evictionPolicy });
      await ask('a', 'b', 'c', 'b', 'b', 'a', 'a', 'c', 'new');
      const left = ['a', 'b', 'c', 'new'].filter((name) => name !== gone);
      assert.deepEqual(await held('a', 'b', 'c', 'new'), left, evictionPolicy);
    }
  });
}

test('bundles for browsers refuse the policies that only servers have', async () => {
  for (const evictionPolicy of ['sieve', 's3-fifo', 'w-tinylfu', 'adaptive']) {
    const { ask, held } = start(servers, { evictionPolicy });
    await ask(...some(12, 'a'));
    assert.ok((await held(...some(12, 'a'))).length <= 10);
    const known = /pass one of frecency, lru, lfu, fifo$/;
    assert.throws(() => browsers.createCache({ evictionPolicy }), { message: known });
  }
});
