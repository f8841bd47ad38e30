/** Several contexts of one origin, such as a page and its worker, over one storage. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { until } from '../../lib/wait.mjs';
import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { amount, Random, seeds } from '../../lib/random.mjs';
import { turn } from '../../lib/tools.mjs';

const { CacheFirst, createCache } = await load('tidecache/http');

const MAX_BYTES = 200_000;
const network = async () => new Response('x'.repeat(10_000));

/** Resolves when these caches have finished their work and handled each other's messages. */
async function quiet(caches) {
  for (let round = 0; round < 8; round++) {
    await Promise.all(caches.map((cache) => cache.settled()));
    await turn();
  }
}

for (const evictionPolicy of ['lru', 'adaptive']) {
  test(`two contexts hold one limit together, by ${evictionPolicy}`, async () => {
    const browser = new Browser().install();
    const chance = new Random(seeds(1)[0]);
    const caches = [1, 2].map(() =>
      createCache({ name: 'app', maxBytes: MAX_BYTES, evictionPolicy }),
    );
    const fetches = caches.map((cache) => cache.fetch(network, new CacheFirst()));
    for (let at = 0; at < amount(100, 300); at++) {
      const who = at % 2;
      // Each context writes new URLs, and rereads URLs that the other one does not use.
      for (const url of [`new/${at}`, `old/${who}/${chance.below(8)}`]) {
        await (await fetches[who](`http://origin.test/${url}`)).text();
      }
      await quiet(caches);
      const held = browser.bytes();
      assert.ok(held <= MAX_BYTES, `${held} bytes are stored after ${at + 1} rounds`);
    }
    assert.ok(browser.bytes() > MAX_BYTES / 2, 'the room is used');
    const entries = browser.count('tidecache/app/default');
    assert.deepEqual(
      caches.map((cache) => cache.stats().entries),
      [entries, entries],
    );
    await Promise.all(caches.map((cache) => cache.close()));
  });
}

test('a new context removes what another one has stored for a user', async () => {
  const browser = new Browser().install();
  const partition = () => 'ann';
  const before = createCache({ name: 'app', partition });
  const other = createCache({ name: 'other', partition });
  for (const cache of [before, other]) {
    const strategy = new CacheFirst({ cacheName: 'img', maxEntries: 400 });
    await (await cache.fetch(network, strategy)('http://origin.test/secret')).text();
    await cache.close();
  }
  const after = createCache({ name: 'app', partition });
  assert.equal(await after.clearPartition('ann'), 1);
  assert.equal(browser.count('tidecache/app/img'), 0);
  assert.equal(browser.count('tidecache/other/img'), 1, 'a cache of another name is left alone');
  await after.close();
});

test('a cache that was opened to purge it has the limits of its strategy later', async () => {
  const browser = new Browser().install();
  const open = () => createCache({ name: 'app', maxEntries: 2, evictionPolicy: 'lru' });
  const strategy = new CacheFirst({ cacheName: 'img', maxEntries: 4 });
  const fill = async (cache, count) => {
    const get = cache.fetch(network, strategy);
    for (let at = 0; at < count; at++) {
      await (await get(`http://origin.test/${at}`)).text();
      await cache.settled();
    }
  };
  const before = open();
  await fill(before, 4);
  await before.close();
  const after = open();
  assert.equal(await after.purge({ url: 'http://origin.test/0' }), 1);
  assert.equal(browser.count('tidecache/app/img'), 3, 'nothing else has gone');
  await fill(after, 6);
  assert.equal(browser.count('tidecache/app/img'), 4);
  await after.close();
});

/** Ways in which one context removes what another one is storing. */
const REMOVALS = {
  'a purge': (cache) => cache.purge({ url: 'http://origin.test/me' }),
  'a purge by tag': (cache) => cache.purge({ tag: 'mine' }),
  'a sign-out': (cache) => cache.clearPartition('ann'),
  'a POST': async (cache) => {
    await cache.fetch(network)('http://origin.test/me', { method: 'POST', body: 'x' });
  },
};

for (const [what, remove] of Object.entries(REMOVALS)) {
  test(`${what} also applies to a running request of another context`, async () => {
    const browser = new Browser().install();
    const open = () => createCache({ name: 'app', partition: () => 'ann' });
    const [storing, other] = [open(), open()];
    // The removal comes first before the response's headers, and then in the middle of its body.
    for (const isBegun of [false, true]) {
      let finish;
      const body = new ReadableStream({
        start: (controller) => (finish = () => controller.close()),
      });
      let answer;
      const headers = { 'cache-control': 'max-age=60', 'cache-tag': 'mine' };
      const slow = () => new Promise((resolve) => (answer = resolve));
      const asked = storing.fetch(slow)('http://origin.test/me');
      const respond = () => answer(new Response(body, { headers }));
      await until('the network is asked', () => answer !== undefined);
      if (isBegun) respond();
      await (isBegun && asked);
      await remove(other);
      if (!isBegun) respond();
      finish();
      await (await asked).text();
      await quiet([storing, other]);
      assert.equal(browser.count('tidecache/app/default'), 0);
      assert.deepEqual([storing.stats().entries, other.stats().entries], [0, 0]);
    }
    // A request that starts after the removal is stored.
    await (await storing.fetch(network, new CacheFirst())('http://origin.test/me')).text();
    await quiet([storing, other]);
    assert.deepEqual([storing.stats().entries, other.stats().entries], [1, 1]);
    await Promise.all([storing.close(), other.close()]);
  });
}
