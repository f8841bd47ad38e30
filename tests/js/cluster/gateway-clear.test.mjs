/** Calls after a `clear` that is not awaited, in virtual time. tests/engines has real gateways. */
import assert from 'node:assert/strict';
import { once } from 'node:events';

import { WebSocket, WebSocketServer } from 'ws';

import { replies } from '../../lib/cluster/resp.mjs';
import { fakeEdge } from '../../lib/edge.mjs';
import { load, loadFresh } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { DistributedCache } = await load('tidecache/cluster');
const { redisEngine } = await loadFresh('redis.js');

/** A gateway whose wipes take `wipeMs` each, and remove the entries at their end. */
class Gateway {
  #entries = new Map();
  #workedMs = new Map();
  #wipeMs;
  #hasParts;

  constructor(wipeMs, hasParts) {
    this.#wipeMs = wipeMs;
    this.#hasParts = hasParts;
  }

  /** Runs the commands of a frame in their order. */
  async answer(frame) {
    let text = '';
    for (const words of replies(frame, (bytes) => Buffer.from(bytes).toString('latin1'))) {
      text += `${await this.#run(...words)}\r\n`;
    }
    return Buffer.from(text, 'latin1');
  }

  async #run(name, key, value, ms) {
    const found = this.#entries.get(key);
    switch (name) {
      case 'TC.WIPE':
        return this.#wipe(value, Number(ms ?? Infinity));
      case 'TC.STORE':
        this.#entries.set(key, value);
        return ':1';
      case 'TC.FETCH':
        return found ? `*1\r\n*2\r\n$${found.length}\r\n${found}\r\n:-1` : '*1\r\n_';
      default:
        return '%0';
    }
  }

  async #wipe(id, ms) {
    if (id !== undefined && !this.#hasParts) {
      return "-ERR wrong number of arguments for 'tc.wipe' command";
    }
    const workedMs = this.#workedMs.get(id) ?? 0;
    await elapse(Math.min(ms, this.#wipeMs - workedMs));
    if (workedMs + ms < this.#wipeMs) {
      this.#workedMs.set(id, workedMs + ms);
      return ':0';
    }
    this.#entries.clear();
    return '+OK';
  }
}

/** Each returns the options of an engine that reaches the gateway. */
const TRANSPORTS = {
  async WebSocket(t, gateway) {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
    t.after(() => server.close());
    await once(server, 'listening');
    server.on('connection', (socket) => {
      let last = Promise.resolve();
      socket.on('message', (frame) => {
        last = last.then(async () => socket.send(await gateway.answer(frame)));
      });
    });
    return { url: `ws://127.0.0.1:${server.address().port}`, WebSocket };
  },
  HTTP(t, gateway) {
    t.mock.method(globalThis, 'fetch', async (_, { body }) => {
      const bytes = await gateway.answer(body);
      return { status: 200, arrayBuffer: async () => bytes };
    });
    return { url: 'http://gateway.test' };
  },
};

async function newCache(t, transport, { wipeMs, hasParts = true, timeout }) {
  const engine = redisEngine(await TRANSPORTS[transport](t, new Gateway(wipeMs, hasParts)));
  const cache = new DistributedCache({ engine, timeout });
  await cache.set('old', 1);
  return cache;
}

for (const transport of Object.keys(TRANSPORTS)) {
  for (const hasParts of [true, false]) {
    const way = `${transport}${hasParts ? '' : ', a gateway of 0.13.0'}`;

    test(`clear: later calls follow a short one: ${way}`, async (t) => {
      await using cache = await newCache(t, transport, { wipeMs: 200, hasParts });
      const calls = [cache.clear(), cache.set('same turn', 1), cache.get('old')];
      await elapse(100);
      calls.push(cache.set('later turn', 1), cache.get('old'));
      assert.deepEqual(await Promise.all(calls), [undefined, true, undefined, true, undefined]);
      assert.deepEqual([await cache.get('same turn'), await cache.get('later turn')], [1, 1]);
    });

    test(`clear: calls between and after two keep their order: ${way}`, async (t) => {
      await using cache = await newCache(t, transport, { wipeMs: 100, hasParts });
      const calls = [cache.clear(), cache.set('between', 1), cache.clear()];
      await Promise.all([...calls, cache.set('after', 1), cache.set('after', 2)]);
      assert.deepEqual([await cache.get('between'), await cache.get('after')], [undefined, 2]);
    });
  }

  for (const timeout of [100, 1000]) {
    test(`clear: a long one fails no call with the timeout ${timeout}: ${transport}`, async (t) => {
      await using cache = await newCache(t, transport, { wipeMs: 20_000, timeout });
      const clearing = cache.clear({ timeout: '1m' });
      for (let call = 0; call < 10; call++) {
        assert.equal(await cache.set('k', call), true);
      }
      await clearing;
    });
  }

  test(`clear: several long ones at once fail no call: ${transport}`, async (t) => {
    await using cache = await newCache(t, transport, { wipeMs: 500, timeout: 1000 });
    const clears = Array.from({ length: 6 }, () => cache.clear());
    const [isStored] = await Promise.all([cache.set('k', 1), ...clears]);
    assert.equal(isStored, true);
  });
}

test('clear: in an edge worker, no call of another request waits for it', async (t) => {
  using _ = fakeEdge();
  await using cache = await newCache(t, 'HTTP', { wipeMs: 200 });
  const clearing = cache.clear();
  await elapse(10);
  assert.equal(Math.round(await timeOf(() => cache.set('k', 1))), 0);
  await clearing;
});
