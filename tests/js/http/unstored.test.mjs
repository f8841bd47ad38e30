/** Which responses are not stored, and what then becomes of the stored one. */
import assert from 'node:assert/strict';

import { load } from '../../lib/package.mjs';
import { elapse, virtualTest as test } from '../../lib/time/virtual-time.mjs';
import {
  after,
  bodyOf,
  MINUTE,
  NO_STORE,
  PASSING,
  says,
  slowBrowser,
  start,
  URL_A,
} from '../lib/scripted-origin.mjs';

const { CacheFirst, HttpSemantics, NetworkFirst, StaleWhileRevalidate } =
  await load('tidecache/http');

const STALE = { 'cache-control': 'max-age=0, stale-if-error=600' };
const REFRESHED = { 'cache-control': 'max-age=0, stale-while-revalidate=600' };
const LONG = 'x'.repeat(2_000);
const RELOAD = { cache: 'reload' };
const PART = { ...MINUTE, 'content-range': 'bytes 0-1/4' };
const range = (bytes) => ({ headers: { range: `bytes=${bytes}` } });
const withProperty = (answer, name, value) => () =>
  Object.defineProperty(answer(), name, { value });

const passing = new HttpSemantics({ plugins: PASSING });
const passingFirst = new CacheFirst({ plugins: PASSING });
const refusing = new HttpSemantics({ plugins: [{ cacheWillUpdate: () => null }] });
const bare = new CacheFirst({
  plugins: [{ cacheWillUpdate: ({ response }) => new Response(response.body) }],
});

for (const [what, answer, strategy, init] of [
  ['no-store', says('a', NO_STORE)],
  ['no-store that a plugin allows', says('a', NO_STORE), passing],
  ['a part that a plugin allows', says('ab', PART, 206), passingFirst, range('0-1')],
  ['a 304 that a plugin allows', says(null, MINUTE, 304), passingFirst],
  ['a 999 that a plugin allows', withProperty(says('a'), 'status', 999), passingFirst],
  ['a cookie that a plugin allows', says('a', { ...MINUTE, 'set-cookie': 'a' }), passing],
  ['a short body that a plugin allows', says('a', { ...MINUTE, 'content-length': '2' }), passing],
  ['private that a plugin removes', says('a', { 'cache-control': 'private' }), bare],
  ['Authorization with CacheFirst', says('a'), bare, { headers: { authorization: 'ada' } }],
  ['a body that is too long', says(LONG)],
]) {
  test(`a shared cache refuses ${what}, and says so`, async () => {
    const site = start({ shared: true, maxBytes: 1_000 });
    await site.visit(answer, strategy, init);
    const types = site.events.map(({ type }) => type);
    assert.deepEqual([types, site.cache.stats().entries], [['miss', 'refused'], 0]);
  });
}

// The length is that of the compressed body, which may be the longer one.
const ENCODED = { ...MINUTE, 'content-length': '24' };
const COOKIE = { headers: { cookie: 'theme=dark' } };

for (const [what, answer, strategy, init] of [
  ['a compressed body', says('page', { ...ENCODED, 'content-encoding': 'gzip' })],
  ['a body whose coding CORS hides', withProperty(says('page', ENCODED), 'type', 'cors')],
  ['a 200 to a range', says('page'), undefined, range('0-1')],
  ['a stale 404', says('page', { ...STALE, etag: '"1"' }, 404)],
  ["another server's answer to a Cookie", says('page'), undefined, COOKIE],
  ['that answer with CacheFirst', says('page'), new CacheFirst(), COOKIE],
]) {
  test(`a shared cache stores ${what} for all requests`, async () => {
    const site = start({ shared: true });
    await site.visit(answer, strategy, init);
    assert.deepEqual([await site.stored(), site.count('error')], ['page', 0]);
  });
}

test('a 204 is stored at once, even if its fetch gives it a body', async () => {
  const site = start();
  await site.send(withProperty(says(null, MINUTE, 204), 'body', new ReadableStream()));
  assert.equal(await site.stored(), '');
});

test('Cache-Status does not say stored if Content-Length is above maxBytes', async () => {
  const long = says(LONG, { ...MINUTE, 'content-length': '2000' });
  const { headers } = await start({ maxBytes: 1_000 }).send(long);
  assert.doesNotMatch(headers.get('cache-status'), /stored/);
});

test('a response that a later one has overtaken is reported as refused', async () => {
  const [site, strategy] = [start(), new NetworkFirst()];
  const slow = site.visit(after(10, says('old')), strategy);
  await elapse(1);
  await Promise.all([slow, site.visit(says('new'), strategy)]);
  assert.deepEqual([await site.stored(), site.count('refused')], ['new', 1]);
});

test('a refresh for HEAD leaves the stored body, and an empty 200 replaces it', async () => {
  const [site, strategy] = [start(), new StaleWhileRevalidate()];
  await site.visit(says('page'), strategy);
  await site.visit(says(null), strategy, { method: 'HEAD' });
  assert.equal(await site.stored(), 'page');
  await site.visit(says(null), strategy);
  assert.deepEqual([await site.stored(), site.count('error')], ['', 0]);
});

