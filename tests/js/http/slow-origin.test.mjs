/** `HttpSemantics` with a slow or failing origin: which responses it serves and stores. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { CacheOnly, createCache, HttpSemantics } = await load('tidecache/http');

const PAGE = 'https://a.test/page';
const TIMED = { networkTimeoutSeconds: 1 };
const MINUTE = 'max-age=60';
const FOR_ERRORS = 'max-age=60, stale-if-error=600';
const REFRESHED = 'max-age=60, stale-while-revalidate=600';
const REJECTING = { plugins: [{ cachedResponseWillBeUsed: () => null }] };

/** Returns a response of the origin, which takes `ms`. */
const answer =
  (body, { ms = 2_000, status = 200, ...fields } = {}) =>
  async () => {
    await elapse(ms);
    return new Response(body, { status, headers: { 'cache-control': MINUTE, ...fields } });
  };

/** Resolves with a cache whose response `old` is stale. The origin then gives its `answers`. */
async function start(control, answers, options, cacheOptions) {
  const left = [answer('old', { ms: 1, 'cache-control': control, etag: '"1"' }), ...answers];
  const cache = createCache(cacheOptions);
  const ask = cache.fetch((request) => left.shift()(request), new HttpSemantics(options));
  const get = async (init) => (await ask(PAGE, init)).text();
  await get();
  await elapse(61_000);
  /** Resolves with the stored body and whether it is fresh, after all late responses. */
  const stored = async () => {
    await elapse(10_000);
    const response = await cache.fetch(fetch, new CacheOnly())(PAGE);
    return [await response.text(), response.ok && Number(response.headers.get('age')) < 60];
  };
  return { ask, cache, get, left, stored };
}

/** Returns a body without an end, which notes whether it was cancelled. */
function openBody() {
  const body = new ReadableStream({
    start: (source) => source.enqueue(new Uint8Array(1)),
    cancel: () => void (body.isCancelled = true),
  });
  return body;
}

