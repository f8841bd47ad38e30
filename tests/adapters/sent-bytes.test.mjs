/** In Fastify, a hit sends the stored bytes themselves unless a hook of the app gets them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { turn } from '../lib/tools.mjs';
import { load } from './lib/apps.mjs';
import { need } from './lib/route-apps.mjs';

const { TTLCache } = await load('tidecache');
const { responseCache, routeCache } = await load('tidecache/fastify');
const { createCache } = await load('tidecache/http');

const TEXT = 'Flut über 3 m 🌊';

/** Each adds its cache to an app, and resolves with the options of a cached route. */
const CACHES = {
  routeCache: async () => ({ preHandler: routeCache(new TTLCache()) }),
  async responseCache(app) {
    await app.register(responseCache, { cache: createCache({ shared: true, storage: 'memory' }) });
    return {};
  },
};

/** Resolves with the bodies of a miss and two hits. `onSend` is added to the app or the route. */
async function bodiesOf(addCache, bodyOf, { place, onSend } = {}) {
  const app = need('fastify')();
  const options = { ...(await addCache(app)), ...(place === 'route' && { onSend }) };
  let runs = 0;
  app.get('/', options, (_, reply) => {
    runs++;
    reply.header('cache-control', 's-maxage=60').send(bodyOf());
  });
  if (place === 'app') app.addHook('onSend', onSend);
  const bodies = [];
  while (bodies.length < 3) {
    const { body, headers } = await app.inject('/');
    assert.equal(Number(headers['content-length']), Buffer.byteLength(body));
    bodies.push(body);
    await turn();
  }
  await app.close();
  assert.equal(runs, 1);
  return bodies;
}

for (const [name, addCache] of Object.entries(CACHES)) {
  test(`${name}: without hooks, a hit has the handler's text or bytes`, async () => {
    for (const body of [TEXT, Buffer.from(TEXT), '']) {
      assert.deepEqual(await bodiesOf(addCache, () => body), Array(3).fill(String(body)));
    }
  });

  for (const place of ['app', 'route']) {
    test(`${name}: a hook of the ${place} gets a hit's text as a string`, async () => {
      const onSend = async (_, __, payload) => typeof payload;
      const bodies = await bodiesOf(addCache, () => TEXT, { place, onSend });
      assert.deepEqual(bodies, ['string', 'string', 'string']);
    });

    test(`${name}: a hook of the ${place} cannot change the stored bytes`, async () => {
      const onSend = async (_, __, payload) => payload.reverse();
      const bodies = await bodiesOf(addCache, () => Buffer.from('abc'), { place, onSend });
      assert.deepEqual(bodies, ['cba', 'cba', 'cba']);
    });
  }
}
