/** The option `user` keeps responses for each signed-in user, and for nobody else. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { serveHono } from '../../lib/servers/hono-server.mjs';
import { HONO, need } from '../lib/route-apps.mjs';
import { hashOf } from '../lib/route-client.mjs';
import { keysOf } from '../lib/route-chains.mjs';
import { clientOf, ROUTE_SITES, visits, warnings } from '../lib/visited-sites.mjs';

const { TTLCache } = need('tidecache');

const [ADA, BOB] = [{ cookie: 'session=ada' }, { cookie: 'session=bob' }];
const user = (view) => /session=(\w+)/.exec(view.header('cookie'))?.[1];
const page = (view) => user(view) ?? 'guest';

for (const [name, start] of Object.entries(ROUTE_SITES)) {
  describe(name, () => {
    test('user: ttl applies to each user, and guests keep their own page', async (t) => {
      const get = await start(t, { options: { user }, page });
      assert.equal(await visits(get, ADA, BOB, {}, ADA, BOB, {}), 'ada bob guest ada! bob! guest!');
    });

    test("user: a miss, a hit and a bypass are private, and a guest's page is not", async (t) => {
      const get = await start(t, { options: { user }, page });
      const controls = [];
      for (const headers of [ADA, ADA, { ...ADA, 'if-match': '*' }, {}, {}]) {
        controls.push((await get('/', headers)).fields['cache-control']);
      }
      assert.deepEqual(controls, ['private', 'private', 'private', undefined, undefined]);
    });

    test('user: a wrong id discloses nothing, since the key has the credentials', async (t) => {
      const own = (view) => view.header('authorization') ?? page(view);
      const get = await start(t, { options: { user: () => 'everybody' }, page: own });
      const tokens = [{ authorization: 'cy' }, { authorization: 'di' }];
      assert.equal(await visits(get, ADA, BOB, ...tokens, {}, ADA), 'ada bob cy di guest ada!');
    });

    test('user: a new role takes effect immediately, also in a Set', async (t) => {
      const account = { id: 7n, roles: new Set(['admin']) };
      const get = await start(t, {
        options: { user: () => account },
        page: () => `${account.roles.size}`,
      });
      assert.equal(await visits(get, ADA, ADA), '1 1!');
      account.roles.clear();
      assert.equal(await visits(get, ADA), '0');
    });

    test("user: a response's own Cache-Control stays, and only some rule out storing", async (t) => {
      for (const [fields, expected] of [
        [{ 'cache-control': 'private' }, 'ada ada! bob'],
        [{ 'cache-control': 'public, s-maxage=3600' }, 'ada ada! bob'],
        [{ 'cache-control': 'private, max-age=0' }, 'ada ada bob'],
        [{ 'cache-control': 'no-store' }, 'ada ada bob'],
        [{ 'cache-control': 'public, max-age=60', 'set-cookie': 'a=1' }, 'ada ada bob'],
      ]) {
        const get = await start(t, { options: { user }, page, fields });
        assert.equal(await visits(get, ADA, ADA, BOB), expected);
        assert.equal((await get('/', ADA)).fields['cache-control'], fields['cache-control']);
      }
    });

    test("user: other companies' cookies split no page behind cleanRequest", async (t) => {
      const get = await start(t, { clean: { cookies: ['session'] }, options: { user }, page });
      const [one, other] = [1, 2].map((id) => ({ cookie: `_ga=${id}; session=ada` }));
      assert.equal(await visits(get, one, other), 'ada ada!');
    });

    test('user: nothing is stored if the user is known only after the cache', async (t) => {
      const signIn = (view) => (view.node.user = 'ada');
      const get = await start(t, { options: { user: (view) => view.node.user }, page: signIn });
      assert.match((await get('/')).said, /;detail=not-anonymous$/);
      assert.equal(await visits(get, {}), 'ada');
      assert.ok(warnings.some((it) => /result of user.*authentication before/.test(it)));
    });

    test('user: a request bypasses the cache if the result says nothing', async (t) => {
      const { mock } = t.mock.method(console, 'error', () => {});
      for (const [wrong, message] of [
        [async () => assert.fail(), /user.*a Promise/],
        [() => ({}), /user.*without data/],
        [() => assert.fail('no session'), /user has thrown: no session/],
      ]) {
        const get = await start(t, { options: { user: wrong }, page });
        const { said, fields } = await get('/', ADA);
        assert.equal(said, 'tidecache;fwd=bypass;detail=error');
        assert.equal(fields['cache-control'], 'private');
        assert.match(mock.calls.at(-1).arguments[0], message);
      }
    });
  });
}

test("user: earlier middleware's no-store keeps a request from its hit", async (t) => {
  const before = ({ native, header }) => {
    if (header('referer')) native.res.set('cache-control', 'no-store');
  };
  const get = await ROUTE_SITES['routeCache in Express'](t, { options: { user }, before, page });
  assert.equal(await visits(get, ADA, ADA, { ...ADA, referer: 'a' }), 'ada ada! ada');
});

test('user: a later routeCache without the option takes it over', async (t) => {
  const { routeCache } = need('tidecache/express');
  const outer = routeCache(new TTLCache(), { user: ({ headers }) => headers.cookie });
  const app = need('express')().use(outer, routeCache(new TTLCache(), { ttl: '1h' }));
  app.use((request, response) => response.send(request.headers.cookie));
  const get = await clientOf(t, app.listen(0, '127.0.0.1'));
  assert.equal(await visits(get, ADA, BOB, ADA), 'session=ada session=bob session=ada!');
  assert.equal((await get('/', BOB)).fields['cache-control'], 'private');
});

test('user: the key is the one of stored-formats.md', async (t) => {
  const cache = new TTLCache();
  const get = await ROUTE_SITES['routeCache in Express'](t, { cache, options: { user }, page });
  await get('/', ADA);
  const hash = hashOf(['shop.test', null, '', '', ['"ada"', null, ['session=ada']]]);
  assert.deepEqual(await keysOf(cache), [`page2:http shop.test / ${hash}`]);
});

test("user: in Hono, what a handler writes to Node's response is private too", async (t) => {
  const cached = need('tidecache/hono').routeCache(new TTLCache(), { ttl: '1h', user: () => 1 });
  const app = new (need(HONO).Hono)().get('/', cached, ({ env }) => {
    env.outgoing.end('a');
    return need('@hono/node-server/utils/response').RESPONSE_ALREADY_SENT;
  });
  const { body, fields, said } = await (await clientOf(t, await serveHono(app)))('/');
  assert.deepEqual(
    [body, fields['cache-control'], said],
    ['a', 'private', 'tidecache;fwd=miss;detail=unseen'],
  );
});

/** Apps whose earlier middleware calls `mark` after the handler, and `early` before it. */
const MARKING_LATE = {
  Hono(options, mark, early) {
    const app = new (need(HONO).Hono)().use(async ({ env }, next) => {
      early?.(env.outgoing);
      await next();
      mark(env.outgoing);
    });
    const cached = need('tidecache/hono').routeCache(new TTLCache(), options);
    return serveHono(app.get('/', cached, (context) => context.text('a')));
  },
  async Fastify(options, mark, early) {
    const app = need('fastify')().addHook('onSend', async (_, reply) => void mark(reply.raw));
    app.addHook('onRequest', async (_, reply) => void early?.(reply.raw));
    const preHandler = need('tidecache/fastify').routeCache(new TTLCache(), options);
    await app.get('/', { preHandler }, async () => 'a').listen({ host: '127.0.0.1', port: 0 });
    return app.server;
  },
};

