/** Cache-Status (RFC 9211). */
import assert from 'node:assert/strict';

import { load } from '../../lib/package.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { createCache, CacheOnly } = await load('tidecache/http');

/** Resolves with the `Cache-Status` headers of a miss and a hit, for this `cacheStatus` option. */
async function said(cacheStatus) {
  const cache = createCache({ cacheStatus, storage: 'memory' });
  const get = cache.fetch(
    async () => new Response('x', { headers: { 'cache-control': 'max-age=9' } }),
  );
  const statuses = [];
  for (let at = 0; at < 2; at++) {
    const response = await get('http://origin.test/');
    await response.text();
    await cache.settled();
    statuses.push(response.headers.get('cache-status'));
  }
  return statuses;
}

test('the cache name in Cache-Status is a token if possible, or else a quoted string', async () => {
  const miss = ';fwd=uri-miss;fwd-status=200;stored';
  for (const [name, written] of [
    ['tidecache', 'tidecache'],
    ["*a!#$%&'*+-.^_`|~:/9", "*a!#$%&'*+-.^_`|~:/9"],
    ['9', '"9"'],
    ['my cache', '"my cache"'],
    ['say "no" \\', '"say \\"no\\" \\\\"'],
  ]) {
    const [first, second] = await said(name);
    assert.equal(first, written + miss);
    assert.match(second.slice(written.length), /^;hit;ttl=9$/);
    assert.ok(second.startsWith(written));
  }
});

test('Cache-Status quotes a detail that is not a token', async () => {
  const get = createCache({ storage: 'memory' }).fetch(fetch, new CacheOnly());
  const response = await get('http://origin.test/');
  const expected = 'tidecache;fwd=request;detail="CacheOnly, and it is not stored"';
  assert.equal(response.headers.get('cache-status'), expected);
});

test('Cache-Status says vary-miss only if Vary has caused the miss', async () => {
  const ranges = { 'accept-ranges': 'bytes', 'cache-control': 'max-age=9', etag: '"1"' };
  const network = async ({ url, headers }) => {
    const [, first, last] = /(\d+)-(\d+)/.exec(headers.get('range')) ?? [];
    if (first === undefined) {
      const vary = url.endsWith('/varies') ? { vary: 'accept' } : {};
      const age = url.endsWith('/stale') ? 0 : 9;
      return new Response('x', { headers: { 'cache-control': `max-age=${age}`, ...vary } });
    }
    const part = { 'content-range': `bytes ${first}-${last}/10`, ...ranges };
    return new Response('0123456789'.slice(first, +last + 1), { status: 206, headers: part });
  };
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(network);
  const ask = async (path, headers = {}) => {
    const response = await get(`http://origin.test/${path}`, { headers });
    await response.text();
    await cache.settled();
    return /fwd=([a-z-]+)/.exec(response.headers.get('cache-status'))[1];
  };
  assert.equal(await ask('part', { range: 'bytes=2-4' }), 'uri-miss');
  assert.equal(await ask('part', { range: 'bytes=6-8' }), 'partial');
  const together = await Promise.all([ask('stale'), ask('stale'), ask('stale')]);
  assert.ok(!together.includes('vary-miss'), together.join());
  assert.equal(await ask('varies', { accept: 'text/plain' }), 'uri-miss');
  assert.equal(await ask('varies', { accept: 'text/html' }), 'vary-miss');
});

test('a response is stale from the moment at which its lifetime ends', async () => {
  const events = [];
  let now = 1e12;
  const cache = createCache({ clock: { now: () => now }, on: ({ type }) => events.push(type) });
  const ask = async (control, init) => {
    const network = async () => new Response('x', { headers: { 'cache-control': control } });
    const response = await cache.fetch(network)(`http://origin.test/${control}`, init);
    await response.text();
    await cache.settled();
    return /fwd=([a-z-]+)/.exec(response.headers.get('cache-status'))?.[1];
  };
  const refreshed = 'max-age=9, stale-while-revalidate=9';
  await ask(refreshed);
  await ask('max-age=9');
  assert.equal(await ask('max-age=9', { cache: 'no-cache' }), 'request');
  now += 9_000;
  assert.equal(await ask('max-age=9'), 'stale');
  events.length = 0;
  await ask(refreshed);
  assert.deepEqual(events, ['stale', 'stored']);
});
