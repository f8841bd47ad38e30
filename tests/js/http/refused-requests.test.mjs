/** A 412 or 416 answers one request, whatever lifetime it has. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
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

test('a 412 or 416 that an earlier version has stored answers no request', async (t) => {
  for (const [status, expected] of [
    [410, 'stored'],
    [412, 'new'],
    [416, 'new'],
  ]) {
    const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-refused-'));
    t.after(() => rm(directory, { recursive: true }));
    const get = async (body) => {
      const cache = full.createCache({ storage: { directory } });
      const origin = async () => new Response(body);
      const response = await cache.fetch(origin, new full.CacheFirst())(FILE);
      return response.text().finally(() => cache.close());
    };
    await get('stored');
    const journal = path.join(directory, 'tidecache%2Fdefault/journal.ndjson');
    const lines = await readFile(journal, 'utf8');
    await writeFile(journal, lines.replace('"status":200', `"status":${status}`));
    assert.equal(await get('new'), expected);
  }
});