for (const [name, start] of Object.entries(MARKING_LATE)) {
  test(`user: in ${name}, private hides no stricter field on Node's response`, async (t) => {
    let own;
    const mark = (response) => own && response.setHeader('cache-control', own);
    const get = await clientOf(t, await start({ ttl: '1h', user: () => 1 }, mark));
    for (const [control, headers, sent, said] of [
      [undefined, {}, 'private', /;stored/],
      [undefined, {}, 'private', /;hit/],
      ['no-store', {}, 'no-store', /;hit/],
      ['no-cache', {}, 'private, no-cache', /;hit/],
      ['private, max-age=0', {}, 'private, max-age=0', /;hit/],
      ['private="Set-Cookie"', {}, 'private, private="Set-Cookie"', /;hit/],
      ['no-store', { 'if-match': '*' }, 'no-store', /;fwd=/],
      ['no-store', { 'x-other': 'page' }, 'no-store', /;detail=no-store$/],
    ]) {
      own = control;
      const response = await get('/', headers);
      assert.equal(response.fields['cache-control'], sent);
      assert.match(response.said, said);
    }
  });

  test(`user: in ${name}, a page is private if middleware removes its field again`, async (t) => {
    const early = (response) => response.setHeader('cache-control', 'max-age=60');
    const mark = (response) => response.removeHeader('cache-control');
    const get = await clientOf(t, await start({ ttl: '1h', user: () => 1 }, mark, early));
    for (const said of [/;stored/, /;hit/]) {
      const response = await get('/');
      assert.equal(response.fields['cache-control'], 'private');
      assert.match(response.said, said);
    }
  });
}

test('user: routeCache throws unless it is a function', () => {
  const wrong = () => need('tidecache/express').routeCache(new TTLCache(), { user: 'id' });
  assert.throws(wrong, { code: 'ERR_CACHE_INVALID_ARGUMENT', message: /user/ });
});
