/** `DistributedCache` on three `tidecache-node` processes, with a SIGKILL and a rolling restart. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { Load } from '../lib/cluster/load.mjs';
import { PATIENT } from '../lib/cluster/patient-caches.mjs';
import { World } from '../lib/cluster/world.mjs';
import { Native } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';

/** A cluster of native servers. */
class NativeWorld extends World {
  folder = fs.mkdtempSync(path.join(os.tmpdir(), 'tidecache-cluster-'));

  async startNode(id) {
    const port = await this.portOf(id);
    const web = `127.0.0.1:${port}`;
    const flags = ['--id', id, '--state-file', path.join(this.folder, id), ...PATIENT];
    const native = await Native.start({ resp: 'off', web, flags });
    const { child } = native;
    child.ended = native.ended;
    this.nodes.set(id, { id, child, native, url: native.ws, port });
  }

  async ask(id) {
    return { stats: await this.nodes.get(id).native.metrics() };
  }
}

async function withWorld(t, work) {
  const seed = Number(process.env.SEED ?? 1);
  t.diagnostic(`SEED=${seed}`);
  const world = new NativeWorld({ seed });
  try {
    await world.begin();
    await work(world);
  } finally {
    await world.end();
    fs.rmSync(world.folder, { recursive: true });
  }
}

test('32 clients see a consistent history while a node is killed', (t) =>
  withWorld(t, async (world) => {
    const load = await Load.start(world, 'native-kill');
    await load.calls(15);
    await world.signal('b', 'SIGKILL');
    await load.calls(15);
    await world.startNode('b');
    await load.linked();
    await load.calls(10);
    await until('it holds entries again', async () => (await world.ask('b')).stats.entries >= 6);
    const told = await load.stop();
    t.diagnostic(await told.check());
    assert.deepEqual(
      told.failures.map(({ line }) => line),
      [],
    );
  }));

test('a rolling restart keeps the cache warm, and consistent', (t) =>
  withWorld(t, async (world) => {
    await world.warm();
    const cache = world.client({ defaultTtl: '10m' });
    const pairs = new Map(Array.from({ length: 200 }, (_, at) => [`kept:${at}`, at]));
    for (const id of ['a', 'b', 'c']) pairs.set(`deleted:${id}`, id);
    await cache.setMany(pairs);
    for (const id of ['a', 'b', 'c']) {
      await world.nodes.get(id).native.end('SIGTERM');
      // Writes that the node misses while it is down must win over its state file.
      await cache.set('kept:0', id);
      await cache.delete(`deleted:${id}`);
      pairs.set('kept:0', id).set(`deleted:${id}`, undefined);
      await world.startNode(id);
      await cache.connect();
    }
    assert.deepEqual(await world.client().getMany([...pairs.keys()]), pairs);
  }));

test('values of all kinds, near copies, touch and clear, by WebSocket and fetch', (t) =>
  withWorld(t, async (world) => {
    await world.warm();
    for (const scheme of ['ws:', 'http:']) {
      const nodes = world.addresses().map(({ id, address }) => ({
        id,
        address: address.replace('ws:', scheme),
      }));
      const cache = world.client({ nodes });
      const value = { text: 'ünï', list: [1, null], at: new Date(0), many: new Map([[1, 2n]]) };
      await cache.set('app:k', value, '1h');
      assert.deepEqual(await cache.get('app:k'), value);
      assert.equal(await cache.touch('app:k', '2h'), true);
      assert.equal(await cache.delete('app:k'), true);
      assert.equal(await cache.get('app:k'), undefined);
      assert.equal(await cache.getOrSet('app:l', () => 'loaded', { ttl: '1m' }), 'loaded');
      await cache.clear();
      assert.equal(await cache.get('app:l'), undefined);
    }
  }));
