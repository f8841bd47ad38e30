/** How an app's responses for one URL are kept apart, other than by the handler's `Vary` header. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';

const { createCache } = await load('tidecache/http');

const MINUTE = { 'cache-control': 'max-age=60' };

for (const [name, start] of Object.entries(FRAMEWORKS)) {
  test(`${name}: each X-Forwarded-Host gets its own responses`, async () => {
    const cache = createCache({ shared: true, storage: 'memory' });
    let runs = 0;
    const send = await start(cache, () => ({ body: `${++runs}`, fields: MINUTE }));
    const bodies = [];
    for (const host of ['', 'a.test', 'b.test', 'a.test', 'localhost', '']) {
      bodies.push((await send(host ? { 'x-forwarded-host': host } : {})).body);
      await cache.settled();
    }
    assert.deepEqual(bodies, ['1', '2', '3', '2', '1', '1']);
  });

  test(`${name}: a background 304 with a shorter Vary keeps the stored one`, async () => {
    for (const vary of ['Origin, Accept-Language', 'Origin']) {
      let [now, runs] = [Date.now(), 0];
      const cache = createCache({ shared: true, storage: 'memory', clock: { now: () => now } });
      const control = 'max-age=60, stale-while-revalidate=600';
      const fields = { 'cache-control': control, etag: '"1"', vary: 'Origin' };
      const controls = new Set();
      const handler = (asked) => {
        runs++;
        controls.add(asked['cache-control']);
        return asked['if-none-match']
          ? { body: null, status: 304, fields }
          : { body: 'page', fields: { ...fields, vary } };
      };
      const send = await start(cache, handler);
      for (const ms of [0, 100_000, 0]) {
        now += ms;
        const answer = await send({ 'accept-language': 'de' });
        assert.deepEqual([answer.body, answer.fields.vary], ['page', vary]);
        await cache.settled();
      }
      assert.deepEqual([runs, [...controls]], [2, [undefined]]);
    }
  });
}

test('outside an app, X-Forwarded-Host is a field like any other', async () => {
  const cache = createCache({ shared: true, storage: 'memory' });
  let runs = 0;
  const get = cache.fetch(async () => new Response(`${++runs}`, { headers: MINUTE }));
  for (const headers of [{}, { 'x-forwarded-host': 'a.test' }]) {
    assert.equal(await (await get('http://origin.test/', { headers })).text(), '1');
    await cache.settled();
  }
});
