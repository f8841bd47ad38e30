/**
 * Redirected responses. Their headers describe the final URL, and say nothing about the redirect.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { load } from '../../lib/package.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const full = await load('tidecache/http');
const lite = await load('tidecache/http/lite');
const { CacheFirst, CacheOnly, createCache, HttpSemantics, NetworkFirst } = full;

const FOR_EVER = { 'cache-control': 'max-age=31536000, immutable', etag: '"same"' };

/** Starts a cached fetch of `/latest`, which redirects to `site.version`. */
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

test('a redirected response is not fresh for the URL that redirected to it', async (t) => {
  const { ask, origin, site } = await start(t, new HttpSemantics({ staleIfError: '1m' }));
  assert.deepEqual(await ask(), found('/1.0'));
  site.version = '/2.0';
  // The `ETag` of one URL must not validate the other URL either.
  assert.deepEqual(await ask(), found('/2.0'));
  await origin.stop();
  assert.deepEqual(await ask(), found('/2.0'), 'it stands in when the origin is gone');
});

test('a stored response keeps the final URL of its redirect', async (t) => {
  const { ask, origin } = await start(t, new CacheFirst());
  assert.deepEqual([await ask(), await ask()], [found('/1.0'), found('/1.0')]);
  assert.equal(origin.asked.length, 2);
});

/** An origin whose `/account` redirects to its sign-in page, unless the user has signed in. */
async function startAccount(t, http = full) {
  const site = { isSignedIn: false, headers: FOR_EVER };
  const origin = await startOrigin(t, (_, response, { pathname }) => {
    if (pathname === '/account' && !site.isSignedIn) {
      reply(response, { location: '/sign-in' }, 'moved', 302);
    } else {
      reply(response, site.headers, pathname);
    }
  });
  const cache = http.createCache({ storage: 'memory' });
  const ask = async (strategy, redirect) => {
    const seen = await cache
      .fetch(fetch, strategy)(`${origin.url}/account`, { redirect })
      .then(
        async (response) => `${response.status} ${await response.text()}`,
        () => 'failed',
      );
    await cache.settled();
    return seen;
  };
  return { ask, origin, site };
}

for (const [entry, http] of Object.entries({ full, lite })) {
  const names = ['CacheFirst', 'NetworkFirst', 'StaleWhileRevalidate'];
  for (const name of http === full ? [...names, 'HttpSemantics'] : names) {
    test(`${entry}: ${name} serves a redirected response only for 'follow'`, async (t) => {
      const { ask, origin } = await startAccount(t, http);
      const strategy = new http[name](name === 'HttpSemantics' ? { staleIfError: '1m' } : {});
      assert.equal(await ask(strategy, 'follow'), '200 /sign-in');
      assert.equal(await ask(strategy, 'error'), 'failed');
      assert.equal(await ask(new http.CacheOnly(), 'manual'), '504 ');
      assert.equal(await ask(strategy, 'manual'), '302 moved');
      await origin.stop();
      assert.equal(await ask(strategy, 'error'), 'failed');
      assert.equal(await ask(strategy, 'manual'), 'failed');
      assert.equal(await ask(strategy, 'follow'), '200 /sign-in');
    });
  }
}

for (const [entry, http] of Object.entries({ full, lite })) {
  for (const name of ['CacheFirst', 'NetworkFirst', 'StaleWhileRevalidate']) {
    test(`${entry}: ${name} serves 'manual' what a proxy has followed for that mode`, async (t) => {
      const { origin } = await startAccount(t);
      const cache = http.createCache({ storage: 'memory', partition: () => 'app' });
      const get = cache.fetch(() => fetch(`${origin.url}/account`), new http[name]());
      const ask = async (redirect) => (await get('http://proxy.test/account', { redirect })).text();
      await ask('manual');
      await cache.settled();
      await origin.stop();
      assert.deepEqual([await ask('manual'), await ask('follow')], ['/sign-in', '/sign-in']);
      await assert.rejects(ask('error'), TypeError);
    });
  }
}

test("the redirect of fetchOptions replaces the request's", async (t) => {
  const { ask, origin } = await startAccount(t);
  const using = (redirect) => new CacheFirst({ fetchOptions: { redirect } });
  await ask(using('follow'), 'manual');
  await origin.stop();
  assert.equal(await ask(using('follow'), 'manual'), '200 /sign-in');
  assert.equal(await ask(using('error'), 'follow'), 'failed');
});

test('a 200 that is not stored removes a redirected response, whatever the mode', async (t) => {
  const { ask, site } = await startAccount(t);
  await ask(new CacheFirst(), 'follow');
  Object.assign(site, { isSignedIn: true, headers: { 'cache-control': 'no-store' } });
  assert.equal(await ask(new CacheFirst(), 'error'), '200 /account');
  assert.equal(await ask(new CacheOnly(), 'follow'), '504 ');
});

test("NetworkFirst treats a redirect as a failure with 'error', not with 'manual'", async (t) => {
  const { ask, site } = await startAccount(t);
  site.isSignedIn = true;
  await ask(new NetworkFirst(), 'follow');
  site.isSignedIn = false;
  assert.equal(await ask(new NetworkFirst(), 'error'), '200 /account');
  assert.equal(await ask(new NetworkFirst(), 'manual'), '302 moved');
});

for (const status of [301, 302, 303, 307, 308]) {
  test(`a ${status} that was stored for 'manual' answers no other mode`, async (t) => {
    const origin = await startOrigin(t, (_, response, { pathname }) => {
      const isOld = pathname === '/old';
      reply(response, { ...FOR_EVER, location: '/new' }, pathname, isOld ? status : 200);
    });
    const cache = createCache({ storage: 'memory' });
    const ask = async (redirect) => {
      const response = await cache.fetch(fetch)(`${origin.url}/old`, { redirect });
      const body = await response.text();
      await cache.settled();
      return `${response.status} ${body}`;
    };
    assert.equal(await ask('manual'), `${status} /old`);
    assert.equal(await ask('manual'), `${status} /old`);
    assert.equal(origin.asked.length, 1);
    await assert.rejects(ask('error'), TypeError);
    assert.equal(await ask('follow'), '200 /new');
  });
}

test('the redirect of a function that never follows one is a hit in each mode', async () => {
  const headers = { ...FOR_EVER, location: '/new' };
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(async () => new Response(null, { status: 301, headers }));
  for (const redirect of ['follow', 'follow', 'manual', 'error']) {
    assert.equal((await get('http://origin.test/old', { redirect })).status, 301);
    await cache.settled();
  }
  assert.equal(cache.stats().hits, 3);
});

test('a redirect in a folder is still a hit after a restart', async (t) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-redirects-'));
  t.after(() => rm(directory, { recursive: true }));
  const headers = { ...FOR_EVER, location: '/new' };
  for (const hits of [0, 1]) {
    const cache = createCache({ storage: { directory } });
    const get = cache.fetch(async () => new Response(null, { status: 301, headers }));
    assert.equal((await get('http://origin.test/old')).status, 301);
    await cache.close();
    assert.equal(cache.stats().hits, hits);
  }
});
