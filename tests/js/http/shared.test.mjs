/** A shared HTTP cache never serves one user's cookies or private responses to another user. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { load } from '../../lib/package.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { CacheFirst, CachePolicy, createCache, HttpSemantics, StaleWhileRevalidate } =
  await load('tidecache/http');

const strategies = { CacheFirst, HttpSemantics, StaleWhileRevalidate };
const MODIFIED = { 'last-modified': 'Sun, 06 Nov 1994 08:49:37 GMT' };

/** Starts a cache and an origin that sets a different cookie in each response. */
async function setUp(t, headers, { strategy = new HttpSemantics(), ...options } = {}) {
  let visits = 0;
  const origin = await startOrigin(t, (request, response) => {
    visits += 1;
    // The caches have their own clocks, so the origin sends no `Date`.
    response.sendDate = false;
    const own = { 'set-cookie': `session=${visits}`, etag: '"1"', ...headers };
    response.writeHead(request.headers['if-none-match'] === '"1"' ? 304 : 200, own);
    response.end(response.statusCode === 304 ? undefined : 'page');
  });
  const cache = createCache({ storage: 'memory', ...options });
  const fetched = cache.fetch(fetch, strategy);
  const visit = async (sent) => {
    const response = await fetched(origin.url, { headers: sent });
    assert.equal(await response.text(), 'page');
    await cache.settled();
    return response.headers.getSetCookie().join();
  };
  return { cache, origin, visit };
}

for (const [name, Strategy] of Object.entries(strategies)) {
  test(`a shared cache with ${name} gives nobody another's cookie`, async (t) => {
    const strategy = new Strategy();
    const says = { 'cache-control': 'max-age=60' };
    const { origin, visit } = await setUp(t, says, { shared: true, strategy });
    for (const cookie of ['session=1', 'session=2']) assert.equal(await visit(), cookie);
    assert.equal(origin.asked.length, 2);
  });
}

test('a response that is public or excludes its cookie is shared without it', async (t) => {
  for (const says of [
    'public, max-age=60',
    'max-age=60, private="set-cookie"',
    'max-age=60, no-cache="Set-Cookie"',
  ]) {
    const { origin, visit } = await setUp(t, { 'cache-control': says }, { shared: true });
    assert.deepEqual([await visit(), await visit()], ['session=1', ''], says);
    assert.equal(origin.asked.length, 1);
  }
});

test('the cookie of a 304 reaches only its own client, and is not stored', async (t) => {
  let now = Date.now();
  const clock = { now: () => now };
  const says = { 'cache-control': 'max-age=60, private="set-cookie"' };
  const { visit } = await setUp(t, says, { shared: true, clock });
  assert.equal(await visit(), 'session=1');
  now += 100_000;
  assert.equal(await visit(), 'session=2');
  assert.equal(await visit(), '');
});

for (const [name, Strategy] of Object.entries(strategies)) {
  test(`${name}: waiting requests get a public response without its cookie`, async (t) => {
    const says = { 'cache-control': 'public, max-age=60' };
    const { origin, visit } = await setUp(t, says, { shared: true, strategy: new Strategy() });
    assert.deepEqual(await Promise.all([visit(), visit(), visit()]), ['session=1', '', '']);
    assert.equal(origin.asked.length, 1);
  });
}

test('a stale public response has only the cookie of its own revalidation', async (t) => {
  const says = { 'cache-control': 'public, max-age=0' };
  const { origin, visit } = await setUp(t, says, { shared: true });
  assert.deepEqual([await visit(), await visit()], ['session=1', 'session=2']);
  assert.equal(await visit({ 'cache-control': 'max-stale' }), '');
  await origin.stop();
  assert.equal(await visit(), '');
});

test('a HEAD, a range and a 304 from a shared cache have no stored cookie', async (t) => {
  const says = { 'cache-control': 'public, max-age=60' };
  const { cache, origin, visit } = await setUp(t, says, { shared: true });
  await visit();
  for (const [init, status] of [
    [{ method: 'HEAD' }, 200],
    [{ headers: { range: 'bytes=0-1' } }, 206],
    [{ headers: { 'if-none-match': '"1"' } }, 304],
  ]) {
    const response = await cache.fetch(fetch)(origin.url, init);
    assert.deepEqual([response.status, response.headers.getSetCookie()], [status, []]);
  }
});

test('a page without a lifetime that was made for one user is not kept for the next', async (t) => {
  for (const headers of [{ cookie: 'user=ada' }, { authorization: 'ada' }]) {
    const origin = await startOrigin(t, ({ headers }, response) =>
      reply(response, MODIFIED, `of ${headers.cookie ?? headers.authorization}`),
    );
    const get = createCache({ storage: 'memory', shared: true }).fetch(fetch);
    assert.match(await (await get(origin.url, { headers })).text(), /ada/);
    const other = { 'cache-control': 'max-stale', cookie: 'user=bob' };
    assert.equal(await (await get(origin.url, { headers: other })).text(), 'of user=bob');
  }
});

