/** Outages and restarts of real nodes, which keep their ports. */
import assert from 'node:assert/strict';

import * as ws from 'ws';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { reservePorts } from '../../../lib/ports.mjs';
import { amount } from '../../../lib/random.mjs';
import { elapse, timeOf, virtualTest as test } from '../../../lib/time/virtual-time.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const { WebSocket } = ws;

/** Runs `work` with three nodes that can be stopped and restarted at the same address. */
async function withNodes(work) {
  const nodes = [];
  const ports = await reservePorts(3);
  const begin = async (at) => {
    const node = new CacheNode({ id: `n${at}` });
    nodes[at] = { node, url: (await node.listen({ ws, port: ports[at] })).url };
  };
  const end = (at) => nodes[at].node[Symbol.asyncDispose]();
  for (const at of [0, 1, 2]) await begin(at);
  const clients = [];
  const connect = async ({ protocol = 'ws', ...options } = {}) => {
    const urls = nodes.map(({ url }) => url.replace(/^ws/, protocol));
    clients.push(new DistributedCache({ nodes: urls, WebSocket, ...options }));
    await clients.at(-1).connect();
    return clients.at(-1);
  };
  try {
    await work({ connect, end, again: begin });
  } finally {
    for (const client of clients) await client.close();
    for (const at of [0, 1, 2]) await end(at);
  }
}

/** Returns a WebSocket class that counts its instances. */
function counting() {
  return class Counting extends ws.WebSocket {
    static made = 0;

    constructor(...args) {
      super(...args);
      Counting.made++;
    }
  };
}

for (const protocol of ['ws', 'http']) {
  test(`no call fails during a rolling restart (${protocol})`, () =>
    withNodes(async ({ connect, end, again }) => {
      const cache = await connect({ protocol });
      const failures = [];
      let isRunning = true;
      const load = (async () => {
        for (let at = 0; isRunning; at++) {
          await cache.set('k', at).catch((error) => failures.push(error));
          await cache.get('k').catch((error) => failures.push(error));
          await elapse(amount(100, 20));
        }
      })();
      for (const at of [0, 1, 2]) {
        await end(at);
        // Long enough for the client's reconnect backoff to grow.
        await elapse(1500);
        await again(at);
      }
      await elapse(100);
      isRunning = false;
      await load;
      assert.deepEqual(failures, []);
    }));

  test(`a call that begins when all nodes are back after an outage works (${protocol})`, () =>
    withNodes(async ({ connect, end, again }) => {
      const cache = await connect({ protocol });
      for (const at of [0, 1, 2]) await end(at);
      await elapse(1500);
      for (const at of [0, 1, 2]) await again(at);
      await cache.set('k', 'value');
      assert.equal(await cache.get('k'), 'value');
    }));
}

test('calls fail fast while all nodes are down, and share their connection attempts', () =>
  withNodes(async ({ connect, end }) => {
    const Counting = counting();
    const cache = await connect({ WebSocket: Counting });
    for (const at of [0, 1, 2]) await end(at);
    await elapse(200);
    const before = Counting.made;
    const calls = Array.from({ length: 1000 }, (_, at) => cache.get(`k${at}`));
    const ms = await timeOf(() => Promise.allSettled(calls));
    assert.ok(ms < 500, 'not at the end of the timeout');
    for (const { reason } of await Promise.allSettled(calls)) {
      assert.equal(reason.code, 'ERR_CACHE_QUORUM');
      assert.ok(reason.causes.every(({ state }) => state === 'open' || state === 'pending'));
    }
    assert.ok(Counting.made - before <= 30, `${Counting.made - before} attempts`);
  }));
