/** Releases work with today's package over a port. Connections have ids since 0.10.0. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';

import { ends, since } from '../../lib/releases/releases.mjs';
import { elapse, virtualTest } from '../../lib/time/virtual-time.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { released, today } from './lib/packages.mjs';

const current = await today('cluster');

/** Attaches a node of one package to a port, for the caches of another package. */
function connect(t, { DistributedCache }, { CacheNode }) {
  const { port1, port2 } = new MessageChannel();
  const node = new CacheNode({ id: 'a', maxTimeout: LONG_TIMEOUT_MS });
  t.after(() => node[Symbol.asyncDispose]());
  t.after(() => port1.close());
  node.attach(port2);
  const open = () => {
    const nodes = [{ id: 'a', address: port1 }];
    const cache = new DistributedCache({ nodes, timeout: LONG_TIMEOUT_MS });
    t.after(() => cache.close());
    return cache;
  };
  const isDetached = () =>
    [port1, port2].every((port) => getEventListeners(port, 'message').length === 0);
  return { node, port: port2, open, isDetached };
}

for (const version of ['0.1.0', '0.9.0']) {
  const old = await released('cluster', version);
  for (const [name, clients, nodes] of [
    [`a cache of ${version} uses today's node`, old, current],
    [`today's cache uses a node of ${version}`, current, old],
  ]) {
    test(`${name} over a port, until either end closes`, async (t) => {
      const { node, port, open, isDetached } = connect(t, clients, nodes);
      const keys = Array.from({ length: 50 }, (_, at) => `key ${at}`);
      const first = open();
      await Promise.all(keys.map((key) => first.set(key, key)));
      assert.equal(node.getStats().connections, 1);
      await first.close();
      await until('close has detached the port', isDetached);
      assert.equal(node.getStats().connections, 0);

      node.attach(port);
      const second = open();
      assert.deepEqual(await Promise.all(keys.map((key) => second.get(key))), keys);
      await node[Symbol.asyncDispose]();
      await until('the node has detached the port', isDetached);
      assert.equal(second.nodes[0].state, 'down');
    });
  }

  virtualTest(
    `a node of ${version} that starts late answers the messages that have waited`,
    async () => {
      const { port1, port2 } = new MessageChannel();
      const cache = new current.DistributedCache({ nodes: [{ id: 'a', address: port1 }] });
      const node = new old.CacheNode({ id: 'a' });
      try {
        await assert.rejects(cache.get('tide'), { code: 'ERR_CACHE_QUORUM' });
        await elapse(10_000);
        node.attach(port2);
        await until('a write succeeds', () => cache.set('tide', 'high').catch(() => false));
        assert.equal(await cache.get('tide'), 'high');
      } finally {
        await cache.close();
        await node[Symbol.asyncDispose]();
      }
    },
  );

  test(`two caches on a port of ${version} fail, and get no reply of the other`, async (t) => {
    const { open } = connect(t, current, old);
    const reads = ['one', 'two'].map((key) => open().get(key));
    await Promise.all(reads.map((read) => assert.rejects(read, { code: 'ERR_CACHE_QUORUM' })));
  });
}

for (const version of ends(since('0.10.0'))) {
  const old = await released('cluster', version);
  for (const [name, clients, nodes] of [
    [`two caches of ${version} share a port of today's node`, old, current],
    [`two of today's caches share a port of a node of ${version}`, current, old],
  ]) {
    test(`${name}, and one can close without the other`, async (t) => {
      const { node, open } = connect(t, clients, nodes);
      const [first, second] = [open(), open()];
      await Promise.all([first.set('one', 1), second.set('two', 2)]);
      assert.deepEqual(await Promise.all([first.get('two'), second.get('one')]), [2, 1]);
      assert.equal(node.getStats().connections, 2);
      await first.close();
      await until('one connection is left', () => node.getStats().connections === 1);
      assert.equal(await second.get('two'), 2);
    });
  }
}
