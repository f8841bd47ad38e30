/** `cache.fetch` wraps any function like `fetch`, and returns responses as that function does. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { Agent } from 'node:http';
import { createServer } from 'node:net';
import { Readable, Stream } from 'node:stream';
import { text } from 'node:stream/consumers';

import nodeFetch, * as ofNodeFetch from 'node-fetch';
import * as undici from 'undici';

import { load } from '../../lib/package.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { CacheFirst, createCache, HttpSemantics, NetworkFirst } = await load('tidecache/http');

const FRESH = { 'cache-control': 'max-age=60' };
const look = ({ url, redirected, type, status, statusText }) =>
  [url, redirected, type, status, statusText].join(' ');

/** Starts an origin that echoes the request, and answers a matching `If-None-Match` with 304. */
const echo = (t) =>
  startOrigin(t, async (request, response) => {
    const { method, headers } = request;
    const body = [method, headers['x-who'], headers['content-length'], await text(request)];
    const fields = { 'cache-control': 'no-cache', etag: '"1"', 'set-cookie': ['a=1', 'b=2'] };
    const isSame = headers['if-none-match'] === '"1"';
    reply(response, fields, isSame ? undefined : body.join(' ').trim(), isSame ? 304 : 200);
  });

for (const [name, network] of Object.entries({
  'undici from npm': undici.fetch,
  'undici with options of its own': (url, init) => undici.fetch(url, { ...init, keepalive: false }),
  'node-fetch': nodeFetch,
  'a function that takes text': (url, init) => fetch(url.replace('none', ''), init),
  'a function that converts to text': (url, init) => fetch(String(url), init),
  'a function with a base URL': (url, init) => fetch(new URL(url, 'http://127.0.0.1:1'), init),
  'a function that reads init first': (url, init = {}) => {
    const headers = new Headers(init.headers);
    return fetch(String(url), { ...init, headers });
  },
  'a function that takes a request': (request) => fetch(request.clone()),
}))
  test(`${name} sends methods, fields and bodies, and revalidates`, async (t) => {
    const origin = await echo(t);
    const cache = createCache();
    const [get, headers] = [cache.fetch(network), { 'x-who': 'Ada' }];
    const first = await get(origin.url, { headers });
    assert.deepEqual(first.headers.getSetCookie(), ['a=1', 'b=2']);
    assert.equal(await first.text(), 'GET Ada');
    await cache.settled();
    const again = await get(origin.url, { headers });
    assert.match(again.headers.get('cache-status'), /fwd-status=304/);
    assert.equal(await again.text(), 'GET Ada');
    const posted = await get(origin.url, { method: 'POST', headers, body: 'hello' });
    assert.equal(await posted.text(), 'POST Ada 5 hello');
    assert.deepEqual(origin.asked, ['GET /', 'GET /', 'POST /']);
  });

test('a first request with a body, a foreign request and an agent reach their fetch', async (t) => {
  const origin = await echo(t);
  const request = new undici.Request(origin.url, { method: 'PUT', body: 'hello' });
  const put = await createCache().fetch((...all) => undici.fetch(...all))(request);
  assert.equal(await put.text(), 'PUT  5 hello');
  const agent = new Agent();
  const asked = t.mock.method(agent, 'createConnection');
  await (await createCache().fetch((...all) => nodeFetch(...all))(origin.url, { agent })).text();
  assert.equal(asked.mock.callCount(), 1);
});

test('a wrapped fetch gets its default options, and works after a TypeError', async (t) => {
  const origin = await echo(t);
  let mistakes = 1;
  const network = async (request, init = { headers: { 'x-who': 'Ada' } }) =>
    mistakes-- > 0 ? request.trim() : fetch(request, init);
  const get = createCache().fetch(network);
  await (await get(origin.url)).text();
  assert.equal(await (await get(origin.url, { method: 'PUT', body: 'a' })).text(), 'PUT Ada 1 a');
});

test('a write with a stream of Node removes what is stored', async (t) => {
  const origin = await echo(t);
  const cache = createCache();
  const get = cache.fetch(nodeFetch);
  await (await get(origin.url)).text();
  await cache.settled();
  const body = Readable.from([Buffer.from('hello')]);
  assert.equal(await (await get(origin.url, { method: 'PUT', body })).text(), 'PUT  5 hello');
  assert.equal(cache.stats().entries, 0);
});

/** A stream of the old kind, which cannot be iterated. The package form-data makes such streams. */
class OldStream extends Stream {
  pipe(target) {
    target.end('high tide');
    return target;
  }
}

function formOf({ FormData }) {
  const form = new FormData();
  form.append('note', 'high tide');
  return form;
}

/** Returns an upload that only `network` knows, as undici's forms are unknown to Node. */
function unknownBlob() {
  const blob = { [Symbol.toStringTag]: 'Blob', text: 'high tide' };
  const network = (url, init) => fetch(url, { ...init, body: init.body?.text });
  return [network, blob];
}