test('`permissive` stores all that the standard allows', async (t) => {
  const says = { 'cache-control': 'max-age=60' };
  const { origin, visit } = await setUp(t, says, { shared: true, permissive: true });
  assert.deepEqual([await visit(), await visit({ cookie: 'a=b' })], ['session=1', 'session=1']);
  assert.equal(origin.asked.length, 1);
  for (const options of [{ shared: 'yes' }, { permissive: true }]) {
    assert.throws(() => createCache(options), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
  }
});

test('a Set-Cookie that was stored with permissive is not served without it', async (t) => {
  const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-shared-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const says = { 'cache-control': 'max-age=60' };
  const storage = { directory };
  const { cache, origin, visit } = await setUp(t, says, {
    shared: true,
    permissive: true,
    storage,
  });
  assert.equal(await visit(), 'session=1');
  await cache.close();
  const get = createCache({ shared: true, storage }).fetch(() => assert.fail('it is stored'));
  const response = await get(origin.url);
  assert.equal(await response.text(), 'page');
  assert.deepEqual(response.headers.getSetCookie(), []);
});

test('visitors without credentials are not given the cookie of one another', async (t) => {
  const { origin, visit } = await setUp(t, { 'cache-control': 'max-age=60' });
  assert.deepEqual([await visit(), await visit()], ['session=1', '']);
  // Visitors who send the same cookie do not get each other's session cookie either.
  const consent = { cookie: 'consent=yes' };
  assert.deepEqual([await visit(consent), await visit(consent)], ['session=2', '']);
  assert.equal(origin.asked.length, 2);
});

test('precached files are served without Set-Cookie', async (t) => {
  const { cache, origin } = await setUp(t, { 'cache-control': 'max-age=60' }, { shared: true });
  await cache.precache([{ url: origin.url, revision: '1' }]);
  const response = await cache.handler()(new Request(origin.url));
  assert.match(response.headers.get('cache-status'), /;hit/);
  assert.deepEqual(response.headers.getSetCookie(), []);
});

test('CachePolicy revalidates a response with Set-Cookie, unless it is public', () => {
  const request = { headers: { 'cache-control': 'max-stale' } };
  const isReused = (control, shared) => {
    const headers = { 'cache-control': control, 'set-cookie': 'a=b' };
    const policy = new CachePolicy({ headers: {} }, { headers }, { shared });
    return policy.satisfiesWithoutRevalidation(request) && policy.maxAge() === 9;
  };
  assert.deepEqual(
    ['max-age=9', 'public, max-age=9', 'immutable, max-age=9'].map((says) => isReused(says)),
    [false, true, true],
  );
  assert.equal(isReused('max-age=9', false), true);
});

test('partition: a shared cache stores responses with cookies for each user', async (t) => {
  const partition = (request) => request.headers.get('x-user') ?? undefined;
  const says = { 'cache-control': 'max-age=60' };
  const { origin, visit } = await setUp(t, says, { shared: true, partition });
  const [ada, bob] = ['ada', 'bob'].map((user) => ({ 'x-user': user }));
  const cookies = [
    await visit(ada),
    await visit(ada),
    await visit(bob),
    await visit(),
    await visit(),
  ];
  assert.deepEqual(cookies, ['session=1', 'session=1', 'session=2', 'session=3', 'session=4']);
  assert.equal(origin.asked.length, 4);
});

test('a shared cache does not share the private headers of a 304 or a HEAD', async (t) => {
  let now = Date.now();
  const origin = await startOrigin(t, (request, response) => {
    response.sendDate = false;
    const user = request.headers.cookie;
    const own = user && { 'cache-control': 'private, max-age=60', 'x-name': user };
    const isKnown = request.headers['if-none-match'] === '"1"';
    response.writeHead(isKnown ? 304 : 200, { 'cache-control': 'max-age=60', etag: '"1"', ...own });
    response.end(isKnown || request.method === 'HEAD' ? undefined : 'page');
  });
  const cache = createCache({ storage: 'memory', shared: true, clock: { now: () => now } });
  const get = cache.fetch(fetch);
  const nameOf = async (cookie, method = 'GET') => {
    const response = await get(origin.url, { method, headers: cookie ? { cookie } : {} });
    await response.text();
    await cache.settled();
    return response.headers.get('x-name');
  };
  assert.equal(await nameOf(), null);
  for (const method of ['GET', 'HEAD']) {
    now += 100_000;
    assert.equal(await nameOf('bob', method), 'bob');
    assert.equal(await nameOf(), null);
  }
});

test('cacheWillUpdate can make a response shareable by removing Set-Cookie', async (t) => {
  const without = ({ response }) => {
    const made = new Response(response.body, response);
    made.headers.delete('set-cookie');
    return made;
  };
  for (const [cacheWillUpdate, visits] of [
    [without, 1],
    [({ response }) => response, 2],
  ]) {
    for (const Strategy of [CacheFirst, HttpSemantics]) {
      const strategy = new Strategy({ plugins: [{ cacheWillUpdate }] });
      const says = { 'cache-control': 'max-age=60' };
      const { origin, visit } = await setUp(t, says, { shared: true, strategy });
      await visit();
      await visit();
      assert.equal(origin.asked.length, visits);
    }
  }
});
