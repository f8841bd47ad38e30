/** A caller's abort ends its own request and body, but no background work after it was served. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { Readable } from 'node:stream';

import { Response as NodeFetchResponse } from 'node-fetch';

import { load } from '../../lib/package.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';
import { deferred, turn } from '../../lib/tools.mjs';
import { letTimePass, until } from '../../lib/wait.mjs';

const http = await load('tidecache/http');
const lite = await load('tidecache/http/lite');

const URL_A = 'https://a.example/news';
const TIMED = { networkTimeoutSeconds: 1 };
const timeout = () => new DOMException('too late', 'TimeoutError');

/** A network whose `requests` the test answers. Like `fetch`, it rejects at an abort. */
function manualNetwork(control) {
  const requests = [];
  const network = ({ signal }) => {
    const { promise, resolve, reject } = deferred();
    const answer = (body) => resolve(new Response(body, { headers: { 'cache-control': control } }));
    requests.push({ signal, answer });
    signal.addEventListener('abort', () => reject(signal.reason));
    if (signal.aborted) reject(signal.reason);
    return promise;
  };
  const request = (at) => until(`request ${at} is sent`, () => requests[at]);
  return { network, request };
}

/** Resolves with a cache that has stored the text `old`. */
async function start({ createCache }, strategy, control = 'max-age=0') {
  const { network, request } = manualNetwork(control);
  const cache = createCache({ fetch: network });
  const get = cache.fetch(network, strategy);
  const first = get(URL_A);
  (await request(0)).answer('old');
  await (await first).text();
  await cache.settled();
  const stored = async () => {
    await cache.settled();
    return (await cache.fetch(network, new http.CacheOnly())(URL_A)).text();
  };
  return { cache, get, request, stored };
}

const IN_BACKGROUND = {
  'the refresh of StaleWhileRevalidate': () => start(http, new http.StaleWhileRevalidate()),
  'the refresh of HttpSemantics': () =>
    start(http, undefined, 'max-age=0, stale-while-revalidate=600'),
  'the late response of NetworkFirst': () => start(http, new http.NetworkFirst(TIMED)),
  'the late response of HttpSemantics': () =>
    start(http, new http.HttpSemantics(TIMED), 'max-age=0, stale-if-error=600'),
};

for (const [name, begin] of Object.entries(IN_BACKGROUND)) {
  test(`${name} is stored although its served caller aborts`, async () => {
    const { cache, get, request, stored } = await begin();
    const caller = new AbortController();
    assert.equal(await (await get(URL_A, { signal: caller.signal })).text(), 'old');
    caller.abort();
    (await request(1)).answer('new');
    assert.equal(await stored(), 'new');
    assert.equal(cache.stats().errors, 0);
  });

  test(`${name} ends 30 s after its served caller has aborted, if it hangs`, async () => {
    const { cache, get, request } = await begin();
    const caller = new AbortController();
    await get(URL_A, { signal: caller.signal });
    const { signal } = await request(1);
    caller.abort();
    await letTimePass(29_999);
    assert.equal(signal.aborted, false);
    await letTimePass(1);
    assert.equal(signal.reason.name, 'TimeoutError');
    await cache.close();
  });

  test(`${name} ends at its caller's timeout, and the next caller asks again`, async () => {
    const { cache, get, request, stored } = await begin();
    const caller = new AbortController();
    await get(URL_A, { signal: caller.signal });
    const { signal } = await request(1);
    caller.abort(timeout());
    assert.equal(signal.reason, caller.signal.reason);
    await cache.settled();
    await get(URL_A);
    (await request(2)).answer('new');
    assert.equal(await stored(), 'new');
  });
}

test('a refresh of tidecache/http/lite outlives its caller too', async () => {
  const { cache, get, request } = await start(lite, new lite.StaleWhileRevalidate());
  const caller = new AbortController();
  await get(URL_A, { signal: caller.signal });
  caller.abort();
  (await request(1)).answer('new');
  await cache.settled();
  assert.equal(await (await get(URL_A)).text(), 'new');
});

