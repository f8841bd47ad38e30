/** Once a new response has been read to its end, no later request gets the previous response. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after } from 'node:test';

import { Browser } from '../../lib/caches/fake-browser.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { deferred } from '../../lib/tools.mjs';

const [whole, lite] = [await load('tidecache/http'), await load('tidecache/http/lite')];
const { createCache, CacheOnly, HttpSemantics, NetworkFirst } = whole;

const URL_A = 'http://origin.test/a';
const FRESH = { 'cache-control': 'max-age=600' };
const RELOAD = { cache: 'reload' };

const folder = mkdtempSync(path.join(tmpdir(), 'tidecache-refreshed-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const STORAGES = {
  memory: () => 'memory',
  'a folder': () => ({ directory: mkdtempSync(path.join(folder, 'cache-')) }),
  'Cache Storage': () => void new Browser().install(),
};

/** Resolves with a cache that holds `old`, and a function that reads through it. */
async function holdingOld(options, http = whole) {
  const cache = http.createCache(options);
  const ask = (answer, init, strategy) => cache.fetch(async () => answer, strategy)(URL_A, init);
  const read = async (...request) => (await ask(...request)).text();
  await read(fresh('old'), {}, new http.CacheFirst());
  await cache.settled();
  return { cache, ask, read };
}

const fresh = (body, fields) => new Response(body, { headers: { ...FRESH, ...fields } });

/** Returns a response whose body has `text` so far, and a function that ends it. */
function unfinished(text, fields) {
  const { readable, writable } = new TransformStream();
  const writer = writable.getWriter();
  void writer.write(new TextEncoder().encode(text));
  return [fresh(readable, fields), () => writer.close()];
}

for (const [name, storage] of Object.entries(STORAGES)) {
  virtualTest(`${name}: the request after a refresh gets the new response`, async () => {
    const { cache, read } = await holdingOld({ storage: storage() });
    const headers = ['no-cache', 'max-age=0'].map((one) => ({ headers: { 'cache-control': one } }));
    for (const init of [RELOAD, { cache: 'no-cache' }, ...headers]) {
      const text = JSON.stringify(init);
      assert.equal(await read(fresh(text), init), text);
      assert.equal(await read(fresh('asked again')), text);
    }
    await read(new Response(null, { status: 204, headers: FRESH }), RELOAD);
    assert.equal(await read(fresh('asked again')), '');
    await cache.close();
  });

  virtualTest(
    `${name}: a refresh that is not stored removes the old response in time`,
    async () => {
      for (const answer of [
        fresh('new', { 'cache-control': 'no-store' }),
        fresh('n'.repeat(2_001)),
      ]) {
        const { cache, read } = await holdingOld({ storage: storage(), maxBytes: 2_000 });
        await read(answer, RELOAD);
        assert.equal(await read(fresh('asked again')), 'asked again');
        await cache.close();
      }
    },
  );

  for (const http of name === 'a folder' ? [whole] : [whole, lite]) {
    const entry = http === lite ? 'http/lite' : 'http';
    virtualTest(
      `${name}, ${entry}: all strategies find what NetworkFirst has just read`,
      async () => {
        const { cache, read } = await holdingOld({ storage: storage() }, http);
        for (const next of ['CacheFirst', 'CacheOnly', 'NetworkFirst', 'StaleWhileRevalidate']) {
          await read(fresh('earlier'), {}, new http.NetworkFirst());
          await read(fresh(next), {}, new http.NetworkFirst());
          const offline = cache.fetch(() => Promise.reject(new TypeError()), new http[next]());
          assert.equal(await (await offline(URL_A)).text(), next);
        }
        await cache.close();
      },
    );
  }

  virtualTest(`${name}: a slow response does not replace that of a later request`, async (t) => {
    const warn = t.mock.method(console, 'warn');
    const [slow, end] = unfinished('slow');
    const answers = [slow, fresh('later')];
    const cache = createCache({ storage: storage(), fetch: async () => answers.shift() });
    const handler = cache.handler({ routes: [whole.route(/./, new NetworkFirst())] });
    const first = await handler(new Request(URL_A));
    assert.equal(await (await handler(new Request(URL_A))).text(), 'later');
    await end();
    assert.equal(await first.text(), 'slow');
    await cache.settled();
    assert.equal(await (await cache.fetch(assert.fail, new CacheOnly())(URL_A)).text(), 'later');
    assert.equal(warn.mock.callCount(), 0);
    await cache.close();
  });
}

virtualTest('the old response is served at once while the new one is on its way', async () => {
  const { ask, read } = await holdingOld({ storage: 'memory' });
  const [answer, end] = unfinished('new');
  const response = await ask(answer, RELOAD);
  assert.equal(await timeOf(async () => assert.equal(await read(fresh('asked')), 'old')), 0);
  await end();
  assert.equal(await response.text(), 'new');
  assert.equal(await read(fresh('asked')), 'new');
});

virtualTest('a body counts as read when it has its Content-Length', async () => {
  const { ask, read } = await holdingOld({ storage: 'memory' });
  const [answer, end] = unfinished('new', { 'content-length': '3' });
  await (await ask(answer, RELOAD)).body.getReader().read();
  const next = read(fresh('asked'));
  await elapse(1);
  await end();
  assert.equal(await next, 'new');
});

virtualTest('a large response that its caller has not read delays no request', async () => {
  const { ask, read } = await holdingOld({ storage: 'memory' });
  const text = 'n'.repeat(2 ** 21);
  await ask(fresh(text, { 'content-length': `${text.length}` }), RELOAD);
  await elapse(1);
  const next = async () => assert.equal((await read(fresh('asked'))).length, text.length);
  assert.equal(await timeOf(next), 0);
});

virtualTest('a write that hangs delays requests for three seconds in all', async () => {
  const { read } = await holdingOld({ storage: 'memory' });
  const plugins = [{ cacheWillUpdate: () => deferred().promise }];
  await read(fresh('new'), RELOAD, new HttpSemantics({ plugins }));
  const next = async () => assert.equal(await read(fresh('asked')), 'old');
  assert.deepEqual([await timeOf(next), await timeOf(next)], [3_000, 0]);
});
