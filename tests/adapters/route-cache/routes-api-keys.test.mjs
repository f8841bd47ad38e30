/** `routeCache` cannot know whether a response depends on an API key, so it warns. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { load } from '../lib/apps.mjs';
import { ROUTE_APPS } from '../lib/route-apps.mjs';
import { ask } from '../lib/route-client.mjs';

const { TTLCache } = await load('tidecache');

const KEY = { 'x-api-key': 'secret' };

/** The headers of a request and of its response, and further options. */
const WITHOUT_WARNING = [
  [{ 'x-request-id': '1', 'x-csrf-token': '2', 'user-agent': 'curl' }],
  [{ ...KEY, cookie: 'session=1' }],
  [KEY, { vary: 'Accept, X-Api-Key' }],
  [KEY, { 'cache-control': 'private' }],
  [KEY, { 'cache-control': 'public, max-age=60' }],
  [KEY, {}, { varyBy: (url) => url }],
  [KEY, {}, { isAnonymous: () => true }],
];

// Each framework has its own entry point, and so its own record of warnings.
for (const framework of ['Express 5', 'Hono', 'Fastify']) {
  test(`${framework}: ttl warns once if it shares the response to an API key`, async (t) => {
    const { mock } = t.mock.method(console, 'warn', () => {});
    const isSecondAHit = async (headers, fields, options) => {
      const handler = () => ({ body: 'page', fields });
      const given = { cache: new TTLCache(), options: { ttl: '1h', ...options }, handler };
      const server = await ROUTE_APPS[framework](given);
      t.after(server.stop);
      await ask(server, '/', headers);
      return (await ask(server, '/', headers)).isHit;
    };
    for (const row of WITHOUT_WARNING) {
      await isSecondAHit(...row);
      assert.equal(mock.callCount(), 0, JSON.stringify(row));
    }
    for (const headers of [{ 'x-forwarded-user': 'secret' }, KEY]) {
      assert.equal(await isSecondAHit(headers, { vary: 'Accept' }), true);
      assert.equal(mock.callCount(), 1);
    }
    const [message] = mock.calls[0].arguments;
    assert.match(message, /X-Api-Key.*Vary.*routes\.md#send-vary-or-private$/);
    assert.doesNotMatch(message, /secret|s-maxage/);
  });
}
