/** Housekeeping of an idle worker: it saves usage hints, and removes expired responses. */
import assert from 'node:assert/strict';
import { pathToFileURL } from 'node:url';

import { packageFile } from '../../lib/package.mjs';
import { elapse, virtualTest } from '../../lib/time/virtual-time.mjs';
import { onDevice } from '../lib/faults.mjs';
import { listenerOf } from '../lib/listener.mjs';

const { CacheFirst, CacheOnly, createCache, NetworkFirst, route } = await import(
  pathToFileURL(packageFile('http-browser.js'))
);

const ORIGIN = 'http://origin.test/';
const test = (name, work) => virtualTest(name, () => onDevice('worker', work));
const pause = () => elapse(3_000);

/** Kills the worker, and starts another. */
async function restart(device, options) {
  await device.kill();
  const cache = createCache(options);
  const get = async (name, Strategy = CacheFirst, body = name) => {
    const response = await cache.fetch(
      async () => new Response(body),
      new Strategy(),
    )(ORIGIN + name);
    const text = await response.text();
    await elapse(1);
    return text;
  };
  return { cache, get };
}

for (const [evictionPolicy, left] of Object.entries({
  frecency: 'acd',
  lfu: 'acd',
  lru: 'acd',
  fifo: 'bcd',
})) {
  test(`${evictionPolicy} evicts after restarts what it would without them`, async (device) => {
    let worker;
    for (const visit of ['ab', 'aa', 'c', 'd']) {
      worker = await restart(device, { maxEntries: 3, evictionPolicy });
      for (const name of visit) await worker.get(name);
      await pause();
    }
    const held = await Promise.all([...'abcd'].map((name) => worker.get(name, CacheOnly)));
    assert.equal(held.join(''), left);
  });
}

test('a response that is used often outlives later ones that were used once', async (device) => {
  let worker;
  for (const visit of ['aaa', 'aaa', 'bc', 'de', 'fg']) {
    worker = await restart(device, { maxEntries: 3 });
    for (const name of visit) await worker.get(name);
    await pause();
  }
  assert.equal(await worker.get('a', CacheOnly), 'a');
});

test('steady hits save usage hints every 10 s, and an idle worker saves none', async (device) => {
  const { get } = await restart(device);
  await get('a');
  await pause();
  let writes = 0;
  device.decide = (name) => void (writes += Number(name === 'database.readwrite'));
  for (let at = 0; at < 50; at++) await get('a').then(() => elapse(500));
  assert.equal(writes, 2);
  await elapse(60_000);
  assert.equal(writes, 3);
});

test('after a kill, old usage hints restore no replaced or purged response', async (device) => {
  for (let fatal = 1, isKilled = true; isKilled; fatal++) {
    const done = new Set();
    const options = { name: `app${fatal}`, on: ({ type }) => done.add(type) };
    const { cache, get } = await restart(device, options);
    for (const name of 'abab') await get(name);
    await pause();
    done.clear();
    let calls = 0;
    device.decide = () => (isKilled = ++calls >= fatal) && 'hangs';
    void get('a', NetworkFirst, 'new').then(() => cache.purge({ url: `${ORIGIN}b` }));
    await pause();
    const next = await restart(device, options);
    device.heal();
    assert.match(await next.get('a', CacheOnly), done.has('stored') ? /^new$/ : /^(a|new)$/);
    assert.match(await next.get('b', CacheOnly), done.has('purged') ? /^$/ : /^b?$/);
    assert.ok(isKilled || (done.has('stored') && done.has('purged')));
  }
});

const handlerOf = (cache, options) => cache.handler(options);
for (const [rule, start, cacheName, ages, left] of [
  ['expired responses leave the device', listenerOf, 'api', [10, 20], 1],
  ['a response stays while one route may serve it', listenerOf, 'api', [10, 100], 2],
  ['a route without an age keeps expired responses', listenerOf, 'api', [10, undefined], 2],
  ['the default cache keeps expired responses', listenerOf, undefined, [10], 2],
  ['a handler keeps expired responses', handlerOf, 'api', [10], 2],
]) {
  test(rule, async (device) => {
    const routes = ages.map((maxAgeSeconds) =>
      route('/*', new CacheFirst({ cacheName, maxAgeSeconds })),
    );
    for (const name of ['old', 'new']) {
      const { cache } = await restart(device, {
        name: 'app',
        fetch: async () => new Response('x'),
      });
      await (await start(cache, { routes })(new Request(ORIGIN + name))).text();
      await elapse(30_000);
    }
    assert.equal(device.browser.count(`tidecache/app/${cacheName ?? 'default'}`), left);
  });
}

test('a worker that only stores deletes expired responses without a restart', async (device) => {
  const { cache } = await restart(device, { name: 'app', fetch: async () => new Response('x') });
  const routes = [route('/*', new NetworkFirst({ cacheName: 'api', maxAgeSeconds: 10 }))];
  const ask = listenerOf(cache, { routes });
  for (const name of ['old', 'new']) {
    await (await ask(new Request(ORIGIN + name))).text();
    await elapse(30_000);
  }
  assert.equal(device.browser.count('tidecache/app/api'), 1);
});
