/** How long requests of `tidecache/http` wait for each other. None waits for an endless stream. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';
import { turn } from '../../lib/tools.mjs';

const { CacheFirst, createCache, HttpSemantics } = await load('tidecache/http');
const URL_A = 'http://origin.test/a';

/** Resolves when all pending work that needs no timer has run. */
async function rest() {
  for (let round = 0; round < 20; round++) await turn();
}

/** Returns an origin whose bodies start but never end. `asked` counts its requests. */
function endless(headers) {
  const origin = { asked: 0, streams: [] };
  origin.fetch = async () => {
    const name = `${++origin.asked}`;
    const body = new ReadableStream({
      start(stream) {
        origin.streams.push(stream);
        stream.enqueue(new TextEncoder().encode(name));
      },
    });
    return new Response(body, { headers });
  };
  return origin;
}

/** Resolves with the first chunk of a body. */
async function beginning(response) {
  const { value } = await response.body.getReader().read();
  return new TextDecoder().decode(value);
}

for (const headers of [{}, { 'cache-control': 'no-cache' }, { 'cache-control': 'max-age=0' }]) {
  test(`nobody waits for a stream that says ${JSON.stringify(headers)}`, async () => {
    const origin = endless(headers);
    const get = createCache({ storage: 'memory' }).fetch(origin.fetch);
    const together = await Promise.all([get(URL_A), get(URL_A)]);
    assert.deepEqual(await Promise.all(together.map(beginning)), ['1', '2']);
    assert.equal(await beginning(await get(URL_A)), '3');
  });
}

test('a stream that might be shared is waited for, but not for ever', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const origin = endless({ 'cache-control': 'max-age=60' });
  const get = createCache({ storage: 'memory' }).fetch(origin.fetch);
  assert.equal(await beginning(await get(URL_A)), '1');
  const second = get(URL_A);
  await rest();
  assert.equal(origin.asked, 1);
  t.mock.timers.tick(10_000);
  assert.equal(await beginning(await second), '2');
});

test('fetch warns once on a server when ten waits for one response have run out', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { mock } = t.mock.method(console, 'warn', () => {});
  const warningsAfter = async (waits, { leave = false } = {}) => {
    const origin = endless({ 'cache-control': 'max-age=60' });
    const get = createCache({ storage: 'memory' }).fetch(origin.fetch);
    const clients = new AbortController();
    const send = () => get(`${URL_A}?secret`, { signal: clients.signal });
    await get(`${URL_A}?secret`);
    const waiting = Promise.allSettled(Array.from({ length: waits }, send));
    await rest();
    if (leave) clients.abort();
    t.mock.timers.tick(10_000);
    await waiting;
    return mock.callCount();
  };
  assert.deepEqual([await warningsAfter(9), await warningsAfter(9)], [0, 0]);
  assert.equal(await warningsAfter(10, { leave: true }), 0);
  for (const ofBrowsers of ['document', 'importScripts']) {
    globalThis[ofBrowsers] = undefined;
    assert.equal(await warningsAfter(10).finally(() => delete globalThis[ofBrowsers]), 0);
  }
  assert.deepEqual([await warningsAfter(10), await warningsAfter(20)], [1, 1]);
  assert.match(
    mock.calls[0].arguments[0],
    /long polls and streams.*http\/fetch.md#protect-the-origin/,
  );
  assert.doesNotMatch(mock.calls[0].arguments[0], /secret|origin\.test/);
});

test('fetch also warns when ten waits for response headers have timed out', async (t) => {
  // Each entry point warns only once, so this test uses another one.
  const lite = await load('tidecache/http/lite');
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { mock } = t.mock.method(console, 'warn', () => {});
  const stalled = () => new Promise(() => {});
  const get = lite.createCache({ storage: 'memory' }).fetch(stalled, new lite.CacheFirst());
  for (let count = 0; count <= 10; count++) void get(URL_A);
  await rest();
  t.mock.timers.tick(10_000);
  await rest();
  assert.equal(mock.callCount(), 1);
});

test('a request for a part waits briefly for a stream, whatever earlier ones did', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const part = { headers: { range: 'bytes=0-0' } };
  const earlier = endless({ 'cache-control': 'no-cache', etag: '"a"' });
  const cache = createCache({ storage: 'memory' });
  await cache.fetch(earlier.fetch)(URL_A);
  // The range request waits for the first body, and then stores its own response.
  const waiting = cache.fetch(earlier.fetch)(URL_A, part);
  await rest();
  earlier.streams[0].close();
  await waiting;
  earlier.streams[1].close();
  await cache.settled();

  const origin = endless({ 'cache-control': 'max-age=60' });
  const get = createCache({ storage: 'memory' }).fetch(origin.fetch);
  await get(URL_A);
  void get(URL_A, part);
  await rest();
  t.mock.timers.tick(20);
  await rest();
  assert.equal(origin.asked, 2);
});

test('without a fallback, the headers of a stream arrive before its first byte', async () => {
  const fetch = async () => new Response(new ReadableStream(), { headers: { 'x-head': 'here' } });
  const cache = createCache({ storage: 'memory', fetch });
  const handler = cache.handler({ networkTimeoutSeconds: 3 });
  const stream = await handler(new Request(URL_A));
  assert.equal(stream.headers.get('x-head'), 'here');
});

test('networkTimeoutSeconds applies only once to a request that joins another', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  let answer = async () => new Response('old', { headers: { etag: '"e"' } });
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(
    (request) => answer(request),
    new HttpSemantics({ networkTimeoutSeconds: 3 }),
  );
  const first = get(URL_A);
  await rest();
  assert.equal(await (await first).text(), 'old');
  await cache.settled();
  let asked = 0;
  answer = () => (asked++, new Promise(() => {}));
  const waiting = [get(URL_A), get(URL_A)];
  await rest();
  now = 3_000;
  t.mock.timers.tick(3_000);
  for (const response of await Promise.all(waiting)) assert.equal(await response.text(), 'old');
  assert.equal(asked, 1);
});

/** Resolves with the number of requests that ten calls make after a response `first` and a purge. */
async function burstAfter(first, { strategy, init }) {
  let requests = 0;
  const cache = createCache({ storage: 'memory' });
  const get = cache.fetch(async () => {
    const status = requests++ === 0 ? first : 200;
    await rest();
    return new Response('body', { status, headers: { etag: '"1"' } });
  }, strategy);
  const read = async () => (await get(URL_A, init)).text();
  await read();
  await cache.settled();
  await cache.purge({ url: URL_A });
  await Promise.all(Array.from({ length: 10 }, read));
  return requests - 1;
}

test('calls that accept a stale response share the download of one without a lifetime', async () => {
  for (const init of [{ cache: 'force-cache' }, { headers: { 'cache-control': 'max-stale' } }]) {
    assert.equal(await burstAfter(200, { init }), 1);
  }
});

test("calls share a download after a plugin has refused a server's error", async () => {
  const plugins = [{ cacheWillUpdate: ({ response }) => (response.ok ? response : null) }];
  assert.equal(await burstAfter(503, { strategy: new CacheFirst({ plugins }) }), 1);
});
