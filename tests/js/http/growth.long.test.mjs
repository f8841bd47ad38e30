/** The HTTP cache scales linearly with the number of responses. Work is counted, not timed. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { growth } from '../lib/work.mjs';

const { createCache, UndiciStore } = await load('tidecache/http');

const ORIGIN = 'http://origin.test/';
const answer = (headers) => async () =>
  new Response('x', { headers: { 'cache-control': 'max-age=600', ...headers } });

test('a URL with many variants costs no more for each of them', async () => {
  const make = () => createCache({ storage: 'memory' });
  const factor = await growth(20, make, async (cache, count) => {
    const get = cache.fetch(answer({ vary: 'user-agent' }));
    for (let at = 0; at < count; at++) {
      const headers = { 'user-agent': `browser ${at}` };
      await (await get(ORIGIN, { headers })).text();
      await cache.settled();
      const again = await get(ORIGIN, { headers });
      assert.match(again.headers.get('cache-status'), /hit/);
    }
  });
  assert.ok(factor < 20, `${factor} times the work for ten times as much`);
});

for (const [name, remove] of Object.entries({
  'a POST': (cache, url) => cache.fetch(answer())(url, { method: 'POST' }),
  'purge by URL': (cache, url) => cache.purge({ url }),
})) {
  test(`${name} does not visit the responses of other URLs`, async () => {
    const fill = async (count) => {
      const cache = createCache({ storage: 'memory' });
      for (let at = 0; at < count; at++) await (await cache.fetch(answer())(ORIGIN + at)).text();
      await cache.settled();
      // The first removal builds the index.
      await remove(cache, `${ORIGIN}0`);
      return cache;
    };
    const factor = await growth(20, fill, async (cache, count) => {
      await remove(cache, `${ORIGIN}1`);
      assert.equal(cache.stats().entries, count - 2);
    });
    assert.ok(factor < 1.2, `${factor} times the work beside ten times as many`);
  });
}

test('UndiciStore: a URL with many variants costs no more for each of them', async () => {
  const factor = await growth(
    50,
    () => new UndiciStore(),
    (store, count) => {
      for (let at = 0; at < count; at++) {
        const vary = { 'user-agent': `browser ${at}` };
        const key = { origin: 'http://origin.test', path: '/', method: 'GET', headers: vary };
        const until = Date.now() + 600_000;
        const times = { cachedAt: Date.now(), staleAt: until, deleteAt: until };
        const head = { statusCode: 200, statusMessage: '', headers: {}, vary, ...times };
        store.createWriteStream(key, head).end('x');
        store.get({ ...key, headers: { 'user-agent': 'browser 0' } });
      }
    },
  );
  assert.ok(factor < 20, `${factor} times the work for ten times as much`);
});

test('files are removed several at a time', async (t) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-growth-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const files = createRequire(import.meta.url)('node:fs/promises');
  const remove = files.rm;
  t.after(() => Object.assign(files, { rm: remove }));
  let [now, most] = [0, 0];
  files.rm = async (...call) => {
    most = Math.max(most, ++now);
    await remove(...call);
    now--;
  };
  const cache = createCache({ storage: { directory } });
  const get = cache.fetch(answer());
  for (let at = 0; at < 100; at++) await (await get(ORIGIN + at)).text();
  await cache.settled();
  assert.equal(await cache.purge({ prefix: ORIGIN }), 100);
  assert.ok(most > 1 && most < 100, `${most} at once`);
});
