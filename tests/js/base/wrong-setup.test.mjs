/** The other entries of the package throw for an argument or option that they would ignore. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../lib/package.mjs';

const { TTLCache } = await load();
const { apolloCache } = await loadFresh('apollo.js');
const { bytes } = await load('tidecache/bytes');
const { CacheNode } = await load('tidecache/cluster');
const { customEngine } = await loadFresh('engine.js');
const fastify = await loadFresh('fastify.js');
const hono = await loadFresh('hono.js');
const { CacheFirst, CacheOnly, createCache, NetworkOnly, route } = await load('tidecache/http');
const { keyvStore } = await loadFresh('keyv.js');
const { LRUCache } = await load('tidecache/lru');
const { instrument, whatIf } = await load('tidecache/metrics');
const { natsEngine } = await load('tidecache/nats');
const { nextCacheHandler, nextUseCacheHandler } = await loadFresh('next.js');
const { dump } = await load('tidecache/persist');
const { register } = await loadFresh('register.js');
const { unstorageDriver } = await loadFresh('unstorage.js');

const code = 'ERR_CACHE_INVALID_ARGUMENT';
const SITE = 'https://site.test';
const cache = new TTLCache({ maxSize: 10 });
const responses = createCache({ storage: 'memory' });
const connection = { request() {} };

/** Calls, keyed by a pattern of their remedy. */
const WRONG = {
  'as in \\{ maxWeight': () => bytes({ maxBytes: 1000 }),
  'whatIf .* leave it out': () => whatIf(cache, { factors: [2] }),
  'option name labels': () => instrument(cache, {}, { prefix: 'app' }),
  'use file\\(path\\)': () => dump(cache, 'cache.bin'),
  'belong to the driver': () => customEngine({}, { name: 'mine' }),
  'use listen': () => new CacheNode().start({ port: 0 }),
  'await listen': () => new CacheNode().listen({ port: 0 }, () => {}),
  "no option 'prefix'": () => natsEngine({ connection, bucket: 'b', prefix: 'app:' }),
  "no option 'token'": () => natsEngine({ connection, bucket: 'b', token: 'secret' }),
  "no option 'password'": () => natsEngine({ servers: 'ws://a.test', bucket: 'b', password: 'a' }),
  'pass an object or nothing': () => [cache, cache].map(nextCacheHandler),
  "no option 'maxBytes'": () => createCache({ storage: { directory: 'a', maxBytes: 1 } }),
  "CacheOnly .* 'networkTimeoutSeconds'": () => new CacheOnly({ networkTimeoutSeconds: 3 }),
  "NetworkOnly .* 'maxAgeSeconds'": () => new NetworkOnly({ maxAgeSeconds: 3 }),
  'one name in capitals': () => route('/a', new NetworkOnly(), 'post'),
  'method is an object': () => route('/a', new NetworkOnly(), { method: 'POST' }),
  'add a route': () => responses.precache([], { ignoreURLParametersMatching: [/./] }),
  'to warm are a string': () => responses.warm(`${SITE}/a`),
  'tag is an array': () => responses.purge({ tag: ['a', 'b'] }),
  "no option 'onNeedRefresh'": () => register('/sw.js', { onNeedRefresh() {} }),
  "no option 'ttl'": () => fastify.responseCache({}, { cache: responses, ttl: 60 }),
  'pass createCache\\(\\)': () => fastify.responseCache({}, { cache }),
  'use routeCache': () => hono.responseCache({}, cache),
  'pass options to createCache': () => hono.responseCache({}, responses, { ttl: 60 }),
  "'maxAge'; pass ttl": () => new LRUCache({ max: 9, maxAge: 1000 }),
  "'defaultTtl'; pass ttl": () => new LRUCache({ max: 9, defaultTtl: 1000 }),
  "'stale'; pass allowStale": () => new LRUCache({ max: 9, ttl: 1000, stale: true }),
  "'length'; pass sizeCalculation": () => new LRUCache({ max: 9, length: () => 2 }),
  "'onEvicted'; pass dispose": () => new LRUCache({ max: 9, onEvicted() {} }),
};

