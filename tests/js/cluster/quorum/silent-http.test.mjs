/** A request of `fetch` keeps a process alive, so an idle client pauses between its greetings. */
import assert from 'node:assert/strict';

import { load } from '../../../lib/package.mjs';
import { elapse, virtualTest as test } from '../../../lib/time/virtual-time.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');

/** Returns a cache on three HTTP nodes, which do not respond while `network.isSilent`. */
function open(t) {
  const nodes = [1, 2, 3].map(() => new CacheNode({ tokens: ['secret'] }));
  const network = { isSilent: false, underWay: 0 };
  t.mock.method(globalThis, 'fetch', (url, init) => {
    if (!network.isSilent) return nodes[new URL(url).port - 1].fetch(new Request(url, init));
    network.underWay++;
    return new Promise((_resolve, reject) => {
      init.signal.addEventListener('abort', () => {
        network.underWay--;
        reject(init.signal.reason);
      });
    });
  });
  const cache = new DistributedCache({
    nodes: [1, 2, 3].map((port) => `http://127.0.0.1:${port}`),
    token: 'secret',
    logger: { error() {} },
  });
  t.after(() => cache.close().then(() => nodes.map((node) => node[Symbol.asyncDispose]())));
  return { cache, network };
}

for (const wasConnected of [false, true]) {
  test(`no request is open soon after the wait for a delete: ${wasConnected}`, async (t) => {
    const { cache, network } = open(t);
    if (wasConnected) await cache.connect();
    network.isSilent = true;
    await assert.rejects(cache.delete('k'), { code: 'ERR_CACHE_QUORUM' });
    await elapse(5000);
    for (let ms = 0; ms < 3000 && network.underWay > 0; ms += 10) await elapse(10);
    assert.equal(network.underWay, 0);

    network.isSilent = false;
    await elapse(15_000);
    const states = cache.nodes.map(({ state }) => state);
    assert.deepEqual(states, ['up', 'up', 'up'], 'an idle client still finds its nodes');
  });
}