for (const [name, make] of Object.entries({
  "undici's form": () => [undici.fetch, formOf(undici)],
  "node-fetch's form": () => [nodeFetch, formOf(ofNodeFetch)],
  "node-fetch's file": () => [nodeFetch, new ofNodeFetch.File(['high tide'], 'a.txt')],
  'a stream like that of form-data': () => [nodeFetch, new OldStream()],
  'a blob that the platform does not know': unknownBlob,
}))
  test(`${name} is uploaded as it was at the call, and invalidates its URL`, async (t) => {
    const origin = await echo(t);
    const [network, body] = make();
    const cache = createCache();
    const get = cache.fetch(network);
    await (await get(origin.url)).text();
    await cache.settled();
    const [url, init] = [new URL(origin.url), { method: 'PUT', headers: { 'x-who': 'Ada' }, body }];
    const sending = get(url, init);
    url.pathname = '/next';
    init.headers['x-who'] = 'Grace';
    init.body = 'low tide';
    body.set?.('note', 'low tide');
    assert.match(await (await sending).text(), /^PUT Ada .*high tide/s);
    assert.deepEqual(origin.asked, ['GET /', 'PUT /']);
    assert.equal(cache.stats().entries, 0);
  });

test("node-fetch's Request with a stream like that of form-data is uploaded", async (t) => {
  const origin = await echo(t);
  const request = new ofNodeFetch.Request(origin.url, { method: 'PUT', body: new OldStream() });
  assert.match(await (await createCache().fetch(nodeFetch)(request)).text(), /^PUT .*high tide/);
});

test('calls that share their options each send their own text to undici', async (t) => {
  const origin = await echo(t);
  const init = { method: 'PUT' };
  const send = (body) =>
    createCache().fetch((...all) => undici.fetch(...all))(
      origin.url,
      Object.assign(init, { body }),
    );
  const texts = await Promise.all(['a', 'b'].map(async (body) => (await send(body)).text()));
  assert.deepEqual(texts, ['PUT  1 a', 'PUT  1 b']);
});

test('bytes and streams are not converted to a string', async (t) => {
  const origin = await echo(t);
  const toString = t.mock.fn();
  const bytes = () => new TextEncoder().encode('hello');
  for (const body of [
    bytes(),
    bytes().buffer,
    new Blob(['hello']).stream(),
    Readable.from([bytes()]),
  ]) {
    const init = { method: 'PUT', body: Object.assign(body, { toString }), duplex: 'half' };
    assert.match(await (await createCache().fetch(fetch)(origin.url, init)).text(), /hello$/);
  }
  assert.equal(toString.mock.callCount(), 0);
});

test('a write is not resent if the wrapped fetch throws after sending it', async (t) => {
  const origin = await echo(t);
  const network = async (...all) => (await fetch(...all)).trim();
  const sent = createCache().fetch(network)(origin.url, { method: 'DELETE' });
  await assert.rejects(sent, /trim is not a function/);
  assert.deepEqual(origin.asked, ['DELETE /']);
});

test('the result of a mocked fetch is passed on, also for a relative URL', async () => {
  const mocked = { ok: true, status: 200, json: async () => 7 };
  const events = [];
  const cache = createCache({ on: ({ type }) => events.push(type) });
  for (const strategy of [undefined, new CacheFirst(), new NetworkFirst()]) {
    const get = cache.fetch(async () => mocked, strategy);
    assert.equal(await get('https://a.example/'), mocked);
    assert.equal(await get('https://a.example/', { method: 'POST' }), mocked);
    assert.equal(await get('/api'), mocked);
  }
  await cache.settled();
  assert.ok(!events.includes('error') && !events.includes('stored'), String(events));
});

test('URL, redirect and type are those of fetch: of misses, hits and clones', async (t) => {
  const origin = await startOrigin(t, (_, response, { pathname }) =>
    pathname === '/old' ? reply(response, { location: '/new' }, '', 302) : reply(response, FRESH),
  );
  const cache = createCache();
  const get = cache.fetch(fetch, new CacheFirst());
  for (const path of ['/old', '/old', '/new#top', '/new']) {
    const [ours, plain] = [await get(origin.url + path), await fetch(origin.url + path)];
    const clone = ours.clone().clone();
    assert.deepEqual([look(ours), look(clone)], [look(plain), look(plain)]);
    assert.equal(await clone.text(), await plain.text());
    await cache.settled();
  }
  assert.equal(cache.stats().hits, 2);
});

for (const line of ['200 Готово', '999 Request denied'])
  test(`the status line "${line}" passes through`, async (t) => {
    const head = `HTTP/1.1 ${line}\r\ncontent-length: 2\r\ncache-control: max-age=60\r\n`;
    const server = createServer((socket) => {
      socket.once('data', () => socket.end(`${head}connection: close\r\n\r\nok`));
    });
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    t.after(() => server.close());
    const url = `http://127.0.0.1:${server.address().port}/`;
    const cache = createCache();
    for (const strategy of [
      undefined,
      undefined,
      new NetworkFirst({ networkTimeoutSeconds: 60 }),
    ]) {
      const response = await cache.fetch(fetch, strategy)(url);
      assert.equal(look(response), look(await fetch(url)));
      assert.equal(await response.text(), 'ok');
      await cache.settled();
    }
    assert.equal(cache.stats().errors, 0);
  });

