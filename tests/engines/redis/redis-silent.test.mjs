/** The cache detects a half-open connection for invalidations, and drops its near copies. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

/** The engine's ping interval, and its timeout for the pong. */
const [PING_MS, PONG_MS] = [15_000, 5_000];

let servers;
before(async () => {
  servers = await RedisServers.start(PROGRAMS.redis);
});
after(() => servers.stop());

/** Resolves with a proxy that records which connections have turned on `CLIENT TRACKING`. */
async function startProxy() {
  const proxy = await TcpProxy.start(servers.port);
  const tracking = new Set();
  const ponged = new Set();
  proxy.up.rewrite = (text, connection) => {
    if (text.includes('TRACKING')) tracking.add(connection);
    return text;
  };
  proxy.down.rewrite = (text, connection) => {
    if (/pong/i.test(text)) ponged.add(connection);
    return text;
  };
  const isListening = (connection) => tracking.has(connection) && !connection.down.isSilent;
  return { proxy, ponged, listeners: () => proxy.openConnections.filter(isListening) };
}

const readNear = (cache, options) => cache.get('k', undefined, { consistency: 'one', ...options });

/** Reads the key, and resolves with whether that was a near hit. */
async function hasCopy(cache) {
  const { nearHits } = cache.getStats();
  await readNear(cache);
  return cache.getStats().nearHits > nearHits;
}

/**
 * Suspends the ping and pong timers, but not the libraries' timers. Returns a function that fires
 * the suspended timers of one length.
 */
function holdTimers(t) {
  const held = new Map();
  for (const [kind, heldMs] of [
    ['Interval', PING_MS],
    ['Timeout', PONG_MS],
  ]) {
    const [set, clear] = [globalThis[`set${kind}`], globalThis[`clear${kind}`]];
    t.mock.method(globalThis, `set${kind}`, (act, ms, ...rest) => {
      if (ms !== heldMs) return set(act, ms, ...rest);
      const timer = set(act, ENDLESS_TIMEOUT_MS).unref();
      held.set(timer, { act: () => act(...rest), ms });
      return timer;
    });
    t.mock.method(globalThis, `clear${kind}`, (timer) => (held.delete(timer), clear(timer)));
  }
  return (length) => {
    for (const [timer, { act, ms }] of [...held]) {
      if (ms !== length) continue;
      if (ms === PONG_MS) clearTimeout(timer);
      act();
    }
  };
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: a dead tracking connection drops near copies, and is replaced`, async (t) => {
    const fire = holdTimers(t);
    const { proxy, ponged, listeners } = await startProxy();
    const made = [proxy.port, servers.port].map((port) => library.single(port));
    const [cache, other] = made.map(({ client }, at) => {
      const engine = redisEngine({ client, prefix: `silent-${name}:` });
      const near = at === 0 ? { near: new TTLCache({ defaultTtl: '10m', maxSize: 100 }) } : {};
      return newCache({ engine, defaultTtl: '10m', ...near });
    });
    t.after(async () => {
      await Promise.all([cache.close(), other.close()]);
      made.forEach(({ end }) => end());
      await proxy.close();
    });
    await other.set('k', 'old');
    await cache.connect();
    await until('there is a copy', () => hasCopy(cache));
    assert.equal(listeners().length, 1);
    listeners()[0].silence('up', 'down');
    await other.set('k', 'new');
    fire(PING_MS);
    assert.equal(await readNear(cache), 'old');
    fire(PONG_MS);
    assert.equal(await readNear(cache), 'new');
    await until('it is listened to again', () => listeners().length === 1);
    const isTold = async (value) => {
      await until('there are copies again', () => hasCopy(cache));
      await other.set('k', value);
      await until('the change is told', async () => (await readNear(cache)) === value);
    };
    await isTold('newer');
    // A live connection is kept. The invalidation comes after the pong, so the pong has arrived.
    const [listener] = listeners();
    fire(PING_MS);
    await until('the ping is answered', () => ponged.has(listener));
    await isTold('after the ping');
    await until('there is a copy', () => hasCopy(cache));
    fire(PONG_MS);
    assert.equal(await hasCopy(cache), true);
    assert.deepEqual(listeners(), [listener]);
  });
}

test('invalidations resume after a server was frozen with SIGSTOP', async (t) => {
  const stuck = await RedisServers.start(PROGRAMS.redis);
  const [server] = stuck.servers;
  const fire = holdTimers(t);
  const { client, end } = LIBRARIES.ioredis.single(server.port);
  const cache = newCache({
    engine: redisEngine({ client, prefix: 'stuck:' }),
    near: new TTLCache({ defaultTtl: '10m', maxSize: 100 }),
  });
  t.after(async () => {
    await cache.close();
    end();
    await stuck.stop();
  });
  await cache.set('k', 1);
  await cache.connect();
  await until('there is a copy', () => hasCopy(cache));
  await freeze(server.child);
  fire(PING_MS);
  fire(PONG_MS);
  await assert.rejects(readNear(cache, { timeout: 50 }), { code: 'ERR_CACHE_CONNECTION' });
  server.child.kill('SIGCONT');
  assert.equal(await readNear(cache), 1);
  await until('there is a copy again', () => hasCopy(cache));
  await server.ask('DEL', 'stuck:k');
  await until('the change is told', async () => (await readNear(cache)) === undefined);
});