/** Returns a body with these chunks, each of which takes `ms`. An error among them breaks it. */
function bodyOf(chunks, ms = 1) {
  const pull = async (source) => {
    await elapse(ms);
    const chunk = chunks.shift();
    if (chunk instanceof Error) throw chunk;
    return chunk === undefined ? source.close() : source.enqueue(Buffer.from(chunk));
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

for (const [name, control, options, init] of [
  ['must-revalidate', 'max-age=60, must-revalidate', TIMED],
  ["cache: 'reload'", FOR_ERRORS, TIMED, { cache: 'reload' }],
  ['a plugin that rejects the stored response', MINUTE, { ...TIMED, ...REJECTING }],
]) {
  test(`with ${name}, requests wait for the origin beyond their timeout`, async () => {
    const { get } = await start(control, [answer('new'), answer('new')], options);
    assert.deepEqual(await Promise.all([get(init), get(init)]), ['new', 'new']);
  });
}

test('a request that times out before it is sent still renews the response', async () => {
  const partition = () => elapse(1_500).then(() => 'ada');
  const { get, stored } = await start(MINUTE, [answer('new')], TIMED, { partition });
  assert.deepEqual([await get(), await stored()], ['old', ['new', true]]);
});

const other304 = answer(null, { status: 304, etag: '"2"' });

for (const [name, answers, expected, method] of [
  ['304 renews the response', [answer(null, { status: 304 })], ['old', true]],
  ['503 does not replace it', [answer('down', { status: 503 })], ['old', false]],
  ['answer to HEAD removes another version', [answer(null, { etag: '"2"' })], ['', false], 'HEAD'],
]) {
  test(`a late ${name}`, async () => {
    const { get, stored } = await start(FOR_ERRORS, answers, TIMED);
    await get({ method });
    assert.deepEqual(await stored(), expected);
  });
}

test('after a late 304 that confirms nothing, the page is downloaded if that works', async () => {
  const megabyte = 'x'.repeat(1 << 20);
  for (const [chunks, length] of [
    [[megabyte, megabyte, megabyte], 3 << 20],
    [['half', new Error('reset')], 'old'.length],
  ]) {
    const { cache, get, stored } = await start(MINUTE, [other304, answer(bodyOf(chunks))], TIMED);
    assert.equal(await get(), 'old');
    const { hitRate } = cache.stats();
    await elapse(10_000);
    assert.equal(cache.stats().hitRate, hitRate, 'the call counts once');
    assert.equal((await stored())[0].length, length);
  }
});

for (const [name, control, head, options] of [
  ['an error', FOR_ERRORS, { status: 503 }],
  ['an error in a refresh', `${REFRESHED}, stale-if-error=600`, { status: 503 }],
  ['a late response that is not stored', MINUTE, { 'cache-control': 'no-store' }, TIMED],
]) {
  test(`the body of ${name} is cancelled if the caller gets the stored response`, async () => {
    const body = openBody();
    const { get } = await start(control, [answer(body, head)], options);
    assert.equal(await get(), 'old');
    await elapse(2_001);
    assert.equal(body.isCancelled, true);
  });

  test(`the unused body of ${name} may fail, or have an unread clone`, async () => {
    const broken = new ReadableStream({ start: (source) => source.error(new Error('reset')) });
    for (const body of [broken, openBody().tee()[0]]) {
      const { cache, get } = await start(control, [answer(body, head)], options);
      assert.equal(await get(), 'old');
      await cache.settled();
    }
  });
}

test('without stale-if-error, a 503 is a response like any other', async () => {
  for (const [control, served] of [
    [MINUTE, 'down'],
    [REFRESHED, 'old'],
  ]) {
    const { get, stored } = await start(control, [answer('down', { status: 503 })]);
    assert.deepEqual([await get(), (await stored())[0]], [served, 'down']);
  }
});

test('requests that wait for a revalidation continue as soon as it has ended', async () => {
  for (const status of [304, 503]) {
    const quick = answer(null, { status, ms: 10 });
    const { get } = await start(FOR_ERRORS, [quick, quick]);
    assert.ok((await timeOf(() => Promise.all([get(), get()]))) < 100, `${status}`);
  }
});

test('without a timeout, a new response resolves before its body has arrived', async () => {
  const { ask } = await start(MINUTE, [answer(bodyOf(['new'], 1_000), { ms: 10 })]);
  assert.equal(await timeOf(() => ask(PAGE)), 10);
});

test('a download that breaks neither renews nor removes the stored response', async () => {
  for (const etag of ['"1"', '"2"']) {
    const { get, stored } = await start(MINUTE, [answer(bodyOf([new Error('reset')]), { etag })]);
    await assert.rejects(get(), /reset/);
    assert.deepEqual(await stored(), ['old', false]);
  }
});

test('a caller who aborts a revalidation gets no stale response', async () => {
  const caller = new AbortController();
  const { get } = await start(MINUTE, [
    async ({ signal }) => (caller.abort(), signal.throwIfAborted()),
  ]);
  await assert.rejects(get({ signal: caller.signal }), { name: 'AbortError' });
});

test('a stale response that a plugin rejects is not also refreshed in the background', async () => {
  const { get, left } = await start(REFRESHED, [answer('new'), answer('again')], REJECTING);
  assert.deepEqual([await get(), left.length], ['new', 1]);
});

test('settled waits for a slow body of known length', async () => {
  const cache = createCache();
  const response = await cache.fetch(answer(bodyOf(['a'], 8_000), { 'content-length': 1 }))(PAGE);
  await cache.settled();
  assert.deepEqual([cache.stats().entries, await response.text()], [1, 'a']);
});

test('a body of unknown length may take minutes if a caller or precache wants it', async () => {
  for (const want of [
    async (cache) => (await cache.handler()(new Request(PAGE))).text(),
    (cache) => cache.precache([{ url: PAGE, revision: '1' }]),
  ]) {
    const cache = createCache({ fetch: answer(bodyOf([...'tides'], 20_000)) });
    await want(cache);
    await elapse(1);
    assert.equal(cache.stats().entries, 1);
  }
});
