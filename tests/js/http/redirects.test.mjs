/** What `fetch` was sent on to: its head is another URL's, and says nothing of the way there. */
import assert from 'node:assert/strict';

import { reply, startOrigin } from '../lib/origin.mjs';
import { load } from '../lib/package.mjs';
import { virtualTest as test } from '../lib/virtual-time.mjs';

const { CacheFirst, createCache, HttpSemantics } = await load('tidecache/http');

const FOR_EVER = { 'cache-control': 'max-age=31536000, immutable', etag: '"same"' };

/** A cached fetch of `/latest`, which leads to what `site.version` says. */
async function start(t, strategy) {
  const site = { version: '/1.0' };
  const origin = await startOrigin(t, (request, response, { pathname }) => {
    if (pathname === '/latest') {
      reply(response, { location: site.version }, '', 302);
    } else if (request.headers['if-none-match'] !== undefined) {
      reply(response, FOR_EVER, undefined, 304);
    } else {
      reply(response, FOR_EVER, pathname);
    }
  });
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(fetch, strategy);
  const ask = async () => {
    const response = await get(`${origin.url}/latest`);
    const { redirected, url } = response;
    const body = await response.text();
    await cache.settled();
    return { body, redirected, path: new URL(url).pathname };
  };
  return { ask, origin, site };
}

const found = (path) => ({ body: path, redirected: true, path });

test('what a redirection led to is fresh for itself alone', async (t) => {
  const { ask, origin, site } = await start(t, new HttpSemantics());
  assert.deepEqual(await ask(), found('/1.0'));
  site.version = '/2.0';
  // Nor does the tag of one URL tell anything of the other.
  assert.deepEqual(await ask(), found('/2.0'));
  await origin.stop();
  assert.deepEqual(await ask(), found('/2.0'), 'it stands in when the origin is gone');
});

test('a stored response tells where it was found in the end', async (t) => {
  const { ask, origin } = await start(t, new CacheFirst());
  assert.deepEqual([await ask(), await ask()], [found('/1.0'), found('/1.0')]);
  assert.equal(origin.asked.length, 2);
});