for (const [remedy, call] of Object.entries(WRONG)) {
  test(`a wrong set-up fails with "${remedy}"`, async () => {
    await assert.rejects(async () => call(), { code, message: new RegExp(remedy) });
  });
}

test('an adapter throws for options, and for anything but a cache', () => {
  for (const adapter of [keyvStore, unstorageDriver, apolloCache, nextUseCacheHandler]) {
    assert.throws(() => adapter(cache, { ttl: 60 }), { code, message: /to the cache or its name/ });
    assert.throws(() => adapter({ maxSize: 10 }), { code, message: /pass a TTLCache/ });
    assert.equal([cache, cache].map(adapter).length, 2);
  }
  assert.throws(() => nextCacheHandler({ profiles: true }), { code, message: /pass a TTLCache/ });
});

test('a strategy throws for each hook of Workbox that it would never call', () => {
  const hooks = ['cacheDidUpdate', 'fetchDidSucceed', 'requestWillFetch', 'handlerWillStart'];
  for (const hook of [...hooks, 'handlerWillRespond', 'handlerDidRespond', 'handlerDidComplete']) {
    class Base {
      [hook]() {}
    }
    for (const plugin of [{ [hook]() {} }, new (class extends Base {})()]) {
      const message = new RegExp(`'${hook}'.* fetch and on`);
      assert.throws(() => new CacheFirst({ plugins: [plugin] }), { code, message });
    }
  }
});

test('clear of a response cache rejects a URL or a filter, and removes nothing', async () => {
  const url = `${SITE}/a`;
  const headers = { 'cache-control': 'max-age=60' };
  const own = createCache({ storage: 'memory' });
  await (await own.fetch(async () => new Response('a', { headers }))(url)).text();
  await own.settled();
  const filters = [{ url }, { prefix: url }, { tag: 't' }, { cacheName: 'img' }];
  for (const given of [url, new URL(url), new Request(url), ...filters]) {
    await assert.rejects(own.clear(given), { code, message: /use purge/ });
  }
  assert.equal(await own.clear(new Event('click')), 1);
});

test('LRUCache throws for a TTL or a key that it would ignore, and changes nothing', () => {
  const lru = new LRUCache({ max: 9 }).set('a', 1).set('b', 2);
  for (const ttl of [-1, '1m', new Date(), { maxAge: 1000 }, { ttl: '1m' }]) {
    assert.throws(() => lru.set('a', 3, ttl), { code, message: /set\(key, value, \{ ttl/ });
  }
  assert.throws(() => lru.clear('a'), { code, message: /use delete/ });
  assert.throws(() => lru.delete('a', 'b'), { code, message: /for each key/ });
  assert.deepEqual([lru.peek('a'), lru.peek('b')], [1, 2]);
  assert.deepEqual(['a', 'c'].map(lru.delete, lru), [true, false]);
  new Set(['b']).forEach(lru.delete, lru);
  assert.equal(lru.size, 0);
});

test('sync.invalidateTags does not take a tag for a list of letters', async () => {
  const tagged = new TTLCache();
  await tagged.set('user', 1, { tags: ['users'] });
  await tagged.set('other', 2, { tags: ['u'] });
  assert.throws(() => tagged.sync.invalidateTags(['users']), { code, message: /pass strings/ });
  assert.equal(tagged.sync.invalidateTags('users'), 1);
  assert.deepEqual([await tagged.get('user'), await tagged.get('other')], [undefined, 2]);
});

test('LRUCache takes the TTL that Keyv passes as the third argument of set', () => {
  let now = 1;
  const lru = new LRUCache({ max: 9, ttlResolution: 0, perf: { now: () => now } });
  assert.equal(lru.set('a', 1, 1000).get('a'), 1);
  now += 1001;
  assert.equal(lru.get('a'), undefined);
});

test("LRUCache accepts a subclass's options, and both names of an option", () => {
  const lru = new LRUCache({ max: 9, maxAge: 1000, ttl: 1000, stale: false, label: 'users' });
  assert.equal(new LRUCache(lru).ttl, 1000);
  assert.equal(lru.set('a', 1, { maxAge: 5000, ttl: 5000 }).get('a'), 1);
});
