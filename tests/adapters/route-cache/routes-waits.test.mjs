/**
 * When requests stop waiting for a slow handler of `routeCache`: on sockets, in virtual time.
 *
 * A request waits ten seconds for a running load, and then runs its own handler. If that succeeds,
 * it *overtakes* the load. A load that still runs a second later is *overdue*: nobody waits for it.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe } from 'node:test';

import { elapse, timeOf, virtualTest as test } from '../../lib/time/virtual-time.mjs';
import '../lib/apps.mjs';
import { need, ROUTE_APPS } from '../lib/route-apps.mjs';
import { ask, open } from '../lib/route-client.mjs';

const { TTLCache } = need('tidecache');

const PATH = '/report?token=secret';

/** Yields a chunk immediately, and the last one after `ms`. */
async function* stream(ms) {
  yield Buffer.from('early ');
  await elapse(ms);
  yield Buffer.from('head');
}

/** The handlers. A request selects one with its `x-handler` header. */
const HANDLERS = {
  quick: () => ({ body: 'quick' }),
  slow: () => elapse(15_000).then(() => ({ body: 'slow' })),
  stuck: () => elapse(50_000).then(() => ({ body: 'stuck' })),
  queued: () => elapse(70_000).then(HANDLERS.quick),
  stale: () => ({ body: 'stale', fields: { 'cache-control': 'max-age=0, stale-if-error=600' } }),
  'has no body': () => ({ status: 204, fields: { 'cache-control': 'max-age=60' } }),
  'ends its stream': () => ({ body: stream(500) }),
  'sends only its headers in time': () => ({ body: stream(8_000) }),
  'ends just before it': () => elapse(4_400).then(HANDLERS.quick),
  'sends a 503': () => ({ status: 503, body: 'busy' }),
};

async function startSite(t, start, handlers = HANDLERS) {
  const cache = new TTLCache({ clock: { now: () => Date.now() } });
  const handler = ({ headers }) => handlers[headers['x-handler']]();
  const server = await start({ cache, options: { ttl: '1h' }, handler });
  t.after(server.stop);
  const get = async (name) => (await ask(server, PATH, { 'x-handler': name })).body;
  /** Resolves with the request, soon after it has reached the app. */
  const begin = async (name, path = PATH) => {
    const request = open(server, path, { 'x-handler': name }).on('error', () => {});
    await elapse(10);
    return request;
  };
  return { cache, get, begin };
}

function testOvertaking(start) {
  for (const [name, expected] of Object.entries({
    quick: 'quick',
    'has no body': 'quick',
    'ends its stream': 'quick',
    'sends only its headers in time': 'slow',
    'ends just before it': 'slow',
    'sends a 503': 'slow',
  })) {
    const verdict = expected === 'quick' ? 'is overdue' : 'is still awaited';
    test(`routeCache: a load ${verdict} after the handler "${name}"`, async (t) => {
      const { get, begin } = await startSite(t, start);
      await begin('slow');
      await begin(name);
      await elapse(9_000);
      const waiting = get('quick');
      await elapse(4_000);
      assert.deepEqual([await get('quick'), await waiting], [expected, expected]);
      await elapse(6_000);
      assert.equal(await get('quick'), 'slow');
    });
  }

  test('routeCache: a faster handler ends waits even if its client has left', async (t) => {
    const { get, begin } = await startSite(t, start);
    await begin('slow');
    (await begin('quick')).destroy();
    await elapse(11_000);
    assert.equal(await get('quick'), 'quick');
  });

  test('routeCache: a very late response for a client that has left stops no load', async (t) => {
    const { get, begin } = await startSite(t, start);
    (await begin('queued')).destroy();
    await elapse(71_000);
    await begin('ends its stream');
    assert.equal(await get('quick'), 'early head');
  });

  test('routeCache: after a wait has run out, a disconnect still ends a stream', async (t) => {
    let isEnded = false;
    async function* ticks() {
      try {
        for (;;) yield Buffer.from(await elapse(200));
      } finally {
        isEnded = true;
      }
    }
    const { begin } = await startSite(t, start, { ...HANDLERS, ticks: () => ({ body: ticks() }) });
    await begin('stuck');
    const [response] = await once(await begin('ticks'), 'response');
    response.destroy();
    await elapse(2_000);
    assert.ok(isEnded);
  });
}

function testOtherLoads(start) {
  test('routeCache: a stuck load does not affect waits for another URL', async (t) => {
    const { get, begin } = await startSite(t, start);
    await begin('stuck', '/other');
    await begin('quick', '/other');
    await begin('slow');
    await elapse(9_000);
    assert.equal(await get('quick'), 'slow');
  });

  test('routeCache: a slow load that ends in time does not affect the next load', async (t) => {
    const { cache, get, begin } = await startSite(t, start);
    await begin('slow');
    await begin('ends just before it');
    await elapse(15_100);
    await cache.clear();
    await begin('ends its stream');
    assert.equal(await get('quick'), 'early head');
  });
}

function testFallbackAndWarning(start) {
  test('routeCache: stale-if-error ends all waits, but marks no load as stuck', async (t) => {
    const { cache, get, begin } = await startSite(t, start);
    await get('stale');
    await begin('stuck');
    await begin('quick');
    await elapse(6_000);
    assert.equal(await timeOf(async () => assert.equal(await get('quick'), 'stale')), 3_990);
    assert.equal(await timeOf(() => get('quick')), 0);
    await cache.clear();
    await begin('ends its stream');
    assert.equal(await get('quick'), 'early head');
  });

  test('routeCache: warns once when ten waits for one response have run out', async (t) => {
    const { mock } = t.mock.method(console, 'warn', () => {});
    const { begin } = await startSite(t, start);
    const warnings = [];
    for (const waits of [9, 9, 10, 11]) {
      for (let count = 0; count <= waits; count++) await begin('slow', PATH + warnings.length);
      await elapse(10_000);
      warnings.push(mock.callCount());
    }
    assert.deepEqual(warnings, [0, 0, 1, 1]);
    const [message] = mock.calls[0].arguments;
    assert.match(message, /long polls and streams.*http\/routes.md#protect-the-origin/);
    assert.doesNotMatch(message, /report|secret|shop/);
  });
}

for (const name of ['Express 5', 'Hono', 'Fastify']) {
  describe(name, () => {
    testOvertaking(ROUTE_APPS[name]);
    testOtherLoads(ROUTE_APPS[name]);
    testFallbackAndWarning(ROUTE_APPS[name]);
  });
}
