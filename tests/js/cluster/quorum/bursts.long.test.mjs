/** Bursts of concurrent calls to real nodes, over sockets that count the bytes in flight. */
import assert from 'node:assert/strict';

import * as ws from 'ws';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { reservePorts } from '../../../lib/ports.mjs';
import { virtualTest as test } from '../../../lib/time/virtual-time.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const KIB = 1024;

/** A WebSocket that records the most bytes that it has sent between two answers. */
class Counting extends ws.WebSocket {
  static most = 0;
  #sent = 0;

  constructor(...args) {
    super(...args);
    this.on('message', () => (this.#sent = 0));
  }

  send(data, ...more) {
    this.#sent += data.byteLength;
    Counting.most = Math.max(Counting.most, this.#sent);
    super.send(data, ...more);
  }
}

/** Runs `work` with a client of three nodes, and the nodes. */
async function withCache(work) {
  const nodes = ['a', 'b', 'c'].map((id) => new CacheNode({ id }));
  const urls = [];
  for (const node of nodes) {
    const [port] = await reservePorts(1);
    urls.push((await node.listen({ port, ws })).url);
  }
  const cache = new DistributedCache({ nodes: urls, WebSocket: Counting });
  try {
    await cache.connect();
    Counting.most = 0;
    await work(cache, nodes);
  } finally {
    await cache.close();
    for (const node of nodes) await node[Symbol.asyncDispose]();
  }
}

/** Returns `count` key-value pairs with values of `kib` KiB. */
const pairs = (count, kib) =>
  Array.from({ length: count }, (_, at) => [`k${at}`, new Uint8Array(kib * KIB).fill(at)]);

for (const [count, kib] of [
  [12, 1000],
  [60, 200],
]) {
  test(`${count} values of ${kib} KiB at once are stored, a megabyte at a time`, () =>
    withCache(async (cache) => {
      const all = pairs(count, kib);
      await Promise.all(all.map(([key, value]) => cache.set(key, value)));
      assert.ok(Counting.most < 1100 * KIB, `${Counting.most} bytes were under way`);
      const [key, value] = all.at(-1);
      assert.deepEqual(await cache.get(key), value);
    }));
}

test('setMany takes any number of long values', () =>
  withCache(async (cache) => {
    await cache.setMany(pairs(16, 1000));
    await cache.setMany(pairs(70, 100));
    assert.ok(Counting.most < 1100 * KIB, `${Counting.most} bytes were under way`);
  }));

test('a thousand calls at once lose nothing while one of three nodes goes away, nor later', () =>
  withCache(async (cache, nodes) => {
    const keys = Array.from({ length: 1000 }, (_, at) => `k${at}`);
    const failures = async (call) => {
      const ends = await Promise.allSettled(keys.map(call));
      return ends.filter(({ status }) => status === 'rejected').map(({ reason }) => reason.message);
    };
    assert.deepEqual(await failures((key) => cache.set(key, key)), []);
    const reads = failures((key) => cache.get(key));
    await nodes[0][Symbol.asyncDispose]();
    assert.deepEqual(await reads, []);
    for (let round = 0; round < 3; round++) {
      assert.deepEqual(await failures((key) => cache.get(key)), []);
      assert.deepEqual(await failures((key) => cache.set(key, key)), []);
    }
  }));