test('an abort before networkTimeoutSeconds ends the request and the call', async () => {
  const { get, request } = await start(http, new http.NetworkFirst(TIMED));
  const caller = new AbortController();
  const asking = get(URL_A, { signal: caller.signal });
  const { signal } = await request(1);
  caller.abort();
  await assert.rejects(asking, { name: 'AbortError' });
  assert.ok(signal.aborted);
});

test('an abort ends a late response that has overtaken the stored one', async () => {
  const [reading, read] = [deferred(), deferred()];
  async function cachedResponseWillBeUsed({ cachedResponse }) {
    reading.resolve();
    await read.promise;
    return cachedResponse;
  }
  const plugins = [{ cachedResponseWillBeUsed }];
  const { cache, get, request } = await start(http, new http.NetworkFirst({ ...TIMED, plugins }));
  const caller = new AbortController();
  const asking = get(URL_A, { signal: caller.signal });
  await reading.promise;
  const { signal, answer } = await request(1);
  answer(new ReadableStream({ start: (body) => body.enqueue(new Uint8Array(1)) }));
  assert.match((await asking).headers.get('cache-status'), /fwd=request/);
  read.resolve();
  await until('the stored response is read', () => cache.stats().hits === 1);
  caller.abort();
  assert.ok(signal.aborted);
});

for (const [name, strategy] of Object.entries({
  'a refresh': new http.StaleWhileRevalidate(),
  'a request with a timeout': new http.NetworkFirst(TIMED),
})) {
  test(`${name} leaves no listener on its caller's signal`, async () => {
    const answers = [
      () => new Response('a'),
      () => new Response(null),
      () => Promise.reject(timeout()),
    ];
    let asked = 0;
    const cache = http.createCache({ fetch: async () => answers[asked++ % 3]() });
    const [handler, request] = [cache.handler({ fallback: strategy }), new Request(URL_A)];
    for (let call = 0; call < 6; call++) {
      await (await handler(request)).text();
      await cache.settled();
      await turn();
      assert.deepEqual(getEventListeners(request.signal, 'abort'), []);
    }
    assert.equal(asked, 6);
  });
}

/** Networks that answer with a long `body`, and fail it at an abort as the real ones do. */
const DOWNLOADS = {
  fetch(head, signal) {
    const body = new ReadableStream({
      start: (source) => signal.addEventListener('abort', () => source.error(signal.reason)),
      pull: (source) => source.enqueue(new Uint8Array(65_536)),
    });
    return new Response(body, head);
  },
  'node-fetch'(head, signal) {
    const body = new Readable({ read: () => body.push(new Uint8Array(65_536)) });
    signal.addEventListener('abort', () => body.emit('error', signal.reason));
    return new NodeFetchResponse(body, head);
  },
};

for (const [name, download] of Object.entries(DOWNLOADS)) {
  for (const strategy of [new http.CacheFirst(), new http.NetworkFirst(TIMED)]) {
    const how = `${name} and ${strategy.constructor.name}`;
    test(`settled resolves after the abort of an unread download, with ${how}`, async () => {
      const head = { headers: { 'content-length': '40000000' } };
      const cache = http.createCache();
      const get = cache.fetch(async ({ signal }) => download(head, signal), strategy);
      const caller = new AbortController();
      const response = await get(URL_A, { signal: caller.signal });
      // By then the cache has read as far ahead as it will.
      await letTimePass(100);
      caller.abort();
      await cache.settled();
      assert.equal(cache.stats().entries, 0);
      await assert.rejects(response.text(), { name: 'AbortError' });
    });
  }
}

test('a call whose signal has aborted already gets no stored response', async () => {
  const { get } = await start(http, new http.CacheFirst());
  await assert.rejects(get(URL_A, { signal: AbortSignal.abort() }), { name: 'AbortError' });
});
