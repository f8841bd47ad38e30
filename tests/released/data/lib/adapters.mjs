/** The values of adapters. `load` imports an entry of the package whose adapters are used. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import path from 'node:path';

import { root } from '../../api/lib/packages.mjs';

const require = createRequire(path.join(root, 'target/adapters/package.json'));

/** What Next.js gives for a time without end, in seconds. */
const NEVER = 2 ** 32 - 2;
const PAGE = { kind: 'APP_PAGE', html: '<p>page</p>', rscData: Buffer.from('rsc') };

/** Resolves with the handlers of Next.js, and the other hosts, which all have `get` and `set`. */
async function hostsOf(cache, load) {
  const { nextCacheHandler, nextUseCacheHandler } = await load('next');
  const { keyvStore } = await load('keyv');
  const { unstorageDriver } = await load('unstorage');
  const { apolloCache } = await load('apollo');
  const keyv = (name, namespace) =>
    new (require(name).Keyv)({ store: keyvStore(cache), namespace });
  const stores = {
    'Keyv 5': keyv('keyv', 'five'),
    'Keyv 6, users': keyv('keyv6', 'users'),
    'Keyv 6, teams': keyv('keyv6', 'teams'),
    unstorage: require('unstorage').createStorage({ driver: unstorageDriver(cache) }),
    Apollo: apolloCache(cache.namespace('apollo')),
  };
  return { pages: new (nextCacheHandler(cache))(), results: nextUseCacheHandler(cache), stores };
}

/** Stores values through every adapter, and revalidates tags of Next.js. */
export async function fillAdapters(cache, load) {
  const { pages, results, stores } = await hostsOf(cache, load);
  for (const [name, store] of Object.entries(stores)) await store.set('7', `of ${name}`);
  for (const key of ['kept', 'revalidated']) await pages.set(`/${key}`, PAGE, { tags: [key] });
  await pages.revalidateTag('revalidated');
  const times = { timestamp: Date.now() - 1000, stale: 300, revalidate: NEVER, expire: NEVER };
  for (const key of ['fresh', 'stale', 'expired']) {
    const value = new Response(`${key} result`).body;
    await results.set(key, Promise.resolve({ value, tags: [key], ...times }));
  }
  await results.updateTags(['stale'], {});
  await results.updateTags(['expired']);
}

/** Compares a cache with what {@link fillAdapters} has stored. */
export async function compareAdapters(cache, load) {
  const { pages, results, stores } = await hostsOf(cache, load);
  for (const [name, store] of Object.entries(stores)) {
    assert.equal(await store.get('7'), `of ${name}`);
  }
  assert.deepEqual((await pages.get('/kept')).value, PAGE);
  assert.equal(await pages.get('/revalidated'), null);
  for (const [key, revalidate] of Object.entries({ fresh: NEVER, stale: -1 })) {
    const found = await results.get(key);
    assert.equal(await new Response(found.value).text(), `${key} result`);
    assert.deepEqual([found.tags, found.revalidate], [[key], revalidate]);
  }
  assert.equal(await results.get('expired'), undefined);
}

/** Stores as {@link fillAdapters} does, and then loses the markers: only Next's log is left. */
export async function fillAdaptersWithoutMarkers(cache, load) {
  await fillAdapters(cache, load);
  const keys = [...cache.sync.keys()].filter((key) =>
    /^next(-use)?-tag:(?!@tidecache:log)/.test(key),
  );
  assert.ok((await cache.deleteMany(keys)) >= 6, 'the markers have other names');
}
