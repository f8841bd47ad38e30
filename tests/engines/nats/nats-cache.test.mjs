/** `DistributedCache` on a real NATS server. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { wsconnect } from '@nats-io/nats-core';

import '../../lib/untracked.mjs';
import { natsEngine } from '../../../pkg/nats.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { forSeeds } from '../../lib/random.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { assertUnreachable, newCache } from '../lib/caches.mjs';

let servers;
before(async () => {
  servers = await NatsServers.start();
});
after(() => servers.stop());

const client = { reconnectTimeWait: 50, reconnectJitter: 10 };
const open = (bucket, options) =>
  newCache({
    engine: natsEngine({ servers: servers.urls, bucket, client }),
    ...options,
  });

test('an engine serves one cache, and has its capabilities before its first use', (t) => {
  const engine = natsEngine({ servers: servers.urls, bucket: 'once' });
  assert.equal(engine.name, 'nats');
  assert.deepEqual(engine.capabilities, {
    compareAndSet: true,
    touch: true,
    watch: true,
    minTtlMs: 1000,
    maxTtlMs: Infinity,
    maxValueBytes: 2 ** 20 - 1024,
  });
  const cache = newCache({ engine });
  t.after(() => cache.close());
  assert.throws(() => newCache({ engine }), TypeError);
  assert.throws(() => newCache({ engine: {} }), TypeError);
});

test('set and touch reject a TTL below one second', async (t) => {
  const cache = open('short', {});
  t.after(() => cache.close());
  await assert.rejects(cache.set('k', 1, 999), RangeError);
  await assert.rejects(cache.touch('k', '10ms'), RangeError);
  assert.equal(await cache.get('k'), undefined);
  const short = open('short', { defaultTtl: '1s' });
  t.after(() => short.close());
  assert.equal(await short.set('k', 1), true);
});

test('a call that follows an unfinished delete finds its key removed', async (t) => {
  const cache = open('order');
  t.after(() => cache.close());
  const CALLS = {
    set: [(key) => cache.set(key, 'new'), true, 'new'],
    ifAbsent: [(key) => cache.set(key, 'new', { ifAbsent: true }), true, 'new'],
    getOrSet: [(key) => cache.getOrSet(key, () => 'new'), 'new', 'new'],
    get: [(key) => cache.get(key), undefined, undefined],
    touch: [(key) => cache.touch(key, '1m'), false, undefined],
  };
  for (const [key, [call, result, held]] of Object.entries(CALLS)) {
    for (const deletes of [1, 3]) {
      await cache.set(key, 'old');
      const deleting = Array.from({ length: deletes }, () => cache.delete(key));
      assert.equal(await call(key), result, key);
      assert.ok((await Promise.all(deleting)).includes(true), key);
      assert.equal(await cache.get(key), held, key);
    }
  }
});

test('writes that wait for a delete keep their order, also with further deletes', async (t) => {
  const cache = open('orders');
  t.after(() => cache.close());
  await forSeeds(20, async (random) => {
    await cache.set('k', 'old');
    const calls = [cache.delete('k')];
    let last;
    for (let step = 0; step < 6; step++) {
      last = random.pick([step, undefined]);
      calls.push(last === undefined ? cache.delete('k') : cache.set('k', last));
    }
    await Promise.all(calls);
    assert.equal(await cache.get('k'), last);
  });
});

test('a call waits for a delete only within its timeout, and is then never sent', async (t) => {
  const line = await TcpProxy.forTest(t, Number(new URL(servers.urls[0]).port));
  const cache = newCache({
    engine: natsEngine({ servers: `ws://127.0.0.1:${line.port}`, bucket: 'late', client }),
  });
  t.after(() => cache.close());
  await cache.set('k', 'old');
  line.holdExisting('down');
  const deleting = cache.delete('k');
  await assert.rejects(cache.set('k', 'new', { timeout: 50 }), { code: 'ERR_CACHE_CONNECTION' });
  line.release();
  assert.equal(await deleting, true);
  assert.equal(await cache.has('k'), false);
});

test("close does not wait for the application's closed connection", async (t) => {
  const connection = await wsconnect({ servers: servers.urls });
  const logged = [];
  const cache = newCache({
    engine: natsEngine({ connection, bucket: 'closed' }),
    whenUnavailable: 'load',
    logger: { error: (error) => logged.push(error.message) },
  });
  await cache.connect();
  await connection.close();
  await cache.delete('k');
  const set = setTimeout;
  // Make the five seconds for which `close` retries endless, so that waiting would hang the test.
  t.mock.method(globalThis, 'setTimeout', (act, ms, ...rest) =>
    set(act, ms === 5000 ? ENDLESS_TIMEOUT_MS : ms, ...rest),
  );
  await cache.close();
  assert.match(logged.at(-1), /pending delete.* lost/);
});

test('a server restart emits node events, and calls time out meanwhile', async (t) => {
  const one = await NatsServers.start();
  t.after(() => one.stop());
  const engine = natsEngine({ servers: one.urls, bucket: 'b', client });
  const cache = newCache({ engine });
  t.after(() => cache.close());
  const states = [];
  cache.on('node', ({ state }) => states.push(state));
  await cache.set('k', 'kept');
  await one.servers[0].stop();
  await until('the loss is seen', () => cache.nodes[0].state !== 'up');
  await assert.rejects(cache.get('k', undefined, { timeout: 100 }), {
    code: 'ERR_CACHE_CONNECTION',
  });
  await one.servers[0].start();
  await one.servers[0].ready();
  assert.equal(await cache.get('k'), 'kept');
  assert.deepEqual(states, ['up', 'suspect', 'up']);
});

test('every call rejects with a connection error if no server listens', async (t) => {
  const gone = await NatsServers.start();
  await gone.stop();
  const cache = newCache({ engine: natsEngine({ servers: gone.urls, bucket: 'b' }) });
  t.after(() => cache.close());
  await assertUnreachable(cache);
});
