/**
 * Neither `responseCache` nor `routeCache` slows a busy URL down. By default, each is tested with
 * one kind of URL. `cargo xtask soak seeds` tests all kinds.
 */
import { Readable } from 'node:stream';
import { mock } from 'node:test';

import '../lib/untracked.mjs';
import { assertNoWorse, KINDS, LARGE_BYTES } from '../lib/pressure/busy-url.mjs';
import { longer } from '../lib/random.mjs';
import { virtualTest as test } from '../lib/time/virtual-time.mjs';
import { load } from './lib/apps.mjs';
import { FRAMEWORKS } from './lib/frameworks.mjs';
import { ROUTE_APPS } from './lib/route-apps.mjs';
import { ask } from './lib/route-client.mjs';

const { TTLCache } = await load('tidecache');
const { createCache } = await load('tidecache/http');

mock.method(console, 'warn', () => undefined);

/** Returns the request headers that a browser sends for a `fetch` with these options. */
function fieldsOf({ headers, cache }) {
  const control = { 'no-cache': 'max-age=0', reload: 'no-cache' }[cache];
  return { ...headers, ...(control && { 'cache-control': control }) };
}

/** The kinds of URL for which the cache does delay some calls, and how many it may delay. */
const EXCEPTIONS = {
  // tests/js/http/traffic.test.mjs has the reasons.
  responseCache: { 'too large': { delayedCalls: 20 }, 'an outage': { delayedCalls: 25 } },
  routeCache: {
    // `Vary` expires with the first variant, so other variants wait for it once in each lifetime.
    'three variants': { delayedCalls: 8 },
    // A 304 cannot be stored, so once in each lifetime calls wait for a second, whole response.
    'requests with validators': { delayedCalls: 6 },
    // Calls keep waiting for each other, so that a recovering origin gets only one request.
    'status 500': { delayedCalls: 30 },
  },
};

for (const [name, start] of Object.entries(FRAMEWORKS)) {
  const open = async (origin) => {
    const send = await start(createCache({ shared: true, maxBytes: LARGE_BYTES / 2 }), origin);
    return (call) => send(fieldsOf(call));
  };
  for (const kind of longer(['max-age=0'], Object.keys(KINDS))) {
    test(`responseCache of ${name} does not slow down a busy URL: ${kind}`, () =>
      assertNoWorse(open, kind, EXCEPTIONS.responseCache[kind]));
  }
}

for (const name of ['Express 5', 'Hono', 'Fastify']) {
  const open = (t) => async (origin) => {
    const handler = async ({ headers }) => {
      const { body, ...head } = await origin(headers);
      return { ...head, body: body ? Readable.fromWeb(body) : undefined };
    };
    const cache = new TTLCache({ clock: { now: () => Date.now() } });
    const app = await ROUTE_APPS[name]({ cache, options: { ttl: '1s' }, handler });
    t.after(app.stop);
    return (call) => ask(app, '/', fieldsOf(call));
  };
  for (const kind of longer(['no-cache'], Object.keys(KINDS))) {
    test(`routeCache of ${name} does not slow down a busy URL: ${kind}`, (t) =>
      assertNoWorse(open(t), kind, EXCEPTIONS.routeCache[kind]));
  }
}
