/** A client with a blocked event loop, or with nodes that hang. */
import assert from 'node:assert/strict';

import { withCluster } from '../../../lib/cluster/in-process.mjs';
import { loadSource } from '../../../lib/source.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';

const { startTimeout } = await loadSource('cluster/links/timeout.ts');

/** Declares a test that has its own warm nodes. */
function test(name, work) {
  const warmed = async (cluster) => {
    await cluster.warm();
    await work(cluster);
  };
  virtualTest(name, withCluster({}, warmed));
}

/** Simulates a blocked event loop: virtual time passes, but no timer or message is handled. */
function block(ms) {
  const [now, wall] = [performance.now, Date.now];
  performance.now = () => now() + ms;
  Date.now = () => wall() + ms;
}

/** Returns a client of all nodes, and `setSilent`, which holds back or releases its messages. */
function withSwitch(cluster, options) {
  const network = { isSilent: false, held: [] };
  const nodes = [...cluster.nodes.keys()].map((id) => {
    const [{ far, node }, { address }] = [cluster.silent(id), cluster.address(id)];
    const pass = (data) => () => address.postMessage(data);
    far.on('message', (data) => (network.isSilent ? network.held.push(pass(data)) : pass(data)()));
    address.on('message', (data) => far.postMessage(data));
    return node;
  });
  const setSilent = (isSilent) => {
    network.isSilent = isSilent;
    for (const pass of network.held.splice(0)) pass();
  };
  return { cache: cluster.client({ nodes, ...options }), setSilent };
}

test('calls succeed that were made before or during a block of the event loop', async (cluster) => {
  const [cache, other] = [cluster.client(), cluster.client()];
  await cache.set('held', 1);
  const states = [];
  cache.on('node', ({ state }) => states.push(state));
  const calls = [cache.get('held'), cache.set('new', 2), cache.getOrSet('loaded', () => 3)];
  calls.push(cache.touch('held', '1h'), other.connect());
  for (let at = 0; at < 10; at++) {
    block(150);
    calls.push(cache.has(`missing ${at}`));
  }
  assert.deepEqual(await Promise.all(calls), [
    1,
    true,
    3,
    true,
    undefined,
    ...Array(10).fill(false),
  ]);
  assert.deepEqual([states, cache.getStats().failovers], [[], 0]);
});

virtualTest('a blocked event loop extends a timeout, at most three times', async () => {
  const run = (work) => timeOf(() => new Promise((resolve) => work(startTimeout(1000, resolve))));
  assert.equal(await run(() => {}), 1000);
  assert.equal(await run(() => block(5000)), 6250);
  let timer;
  const blocked = await run(() => (timer = setInterval(block, 100, 5000)));
  clearInterval(timer);
  assert.ok(blocked > 20_000, `${blocked} ms`);
});

test("whenUnavailable: 'load' stops waiting for silent nodes, until they answer", async (cluster) => {
  const { cache, setSilent } = withSwitch(cluster);
  await cache.set('home', 'cached');
  const page = (key) => cache.getOrSet(key, () => 'loaded', { whenUnavailable: 'load' });
  setSilent(true);
  assert.equal(await timeOf(() => Promise.all(['a', 'b', 'c'].map(page))), 1000);
  for (let second = 0; second < 15; second++) {
    assert.equal(await timeOf(() => page('home')), 0);
    await elapse(1000);
  }
  const others = [cache.set('a', 1), cache.delete('b'), cache.getOrSet('c', () => 1)];
  await Promise.all(others.map((call) => assert.rejects(call, { code: 'ERR_CACHE_QUORUM' })));
  setSilent(false);
  const back = () => until('the cache is used', async () => (await page('home')) === 'cached');
  assert.ok((await timeOf(back)) < 1000);
});

virtualTest(
  'one unresponsive node does not make getOrSet bypass the other nodes',
  withCluster({}, async (cluster) => {
    const nodes = [cluster.address('a'), cluster.silent('b').node];
    const cache = cluster.client({ nodes, replicationFactor: 1 });
    const keys = { a: [], b: [] };
    for (let at = 0; at < 30; at++) keys[(await cache.replicas(`k${at}`))[0]].push(`k${at}`);
    const page = (key) => cache.getOrSet(key, () => 'loaded', { whenUnavailable: 'load' });
    await cache.set(keys.a[0], 'cached');
    await Promise.all([...keys.b, keys.a[0]].map(page));
    assert.equal(await page(keys.a[0]), 'cached');
  }),
);
