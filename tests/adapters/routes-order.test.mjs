/** `routeCache` among other middleware: access checks, authentication and further caches. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { until } from '../lib/wait.mjs';
import { CHAINS } from './lib/route-chains.mjs';
import { need } from './lib/route-apps.mjs';
import { ask, gate } from './lib/route-client.mjs';

const { TTLCache } = need('tidecache');

const PUBLIC = { 'cache-control': 'public, max-age=60' };
const KEY = { 'x-key': 'a' };
const needs = (name) => (request) => (request.headers[name] ? undefined : 401);

/** Starts an app that counts its runs. Resolves with a function that sends requests in turn. */
async function counting(start, t, steps, fields) {
  let runs = 0;
  const server = await start(t, steps, () => ({ fields, body: `${++runs}` }));
  return async (...all) => {
    const bodies = [];
    for (const { url = '/', ...headers } of all)
      bodies.push((await ask(server, url, headers)).body);
    return bodies.join(' ');
  };
}

const keysOf = async (cache) => {
  const keys = [];
  for await (const key of cache.keys()) keys.push(key);
  return keys.sort();
};

function testSecondCache(start) {
  test('routeCache: an access check between two caches applies to hits', async (t) => {
    for (const [outer, inner, fields] of [
      [{}, { ttl: '1m' }],
      [{ ttl: '1m' }, {}],
      [{}, {}, PUBLIC],
    ]) {
      const cache = new TTLCache();
      const steps = [{ cache, ...outer }, needs('x-key'), { cache, ...inner }];
      const get = await counting(start, t, steps, fields);
      assert.equal(await get(KEY, {}, KEY, {}), '1 denied 1 denied');
      assert.deepEqual(await keysOf(cache), ['page1:in1 http shop.test shop.test /']);
      const url = `/${'a'.repeat(300)}`;
      assert.equal(await get({ url, ...KEY }, { url }, { url, ...KEY }), '2 denied 2');
    }
  });

  test('routeCache: a third cache has keys that the second does not read', async (t) => {
    const cached = { cache: new TTLCache(), ttl: '1m' };
    const get = await counting(start, t, [cached, needs('x-key'), cached, needs('x-boss'), cached]);
    const boss = { ...KEY, 'x-boss': 'a' };
    assert.equal(await get(boss, KEY, {}, boss), '1 denied denied 1');
  });

  test('routeCache: a request that bypasses the first cache fills nothing for it', async (t) => {
    t.mock.method(console, 'error', () => {});
    const cache = new TTLCache();
    const tags = ({ headers }) => (headers['x-key'] ? assert.fail('no tags') : []);
    const get = await counting(start, t, [{ cache, tags }, needs('x-key'), { cache, ttl: '1m' }]);
    assert.equal(await get(KEY, {}), '1 denied');
  });

  test('routeCache: the second cache has the tags of both, and prefers its own ttl', async (t) => {
    const [first, cache] = [new TTLCache(), new TTLCache()];
    const get = await counting(start, t, [
      { cache: first, tags: ['outer'], ttl: '1m' },
      { cache, tags: ['inner'], ttl: '1h' },
    ]);
    assert.equal(await get({}, {}), '1 1');
    const { expiresAt } = await cache.getEntry((await keysOf(cache))[0]);
    assert.ok(expiresAt > Date.now() + 60_000);
    for (const [at, tag] of ['outer', 'inner'].entries()) {
      await cache.invalidateTags(tag);
      assert.equal(await get({}, {}), `${at + 2} ${at + 2}`);
    }
    assert.deepEqual(await keysOf(first), []);
  });

  test('routeCache: only requests that pass the check share the load behind it', async (t) => {
    const [first, cache, end] = [new TTLCache(), new TTLCache(), gate()];
    let runs = 0;
    const steps = [{ cache: first, ttl: '1m' }, needs('x-key'), { cache }];
    const server = await start(t, steps, async () => ({ body: `${++runs}${await end}` }));
    const partners = [ask(server, '/', KEY), ask(server, '/', KEY)];
    await until('a request has joined', () => cache.getStats().coalesced === 1);
    assert.equal((await ask(server, '/')).status, 401);
    end.open('');
    for (const answer of partners) assert.equal((await answer).body, '1');
  });
}

for (const [name, start] of Object.entries(CHAINS)) {
  describe(name, () => [testSecondCache].forEach((it) => it(start)));
}
