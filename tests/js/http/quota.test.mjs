/** The HTTP cache with a small browser storage quota, or a route with a low limit. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, virtualTest as test } from '../../lib/time/virtual-time.mjs';
import { until } from '../../lib/wait.mjs';

const { CacheFirst, createCache, route } = await load('tidecache/http');

const ORIGIN = 'http://origin.test';
const network = async ({ url }) =>
  new Response('x'.repeat(Number(new URL(url).searchParams.get('bytes') ?? 10_000)));

/** Starts a cache in a browser with this quota. `fill` stores responses under a `cacheName`. */
function start(quota, options = {}) {
  const browser = new Browser(quota).install();
  const events = [];
  const on = ({ type }) => events.push(type);
  const cache = createCache({ name: 'app', fetch: network, on, ...options });
  const fill = async (cacheName, count, bytes = 10_000) => {
    const get = cache.fetch(network, new CacheFirst({ cacheName }));
    for (let at = 0; at < count; at++) {
      await (await get(`${ORIGIN}/${cacheName}/${at}?bytes=${bytes}`)).text();
      await cache.settled();
    }
  };
  return { browser, cache, events, fill };
}

test('all caches together keep to half of what the browser allows', async () => {
  const { browser, cache, fill } = start(1_000_000);
  for (const name of ['a', 'b', 'c']) {
    await fill(name, 60);
    // The quota is divided among the caches shortly after one of them is opened.
    await until('the room is divided', () => browser.bytes() <= 500_000);
    assert.ok(browser.count(`tidecache/app/${name}`) > 5, `${name} has room`);
  }
  await fill('a', 60);
  assert.ok(browser.bytes() <= 500_000);
  await cache.close();
});

test('a response that can never fit the quota evicts nothing', async () => {
  const { browser, cache, events, fill } = start(500_000);
  await fill('a', 10);
  // Another part of the app uses up the rest of the quota.
  browser.quota = browser.bytes();
  for (let attempt = 0; attempt < 3; attempt++) await fill('a', 1, 200_000);
  assert.equal(browser.count('tidecache/app/a'), 10);
  assert.ok(events.includes('quota') && !events.includes('evicted'));
  await fill('b', 1);
  assert.equal(browser.count('tidecache/app/b'), 1, 'other caches make room');
  await cache.close();
});

test('a precache holds all that is listed, whatever the limits of caches', async () => {
  const files = Array.from({ length: 30 }, (_, at) => ({ url: `${ORIGIN}/${at}`, revision: '1' }));
  for (const limits of [{ maxEntries: 8 }, { maxBytes: 50_000 }]) {
    const { browser, cache } = start(Infinity, limits);
    assert.deepEqual(await cache.precache(files), { updated: 30, kept: 0 });
    assert.equal(browser.count('tidecache/app/precache'), 30);
    assert.deepEqual(await cache.precache(files), { updated: 0, kept: 30 });
    await cache.close();
  }
});

test('no more opaque responses are kept than the route allows, if they come at once', async () => {
  const { browser, cache, events, fill } = start(Infinity, {
    maxBytes: '4MB',
    evictionPolicy: 'fifo',
  });
  await fill('default', 5);
  const opaque = async () =>
    Object.defineProperties(new Response('x'), {
      type: { value: 'opaque' },
      status: { value: 0 },
      clone: { value: () => new Response('x') },
    });
  const strategy = new CacheFirst({ opaque: { maxEntries: 2, bytes: '1MB' } });
  const get = cache.fetch(opaque, strategy);
  await Promise.all(Array.from({ length: 10 }, (_, at) => get(`${ORIGIN}/${at}`)));
  await cache.settled();
  assert.equal(browser.count('tidecache/app/default'), 5 + 2);
  assert.ok(!events.includes('evicted'), 'what else is held makes no room for a burst of them');
  await cache.close();
});

test('a worker that never uses the cache opens no storage, at its start or later', async () => {
  const before = start(Infinity);
  await before.fill('a', 1);
  await before.cache.close();
  let opened = 0;
  const { open } = globalThis.caches;
  globalThis.caches.open = (name) => {
    opened += 1;
    return open(name);
  };
  const cache = createCache({ name: 'app' });
  cache.handler({ routes: [route('/a/*', new CacheFirst({ cacheName: 'a' }))], fallback: network });
  // The quota is divided 100 ms after whatever triggers that.
  await elapse(300);
  assert.equal(opened, 0);
  await cache.purge({ tag: 'x' });
  assert.ok(opened > 0);
  await cache.close();
});