test('a refresh removes the parts of an earlier version, even if it is not stored', async () => {
  const site = start();
  const part = (bytes, fields) =>
    says('ab', { ...fields, 'content-range': `bytes ${bytes}/4` }, 206);
  for (const bytes of ['0-1', '2-3']) {
    await site.visit(part(bytes, { ...REFRESHED, etag: '"1"' }), undefined, range(bytes));
  }
  const next = part('0-1', { ...NO_STORE, etag: '"2"' });
  await site.visit(next, undefined, range('0-1'));
  assert.deepEqual([site.count('stale'), site.cache.stats().entries], [1, 0]);
});

const GONE = says('gone', MINUTE, 404);
const GONE_WITH_COOKIE = says('gone', { ...MINUTE, 'set-cookie': 'a' }, 404);
const POSTED = says('gone', { ...MINUTE, 'content-location': URL_A }, 404);

for (const [what, stays, old, answer, strategy, init] of [
  ['no-store', false, STALE, says('new', NO_STORE)],
  ['no-store in a refresh', false, REFRESHED, says('new', NO_STORE)],
  ['a 200 that is too long', false, STALE, says(LONG)],
  ['a 404 with no-store', false, STALE, says('gone', NO_STORE, 404)],
  ['a 404 that a plugin refuses', false, STALE, GONE, refusing],
  ['a 404 whose cookie a plugin leaves', false, STALE, GONE_WITH_COOKIE, passing],
  ['a 404 that is too long', false, STALE, says(LONG, MINUTE, 404)],
  ['a 404 that is too long, to a reload', true, MINUTE, says(LONG, MINUTE, 404), undefined, RELOAD],
  ['a 404 to a POST', true, STALE, POSTED, refusing, { method: 'POST' }],
  ['a 403 with no-store', true, STALE, says('no', NO_STORE, 403)],
  ['a 403 that a plugin refuses', true, STALE, says('no', MINUTE, 403), refusing],
  ['a 200 that breaks', true, STALE, says(() => bodyOf('a', new Error('reset')))],
  ['a 404 that breaks', true, STALE, says(() => bodyOf('a', new Error('reset')), MINUTE, 404)],
]) {
  test(`after ${what} and settled, the old page is ${stays ? 'kept' : 'deleted'}`, async () => {
    const browser = slowBrowser({ delete: 100 });
    const site = start({ storage: 'auto', shared: true, maxBytes: 1_000 });
    await site.visit(says('old', old));
    await Promise.allSettled([site.visit(answer, strategy, init)]);
    assert.deepEqual([browser.bytes(), site.requests], [stays ? 3 : 0, 2]);
  });
}

test('settled waits until a slow part of an earlier version is deleted', async () => {
  const browser = slowBrowser({ delete: 100 });
  const site = start({ storage: 'auto' });
  const old = after(10, says('ab', { ...PART, etag: '"1"' }, 206));
  const slow = site.visit(old, undefined, range('0-1'));
  await elapse(1);
  await site.read(says('next', { ...MINUTE, etag: '"2"' }));
  await slow;
  assert.equal(browser.bytes(), 'next'.length);
});

/** Each stores the old page, and resolves with a cache that cannot remove it at once. */
const DELAYS = {
  async 'is still being written'(site) {
    await site.read(says('old'));
    return site;
  },
  async 'waits behind another removal'(site) {
    await site.visit(says('old'));
    await site.visit(says('other'), undefined, { url: `${URL_A}/other` });
    void site.cache.purge({ url: `${URL_A}/other` });
    await elapse(1);
    return site;
  },
  async 'is in a storage that is not open yet'(site) {
    await site.visit(says('old'));
    await site.cache.close();
    return start({ storage: 'auto' });
  },
};

for (const [state, prepare] of Object.entries(DELAYS)) {
  test(`no-store immediately invalidates a response that ${state}`, async () => {
    slowBrowser({ keys: 100, put: 100, delete: 100 });
    const site = await prepare(start({ storage: 'auto' }));
    await site.read(says('new', NO_STORE), new NetworkFirst());
    assert.equal(await site.stored(), undefined);
  });
}

test('a 404 removes a stale response that is still being written', async () => {
  slowBrowser({ put: 100 });
  const site = start({ storage: 'auto' });
  const gone = after(20, says('gone', NO_STORE, 404));
  await Promise.all([
    site.visit(after(10, says('old', STALE))),
    elapse(1).then(() => site.visit(gone, undefined, RELOAD)),
  ]);
  assert.deepEqual([site.count('stored'), await site.stored()], [1, undefined]);
});

test('a response that arrives after close removes nothing', async () => {
  for (const status of [200, 404]) {
    const browser = slowBrowser({});
    const site = start({ storage: 'auto' });
    await site.visit(says('old', STALE));
    const late = site.visit(after(100, says('new', NO_STORE, status)));
    await elapse(1);
    await Promise.all([site.cache.close(), late]);
    assert.equal(browser.bytes(), 3, `${status}`);
  }
});
