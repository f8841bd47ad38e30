/** Cookies and API keys stay with their users, in an app and in front of one. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { mock, test } from 'node:test';

import { startOrigin } from '../../lib/servers/origin.mjs';
import { load } from '../lib/apps.mjs';
import { FRAMEWORKS } from '../lib/frameworks.mjs';
import { need } from '../lib/route-apps.mjs';

const { CacheFirst, createCache } = await load('tidecache/http');

mock.method(console, 'warn', () => undefined);

for (const [name, start] of Object.entries(FRAMEWORKS)) {
  test(`${name}: a cache that is not shared keeps API keys apart`, async () => {
    const fields = { 'cache-control': 'max-age=60' };
    const handler = mock.fn((headers) => ({ body: headers['x-api-key'], fields }));
    const cache = createCache();
    const send = await start(cache, handler);
    for (const key of ['ada', 'ada', 'bob', 'bob']) {
      assert.equal((await send({ 'x-api-key': key })).body, key);
      await cache.settled();
    }
    assert.equal(handler.mock.callCount(), 2);
  });

  test(`${name}: with CacheFirst, a file without a lifetime is shared`, async () => {
    const fields = { 'last-modified': new Date(0).toUTCString() };
    const cache = createCache({ shared: true });
    const fetch = (app) => cache.fetch(app, new CacheFirst());
    await (
      await start({ fetch }, () => ({ body: 'file', fields }))
    )();
    await cache.settled();
    assert.equal(cache.stats().entries, 1);
  });
}

test('a shared cache before express-session and express.static hands out no session', async (t) => {
  const express = need('express');
  const sessions = need('express-session')({ secret: 'a', resave: false, saveUninitialized: true });
  const app = express().use(sessions, express.static(import.meta.dirname));
  const origin = await startOrigin(t, (request, response) => app(request, response));
  // By default, `fetch` adds `no-cache` to a conditional request, and Express sends no 304.
  const forward = (request) => fetch(request, { cache: 'force-cache' });
  const proxy = createCache({ shared: true }).fetch(forward);
  const visit = async (name, headers) => {
    const response = await proxy(`${origin.url}/${name}`, { headers });
    await response.text();
    return response.headers;
  };
  const file = path.basename(import.meta.filename);
  const [cookie] = (await visit('login')).get('set-cookie').split(';');
  assert.match((await visit(file)).get('set-cookie'), /^connect\.sid=/);
  const second = await visit(file, { cookie });
  assert.match(second.get('cache-status'), /fwd-status=304/);
  assert.equal(second.get('set-cookie'), null);
});
