/** Unresponsive (half-open) connections and load balancers between a client and its nodes. */
import assert from 'node:assert/strict';

import * as ws from 'ws';

import '../../../lib/untracked.mjs';
import { withCluster } from '../../../lib/cluster/in-process.mjs';
import { load } from '../../../lib/package.mjs';
import { TcpProxy } from '../../../lib/proxy.mjs';
import { elapse, timeOf, virtualTest as test } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');

/** Starts a node, and resolves with its port. */
async function startNode(t) {
  const node = new CacheNode({ maxTimeout: '60s', maxDrift: 1 });
  t.after(() => node[Symbol.asyncDispose]());
  return Number(new URL((await node.listen({ ws })).url).port);
}

/** Starts a proxy that tells neither side when the other closes a connection. */
async function startRelay(t, target) {
  const relay = await TcpProxy.start(target);
  relay.forwardsClose = false;
  t.after(() => relay.close());
  return relay;
}

/** Runs `work` with a client, which is closed while time is still virtual. */
async function withClient(options, work) {
  const cache = new DistributedCache({ WebSocket: ws.WebSocket, ...options });
  try {
    await work(cache);
  } finally {
    await cache.close();
  }
}

const works = (cache) => cache.set('k', 1).catch(() => false);
const headers = { 'content-type': 'application/vnd.tidecache.resp3' };
const PING = { method: 'POST', headers, body: '*1\r\n$4\r\nPING\r\n' };
const BOTH = ['up', 'down'];

for (const protocol of ['ws', 'http']) {
  for (const timeout of [100, 2_500, 60_000]) {
    test(`a silent link is replaced within 5 s (${protocol}, timeout ${timeout} ms)`, async (t) => {
      const port = await startNode(t);
      for (const ways of [BOTH, ['up'], ['down']]) {
        const relay = await startRelay(t, port);
        await withClient({ nodes: [relay.url(protocol)], timeout }, async (cache) => {
          await cache.connect();
          // These requests fill the keep-alive pool of `fetch`.
          const ask = async () => (await fetch(`${relay.url('http')}/v1/frames`, PING)).text();
          await Promise.all([ask(), ask(), ask(), ask()]);
          await elapse(1);
          relay.silenceExisting(...ways);
          const ms = await timeOf(() => until('it works again', () => works(cache)));
          assert.ok(ms > 0 && ms <= 5_000, `${ways}: ${ms} ms`);
        });
      }
    });
  }

  test(`a call outlasts a connection that is silent from its start (${protocol})`, async (t) => {
    const port = await startNode(t);
    const relay = await startRelay(t, port);
    relay.silence(...BOTH);
    await withClient({ nodes: [relay.url(protocol)], timeout: '60s' }, async (cache) => {
      const stored = cache.set('k', 1);
      await elapse(10_100);
      relay.mend();
      assert.ok((await timeOf(() => stored)) <= 5_000);
    });
  });

  test(`addresses that lead to one node count once (${protocol})`, async (t) => {
    const warn = t.mock.method(console, 'warn', () => {});
    const [one, other] = [await startNode(t), await startNode(t)];
    const relays = await Promise.all([one, one, one, other].map((to) => startRelay(t, to)));
    const urls = relays.map((relay) => relay.url(protocol));
    await withClient({ nodes: urls.slice(0, 3) }, async (cache) => {
      await assert.rejects(cache.set('k', 1), /does not count: its address leads to the same node/);
      assert.equal(cache.nodes.filter(({ state }) => state === 'up').length, 1);
    });
    assert.match(warn.mock.calls[0].arguments[0], /same node as .* an address of its own/);
    await withClient({ nodes: urls.slice(1) }, async (cache) => {
      assert.equal(await cache.set('k', 2), true);
      assert.equal(await cache.get('k'), 2);
    });
  });

  test(`another node at an address is a restart, unless the first comes back (${protocol})`, async (t) => {
    t.mock.method(console, 'warn', () => {});
    const ports = [await startNode(t), await startNode(t)];
    const relay = await startRelay(t, () => ports[0]);
    const change = async () => {
      ports.reverse();
      relay.disconnect();
      await elapse(200);
    };
    await withClient({ nodes: [relay.url(protocol)] }, async (cache) => {
      await cache.set('k', 'old');
      await change();
      assert.equal(await cache.set('k', 'new'), true);
      await change();
      await assert.rejects(cache.get('k'), /leads to several nodes at the same time; give each/);
      assert.ok((await timeOf(() => until('it counts again', () => works(cache)))) > 9_000);
    });
  });
}

test('a link that is only slow is kept', async (t) => {
  const port = await startNode(t);
  const relay = await startRelay(t, port);
  await withClient({ nodes: [relay.url('ws')], timeout: '60s' }, async (cache) => {
    await cache.set('k', 1);
    relay.delay(6_000);
    assert.deepEqual([await cache.get('k'), await cache.get('k')], [1, 1]);
    relay.delay(0);
    assert.equal(relay.connections[0].client.destroyed, false);
    await until('the checks are closed', () => relay.openConnections.length === 1);
  });
});

test('nodes that answer at one address at the same time count once', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const ports = [await startNode(t), await startNode(t), await startNode(t)];
  let turn = 0;
  const relay = await startRelay(t, () => ports[turn++ % 3]);
  const nodes = ['a', 'b', 'c'].map((id) => ({ id, address: relay.url('ws') }));
  await withClient({ nodes }, (cache) => assert.rejects(cache.set('k', 1), /several nodes/));
});

test('ports of one node count once', (t) =>
  withCluster({ ids: ['a'] }, async (cluster) => {
    t.mock.method(console, 'warn', () => {});
    const nodes = ['x', 'y', 'z'].map((id) => ({ ...cluster.address('a'), id }));
    await assert.rejects(cluster.client({ nodes }).set('k', 1), /the same node as x/);
  })());
