/** A 412 or 416 answers one request, whatever lifetime it has. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';

const full = await load('tidecache/http');
const lite = await load('tidecache/http/lite');

const FILE = 'https://files.test/tides';
const FIELDS = { 'cache-control': 'public, max-age=600' };
const REFUSED = { 412: { 'if-match': '"other"' }, 416: { range: 'bytes=5-' } };

const plugins = [{ cacheWillUpdate: async ({ response }) => response }];
const CACHES = {
  HttpSemantics: () => [full.createCache(), new full.HttpSemantics()],
  'a plugin that allows all': () => [full.createCache(), new full.NetworkFirst({ plugins })],
  'that plugin in http/lite': () => [lite.createCache(), new lite.NetworkFirst({ plugins })],
};

for (const [status, headers] of Object.entries(REFUSED)) {
  for (const [name, open] of Object.entries(CACHES)) {
    test(`${name}: a ${status} is not stored, and the stored file stays`, async () => {
      const [cache, strategy] = open();
      const answers = [Number(status), 200, Number(status)];
      const origin = async () => {
        if (answers.length === 0) throw new TypeError('offline');
        return new Response(`${answers[0]}`, { status: answers.shift(), headers: FIELDS });
      };
      const get = async (init) => {
        const text = await (await cache.fetch(origin, strategy)(FILE, init)).text();
        await cache.settled();
        return [text, cache.stats().entries];
      };
      assert.deepEqual(await get({ headers }), [status, 0]);
      assert.deepEqual(await get(), ['200', 1]);
      assert.deepEqual(await get({ headers, cache: 'reload' }), [status, 1]);
      assert.deepEqual(await get(), ['200', 1]);
    });
  }

  test(`CachePolicy: a ${status} is not storable, and answers no request`, () => {
    const request = { method: 'GET', url: '/tides', headers: {} };
    const policy = new full.CachePolicy(request, { status: Number(status), headers: FIELDS });
    assert.deepEqual(
      [policy.storable(), policy.satisfiesWithoutRevalidation(request)],
      [false, false],
    );
  });
}
