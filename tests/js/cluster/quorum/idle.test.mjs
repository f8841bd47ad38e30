/** How often a client that cannot connect asks for tokens, while it is idle and while it is used. */
import assert from 'node:assert/strict';
import { once } from 'node:events';

import * as ws from 'ws';

import '../../../lib/untracked.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';

const { TTLCache } = await load('tidecache');
const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const { redisEngine } = await loadFresh('redis.js');

const MINUTE = 60_000;

/** A fake token server. For the ids in `refused`, it fails or returns an expired token. */
class Tickets {
  refused = new Set();
  isExpired = false;
  asked = 0;

  tokenFor = ({ id }) => {
    this.asked++;
    if (!this.refused.has(id)) return 'the-right-token';
    return this.isExpired ? 'an-expired-token' : assert.fail('signed out');
  };

  /** Resolves with the number of `tokenFor` calls in the next `ms`. */
  async askedIn(ms) {
    const before = this.asked;
    await elapse(ms);
    return this.asked - before;
  }
}

/** Runs `work` with a client of three nodes. Each reconnect backoff is half of its maximum. */
async function withNodes(t, options, work) {
  t.mock.method(Math, 'random', () => 0.5);
  const [tickets, nodes] = [new Tickets(), {}];
  const start = async (id, port) => {
    nodes[id] = new CacheNode({ id, tokens: ['the-right-token'] });
    return (await nodes[id].listen({ ws, port })).url;
  };
  const addresses = { a: await start('a'), b: await start('b'), c: await start('c') };
  const cache = new DistributedCache({
    nodes: Object.entries(addresses).map(([id, address]) => ({ id, address })),
    WebSocket: ws.WebSocket,
    tokenFor: tickets.tokenFor,
    ...options,
  });
  const stop = (id) => nodes[id][Symbol.asyncDispose]();
  const restart = (id) => start(id, Number(new URL(addresses[id]).port));
  try {
    await cache.connect();
    await cache.set('k', 1);
    await work({ cache, tickets, stop, restart });
  } finally {
    await cache.close();
    await Promise.all(Object.keys(nodes).map(stop));
  }
}

const allAreUp = (cache) => until('all are up', () => cache.nodes.every((it) => it.state === 'up'));

for (const isExpired of [false, true]) {
  const how = isExpired ? 'an expired token' : 'no token';
  test(`tokenFor: an idle client with ${how} backs off for up to a minute`, (t) =>
    withNodes(t, {}, async ({ tickets, stop, restart }) => {
      Object.assign(tickets, { refused: new Set('c'), isExpired });
      await stop('c');
      await restart('c');
      assert.ok((await tickets.askedIn(5000)) >= 10, 'it begins with short pauses');
      await elapse(MINUTE);
      assert.equal(await tickets.askedIn(5 * MINUTE), 10);
    }));
}

for (const [call, options] of [
  ['a read that has a quorum', {}],
  ['a near hit', { near: new TTLCache({ maxSize: 10 }), consistency: 'one' }],
]) {
  test(`tokenFor: ${call} ends the long backoff`, (t) =>
    withNodes(t, options, async ({ cache, tickets, stop }) => {
      await stop('c');
      await elapse(2 * MINUTE);
      await cache.get('k');
      await elapse(40_000);
      const before = tickets.asked;
      assert.equal(await cache.get('k'), 1);
      await elapse(1);
      assert.equal(tickets.asked, before + 1);
      assert.equal(await tickets.askedIn(2000), 4);
      assert.equal(cache.getStats().nearHits > 0, 'near' in options);
    }));
}

test('a client in use reaches a restarted node within a second, after any outage', (t) =>
  withNodes(t, {}, async ({ cache, stop, restart }) => {
    await stop('c');
    for (let call = 0; call < 20; call++) {
      await cache.get('k');
      await elapse(3000);
    }
    await restart('c');
    assert.ok((await timeOf(() => allAreUp(cache))) <= 1000);
  }));

test('tokenFor: an idle gateway client backs off for up to a minute, until a call', async (t) => {
  t.mock.method(Math, 'random', () => 0.5);
  const server = new ws.WebSocketServer({ host: '127.0.0.1', port: 0 });
  t.after(() => server.close());
  await once(server, 'listening');
  let watches = 0;
  server.on('connection', (socket) => {
    socket.on('message', (frame) => {
      for (const [name] of String(frame).matchAll(/TC\.[A-Z]+|PING/g)) {
        watches += Number(name === 'TC.WATCH');
        socket.send(Buffer.from(name === 'TC.FETCH' ? '*1\r\n_\r\n' : '%0\r\n'));
      }
    });
  });
  const [tickets, id] = [new Tickets(), `127.0.0.1:${server.address().port}`];
  const { tokenFor } = tickets;
  const engine = redisEngine({ url: `ws://${id}`, WebSocket: ws.WebSocket, tokenFor });
  const cache = new DistributedCache({ engine, near: new TTLCache({ maxSize: 10 }) });
  try {
    await cache.connect();
    tickets.refused.add(id);
    server.clients.forEach((socket) => socket.terminate());
    assert.ok((await tickets.askedIn(10_000)) >= 10, 'it begins with short pauses');
    await elapse(MINUTE);
    assert.equal(await tickets.askedIn(5 * MINUTE), 10);
    await elapse(5000);
    tickets.refused.clear();
    const ms = await timeOf(async () => {
      assert.equal(await cache.get('k', 'miss'), 'miss');
      await until('it watches again', () => watches === 2);
    });
    assert.ok(ms < 200, `${ms} ms`);
  } finally {
    await cache.close();
  }
});