test('the referrer is sent as with fetch, also beside an option that Request lacks', async (t) => {
  const origin = await startOrigin(t, ({ headers }, response) => {
    reply(response, { 'cache-control': 'no-store' }, String(headers.referer));
  });
  // Applications pass `priority` or `dispatcher`; `window` is one that Node knows.
  const init = { referrer: 'http://a.test/page', referrerPolicy: 'origin', window: null };
  for (const send of [fetch, createCache().fetch(fetch)]) {
    assert.equal(await (await send(origin.url, init)).text(), 'http://a.test/');
  }
  const { window, ...fetchOptions } = init;
  const byStrategy = createCache().fetch(fetch, new NetworkFirst({ fetchOptions }));
  assert.equal(await (await byStrategy(origin.url, { window })).text(), 'http://a.test/');
});

test('a referrer is sent also without another option, which Node would drop', async (t) => {
  const origin = await startOrigin(t, ({ headers }, response) => {
    reply(response, { 'cache-control': 'no-store' }, String(headers.referer));
  });
  const init = { referrer: 'http://a.test/page', referrerPolicy: 'unsafe-url' };
  const byStrategy = createCache().fetch(fetch, new NetworkFirst({ fetchOptions: init }));
  const calls = [createCache().fetch(fetch)(origin.url, init), byStrategy(origin.url)];
  for (const call of calls) assert.equal(await (await call).text(), init.referrer);
});

test("a call that sets only referrerPolicy keeps the wrapped function's referrer", async () => {
  const wrapper = async (_, init) => Response.json({ referrer: 'http://a.test/page', ...init });
  const init = { referrerPolicy: 'origin', window: null };
  for (const send of [wrapper, createCache().fetch(wrapper)]) {
    const response = await send('https://a.example/', init);
    assert.deepEqual(await response.json(), { referrer: 'http://a.test/page', ...init });
  }
});

for (const [name, network] of Object.entries({ fetch, 'undici from npm': undici.fetch })) {
  test(`integrity with ${name} rejects a damaged file, and never a sound one`, async (t) => {
    const origin = await startOrigin(t, ({ url, headers }, response) => {
      const status = headers['if-none-match'] ? 304 : 200;
      reply(response, { 'cache-control': 'no-cache', etag: '"1"' }, url, status);
    });
    const options = {
      integrity: `sha256-${createHash('sha256').update('/sound').digest('base64')}`,
    };
    const cached = createCache().fetch(network);
    for (const get of [
      (url) => cached(url, options),
      createCache().fetch(network, new HttpSemantics({ fetchOptions: options })),
    ]) {
      await assert.rejects(get(`${origin.url}/damaged`), TypeError);
      for (const round of ['new', 'stale']) {
        assert.equal(await (await get(`${origin.url}/sound`)).text(), '/sound', round);
      }
    }
  });
}

test('integrity makes a server download a stale file with an unchanged request', async () => {
  const sent = [];
  const get = createCache().fetch(async (...given) => {
    const { cache, headers } = new Request(...given);
    sent.push([cache, headers.get('if-none-match')]);
    return new Response('', { headers: { 'cache-control': 'no-cache', etag: '"1"' } });
  });
  const integrity = `sha256-${createHash('sha256').digest('base64')}`;
  while (sent.length < 2) await (await get('https://a.example/', { integrity })).text();
  assert.deepEqual(sent[1], ['default', null]);
});

test('a function that takes a URL gets options such as referrer and cache', async (t) => {
  const origin = await startOrigin(t, ({ headers }, response) =>
    reply(response, {}, `${headers.referer} ${headers.pragma}`),
  );
  const init = { referrer: 'http://a.test/page', referrerPolicy: 'unsafe-url', cache: 'no-store' };
  for (const network of [undici.fetch, (url, given) => undici.fetch(url, { ...given })]) {
    const response = await createCache().fetch(network)(origin.url, init);
    assert.equal(await response.text(), 'http://a.test/page no-cache');
  }
});

test("the caller's options replace neither fetchOptions nor, if undefined, a default", async () => {
  const network = async (url, init) =>
    new Response(new Request(String(url), { credentials: 'include', ...init }).credentials);
  const sent = async (credentials, strategy) =>
    (await createCache().fetch(network, strategy)('http://a.test/', { credentials })).text();
  assert.equal(await sent(undefined), 'include');
  const strategy = new NetworkFirst({ fetchOptions: { credentials: 'omit' } });
  assert.equal(await sent('same-origin', strategy), 'omit');
});
