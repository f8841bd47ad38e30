/** A connection that listens and is dead without an end: it is noticed, and near copies go. */
import assert from 'node:assert/strict';
import net from 'node:net';
import { once } from 'node:events';
import { after, before, test } from 'node:test';

import { TTLCache } from '../../pkg/index.js';
import { redisEngine } from '../../pkg/redis.js';
import { freeze } from '../lib/servers/freeze.mjs';
import { LIBRARIES } from '../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../lib/wait.mjs';
import { newCache } from './lib/caches.mjs';

/** The timers of the product: between two pings, and for an answer. */
const [PING_MS, PONG_MS] = [15_000, 5_000];

let servers;
before(async () => {
  servers = await RedisServers.start(PROGRAMS.redis);
});
after(() => servers.stop());

/** Passes bytes on, until connections that have asked to be told of changes are cut off in silence. */
class Muffler {
  #server = net.createServer((socket) => this.#connect(socket));
  #sockets = new Set();

  async start() {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.port = this.#server.address().port;
  }

  #connect(socket) {
    const there = net.connect(servers.port, '127.0.0.1');
    const pair = { sockets: [socket, there], isEar: false, isMute: false, pongs: 0 };
    this.#sockets.add(pair);
    socket.on('data', (bytes) => {
      pair.isEar ||= bytes.includes('TRACKING');
      if (!pair.isMute) there.write(bytes);
    });
    there.on('data', (bytes) => {
      if (!pair.isMute) socket.write(bytes);
      if (/pong/i.test(bytes)) pair.pongs++;
    });
    for (const one of pair.sockets) {
      one.on('error', () => undefined);
      one.on('close', () => {
        pair.sockets.forEach((each) => each.destroy());
        this.#sockets.delete(pair);
      });
    }
  }

  ears() {
    return [...this.#sockets].filter(({ isEar, isMute }) => isEar && !isMute);
  }

  /** Neither end hears of the other any more, nor of its end. */
  muteEars() {
    this.ears().forEach((pair) => {
      pair.isMute = true;
    });
  }

  stop() {
    this.#server.close();
    for (const { sockets } of this.#sockets) sockets.forEach((one) => one.destroy());
  }
}

const readNear = (cache, options) => cache.get('k', undefined, { consistency: 'one', ...options });

/** Resolves with whether a copy has answered a read. */
async function hasCopy(cache) {
  const { nearHits } = cache.getStats();
  await readNear(cache);
  return cache.getStats().nearHits > nearHits;
}

/**
 * Stops the clock for those two timers; the libraries keep theirs. Returns a function that fires
 * the timers of one length.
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
  test(`${name}: copies go when the connection that listens is dead, and are told of again`, async (t) => {
    const fire = holdTimers(t);
    const muffler = new Muffler();
    await muffler.start();
    const made = [muffler.port, servers.port].map((port) => library.single(port));
    const [cache, other] = made.map(({ client }, at) => {
      const engine = redisEngine({ client, prefix: `silent-${name}:` });
      const near = at === 0 ? { near: new TTLCache({ defaultTtl: '10m', maxSize: 100 }) } : {};
      return newCache({ engine, defaultTtl: '10m', ...near });
    });
    t.after(async () => {
      await Promise.all([cache.close(), other.close()]);
      made.forEach(({ end }) => end());
      muffler.stop();
    });
    await other.set('k', 'old');
    await cache.connect();
    await until('there is a copy', () => hasCopy(cache));
    assert.equal(muffler.ears().length, 1);
    muffler.muteEars();
    await other.set('k', 'new');
    fire(PING_MS);
    assert.equal(await readNear(cache), 'old');
    fire(PONG_MS);
    assert.equal(await readNear(cache), 'new');
    await until('it is listened to again', () => muffler.ears().length === 1);
    const isTold = async (value) => {
      await until('there are copies again', () => hasCopy(cache));
      await other.set('k', value);
      await until('the change is told', async () => (await readNear(cache)) === value);
    };
    await isTold('newer');
    // Nothing is given up that is alive. The change comes behind the answer to the ping.
    const [ear] = muffler.ears();
    fire(PING_MS);
    await until('the ping is answered', () => ear.pongs > 0);
    await isTold('after the ping');
    await until('there is a copy', () => hasCopy(cache));
    fire(PONG_MS);
    assert.equal(await hasCopy(cache), true);
    assert.deepEqual(muffler.ears(), [ear]);
  });
}

test('a server that is stuck (SIGSTOP) is listened to again when it goes on', async (t) => {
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
