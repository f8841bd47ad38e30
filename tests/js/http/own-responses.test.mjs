/** Responses that a service worker cannot copy: opaque and redirected ones. */
import assert from 'node:assert/strict';

import { load } from '../../lib/package.mjs';
import { timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { onDevice } from '../lib/faults.mjs';
import { MINUTE, NO_STORE, PASSING, says, start, URL_A } from '../lib/scripted-origin.mjs';

const { CacheFirst, route, StaleWhileRevalidate } = await load('tidecache/http');

const test = (name, work) => virtualTest(name, (t) => onDevice('worker', () => work(t)));

const OPAQUE = { type: 'opaque', status: 0, body: null };
const REDIRECTED = { type: 'basic', redirected: true, url: `${URL_A}/moved` };
const opaque = { maxEntries: 5, bytes: '1kB' };
/** The options of a page's request. */
const OF_PAGE = { mode: 'no-cors', referrer: '' };
const range = (bytes) => ({ ...OF_PAGE, headers: { range: `bytes=${bytes}` } });

/** The browser's own responses, with the properties that a script cannot give one. */
const own = new Map();

function asOwn(response, properties) {
  own.set(response, properties);
  const clone = () => asOwn(Response.prototype.clone.call(response), properties);
  for (const [name, value] of Object.entries({ ...properties, clone })) {
    Object.defineProperty(response, name, { value });
  }
  return response;
}

const sends =
  (properties, ...response) =>
  () =>
    asOwn(says(...response)(), properties);

/** Returns a worker's cache. Its Cache Storage keeps those properties, and refuses a 206. */
function startWorker() {
  own.clear();
  const kept = new Map();
  const { keys, has, open, match } = globalThis.caches;
  const restore = async (url, matching) => {
    const [response, properties] = [await matching, kept.get(url)];
    return response && properties ? asOwn(response, properties) : response;
  };
  const openKeeping = async (name) => {
    const cache = await open(name);
    const put = async (url, response) => {
      if (response.status === 206) throw new TypeError('a partial response is unsupported');
      kept.set(url, own.get(response));
      await cache.put(url, response);
    };
    return { keys: cache.keys, delete: cache.delete, match: cache.match, put };
  };
  const matchKept = (url, options) => restore(url, match(url, options));
  globalThis.caches = { keys, has, open: openKeeping, match: matchKept };
  return start({ storage: 'auto' });
}

for (const [kind, properties, plugins] of [
  ['an opaque response', OPAQUE],
  ['a redirected response', REDIRECTED],
  ['a redirected response that a plugin allows', REDIRECTED, PASSING],
]) {
  test(`a page gets ${kind} as it is: from the network, the cache and a refresh`, async () => {
    const [site, strategy] = [startWorker(), new StaleWhileRevalidate({ opaque, plugins })];
    const seen = [];
    for (const body of ['one', 'two', 'three']) {
      const response = await site.send(sends(properties, body), strategy, OF_PAGE);
      assert.equal(own.get(response), properties);
      seen.push(await response.text());
      await site.cache.settled();
    }
    assert.deepEqual([seen, site.count('stored')], [['one', 'one', 'two'], 3]);
    const unread = [...own.keys()].filter(({ bodyUsed }) => !bodyUsed);
    assert.equal(unread.length, 0, 'an unread clone keeps its whole body in memory');
  });
}

test('a redirected 206 is stored, although Cache Storage rejects that status', async () => {
  const site = startWorker();
  const fields = { ...MINUTE, 'content-range': 'bytes 0-1/4' };
  await site.visit(sends(REDIRECTED, 'ab', fields, 206), undefined, range('0-1'));
  assert.equal(await site.stored(range('0-1')), 'ab');
});

for (const [isStored, when, options, init] of [
  [false, 'without the option opaque', {}, OF_PAGE],
  [true, 'for the range 0-', { opaque }, range('0-')],
  [false, 'for the range 0-1', { opaque }, range('0-1')],
  [false, 'for the range 2-', { opaque }, range('2-')],
]) {
  test(`an opaque response is ${isStored ? 'stored only' : 'not stored'} ${when}`, async () => {
    const site = startWorker();
    await site.visit(sends(OPAQUE, 'file'), new CacheFirst(options), init);
    assert.equal(site.cache.stats().entries, Number(isStored));
    assert.equal(await site.stored(init), isStored ? 'file' : undefined);
    assert.equal(await site.stored(OF_PAGE), undefined);
  });
}

test('a lookup does not wait for an opaque download', async () => {
  const site = startWorker();
  await site.send(sends(OPAQUE, new ReadableStream()), new CacheFirst({ opaque }), OF_PAGE);
  assert.equal(await timeOf(() => site.stored(OF_PAGE)), 0);
});

for (const [kind, answer] of [
  ['an opaque', sends(OPAQUE, 'page')],
  ['a readable', says('page', MINUTE)],
]) {
  const strategyOf = (cacheKeyWillBeUsed) =>
    new CacheFirst({ opaque, plugins: [{ cacheKeyWillBeUsed }] });

  test(`${kind} response is stored under the key that a plugin has for writing`, async () => {
    const site = startWorker();
    await site.visit(
      answer,
      strategyOf(({ mode }) => `${URL_A}/${mode}`),
      OF_PAGE,
    );
    assert.equal(await site.stored({ ...OF_PAGE, url: `${URL_A}/write` }), 'page');
  });

  test(`${kind} response to a POST is stored only under the key of its body`, async () => {
    const site = startWorker();
    const strategy = strategyOf(async ({ request, mode }) =>
      mode === 'read' ? `${URL_A}?${await request.text()}` : request,
    );
    const post = () => site.visit(answer, strategy, { ...OF_PAGE, method: 'POST', body: 'query' });
    assert.deepEqual([await post(), await post(), site.requests], ['page', 'page', 1]);
    assert.equal(await site.stored(OF_PAGE), undefined);
  });
}

test("a worker's warning of a refusal names the URL without its query", async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const { cache } = start({ fetch: async () => says('page', NO_STORE)() });
  await cache.handler({ routes: [route('/*', new CacheFirst())] })(new Request(`${URL_A}?secret`));
  assert.match(mock.calls[0].arguments[0], /has not stored http:\/\/origin\.test\/a \(/);
});
