/** Lost connections to nodes, and many concurrent requests on one connection. */
import assert from 'node:assert/strict';

import { e2e } from '../lib/cluster/world.mjs';
import { Random } from '../lib/random.mjs';
import { until } from '../lib/wait.mjs';

const IDS = ['a', 'b', 'c'];

async function behindProxies(world, options = {}) {
  const proxies = {};
  for (const id of IDS) proxies[id] = await world.proxy(id);
  const cache = world.client({ nodes: world.addresses(proxies), ...options });
  await cache.connect();
  const isUp = () => cache.nodes.every(({ state }) => state === 'up');
  await until('it is up', isUp);
  return { proxies, cache, isUp };
}

e2e('connections that are lost are replaced, one by one and all', {}, async (world, t) => {
  const random = new Random(world.seed);
  const { proxies, cache, isUp } = await behindProxies(world);
  for (let round = 0; round < 6; round++) {
    // One of three connections is lost with many calls in flight, and none of them may fail.
    const proxy = proxies[IDS[round % 3]];
    const before = proxy.connections.length;
    const keys = Array.from({ length: 40 }, (_, at) => `${round}:${at}`);
    const writes = keys.map((key) => cache.set(key, `value of ${key}`));
    proxy.disconnect({ withReset: random.happens(0.5) });
    await Promise.all(writes);
    const reads = keys.map((key) => cache.get(key));
    proxy.disconnect({ withReset: random.happens(0.5) });
    assert.deepEqual(
      await Promise.all(reads),
      keys.map((key) => `value of ${key}`),
    );
    const isReopened = () => proxy.connections.length > before && proxy.openConnections.length > 0;
    await until('the link is replaced', () => isReopened() && isUp());
  }
  const held = await cache.getEntry('5:1');
  const counts = IDS.map((id) => proxies[id].connections.length);
  for (const proxy of Object.values(proxies)) proxy.disconnect();
  const isReplaced = (id, at) => proxies[id].connections.length > counts[at];
  await until('all links are replaced', () => IDS.every(isReplaced) && isUp());
  assert.deepEqual(await cache.getEntry('5:1'), held, 'the nodes have forgotten nothing');
  // The old connections are closed, so that one is left for each node.
  await until('one connection to each is left', () =>
    Object.values(proxies).every(({ openConnections }) => openConnections.length === 1),
  );
  t.diagnostic(`${IDS.map((id) => proxies[id].connections.length)} connections`);
});

e2e('each answer belongs to its key, whatever its size and delay', {}, async (world) => {
  await world.warm();
  const random = new Random(world.seed);
  const { proxies, cache, isUp } = await behindProxies(world);
  const sizes = [0, 1, 50, 4_095, 4_096, 4_097, 20_000, 120_000];
  const values = new Map();
  for (let at = 0; at < 120; at++) {
    const text = `${at}.`;
    values.set(`key ${at}`, text.repeat(Math.ceil(random.pick(sizes) / text.length)) + text);
  }
  await cache.setMany(values);
  const keys = [...values.keys()];
  for (let round = 0; round < 12; round++) {
    for (const proxy of Object.values(proxies)) {
      proxy.down.delayMs = random.below(30);
      proxy.up.delayMs = random.below(30);
    }
    const asked = Array.from({ length: 60 }, () => random.pick(keys));
    const kinds = asked.map(() => random.pick(['one', 'quorum', 'quorum', 'all']));
    const reads = asked.map((key, at) => cache.get(key, undefined, { consistency: kinds[at] }));
    const missing = cache.get(`nobody's ${round}`);
    const key = random.pick(keys);
    const name = `${key} ${round}`;
    const write = cache.set(name, name);
    if (round % 4 === 3) {
      // Only reads with `'all'` may fail now, and no read may get another key's reply.
      proxies[random.pick(IDS)].disconnect();
    }
    for (const [at, result] of (await Promise.allSettled(reads)).entries()) {
      if (result.status === 'fulfilled') {
        // A read with `'one'` may ask a replica that does not have the value yet.
        const isLate = kinds[at] === 'one' && result.value === undefined;
        assert.ok(isLate || result.value === values.get(asked[at]), `${kinds[at]} ${asked[at]}`);
      } else {
        assert.deepEqual([round % 4, result.reason.required], [3, 3], result.reason.message);
      }
    }
    assert.equal(await missing, undefined);
    await write;
    assert.equal(await cache.get(name), name);
    await until('it is up', isUp);
  }
});
