/** `tidecache/http/lite` makes the same caching decisions as the WebAssembly module. */
import assert from 'node:assert/strict';
import test from 'node:test';

import * as fc from 'fast-check';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { amount, longer } from '../../lib/random.mjs';
import { manualClock } from '../../lib/tools.mjs';

const [whole, lite] = [await load('tidecache/http'), await load('tidecache/http/lite')];

const URL_A = 'https://a.example/a';
const START = Date.UTC(2026, 0, 1);
const [BEFORE, AFTER] = [-60_000, 60_000].map((ms) => new Date(START + ms).toUTCString());

/** Returns a generator of random subsets of these headers, each with one of its values. */
const fields = (values) => {
  const model = Object.entries(values).map(([name, all]) => [name, fc.constantFrom(...all)]);
  return fc.record(Object.fromEntries(model), { requiredKeys: [] });
};

const RESPONSE = fields({
  age: ['7', '7, 9', 'x'],
  'cache-control': ['max-age=1', 'no-store', 'no-cache="x-own"', 'private'],
  connection: ['close, X-Own'],
  date: [BEFORE, AFTER],
  etag: ['"a"', 'W/"a"'],
  'keep-alive': ['timeout=5'],
  'last-modified': [BEFORE],
  location: ['/a', 'https://b.example/a'],
  vary: ['Accept-Language, x-who', 'accept', '*'],
  'x-own': ['1'],
});

const REQUEST = fc.record({
  url: fc.constantFrom(URL_A, URL_A, `${URL_A}/other`),
  method: fc.constantFrom('GET', 'GET', 'GET', 'GET', 'HEAD', 'POST', 'OPTIONS'),
  headers: fc.oneof(
    fields({
      accept: ['A,b', 'a, b'],
      'accept-language': ['de, EN', 'en,de'],
      'x-who': ['a', 'A'],
    }),
    fields({ 'if-none-match': ['"a"', '"b", W/"a"', '"b"', '*'] }),
    fields({
      range: ['2-4', '5-', '-3', '-0', '-99', '4-99', '10-', '4-2', '-', '0-1,3-4'].map(
        (range) => `bytes=${range}`,
      ),
      'if-range': ['"a"', '"b"', 'W/"a"'],
    }),
  ),
});

/** Resolves with the status, headers and body of the response to each request. */
async function transcript({ createCache, CacheFirst }, headers, requests) {
  const clock = manualClock(START);
  const cache = createCache({ clock });
  let count = 0;
  const network = async () => new Response(`${count++} 2345678`, { headers });
  const get = cache.fetch(network, new CacheFirst());
  const seen = [];
  for (const { url, ...init } of requests) {
    const response = await get(url, init);
    seen.push([response.status, [...response.headers], await response.text()]);
    await cache.settled();
    clock.advance(1_500);
  }
  return seen;
}

test('the lite entry answers random requests like the full entry', async (t) => {
  const seed = Number(process.env.SEED ?? 1);
  t.diagnostic(`SEED=${seed}`);
  const isAlike = async (...story) =>
    assert.deepEqual(await transcript(lite, ...story), await transcript(whole, ...story));
  const requests = fc.array(REQUEST, { minLength: 4, maxLength: 10 });
  await fc.assert(fc.property(RESPONSE, requests, isAlike), {
    seed,
    numRuns: amount(30, longer(60, 200)),
  });
});

test('without a strategy nothing is stored, and a shared cache is refused', async () => {
  const cache = lite.createCache();
  const headers = { 'cache-control': 'max-age=60' };
  await (await cache.fetch(async () => new Response('a', { headers }))(URL_A)).text();
  await cache.settled();
  assert.equal(cache.stats().entries, 0);
  assert.throws(() => lite.createCache({ shared: true }), {
    code: 'ERR_CACHE_INVALID_ARGUMENT',
    message: /import tidecache\/http/,
  });
});
