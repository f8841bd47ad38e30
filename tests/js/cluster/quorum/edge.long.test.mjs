/**
 * The entry point for edge workers, run in Node. If the nodes are reached by requests, the calls of
 * each turn of the event loop get their own coordinator.
 */
import assert from 'node:assert/strict';
import { register } from 'node:module';

import '../../../lib/untracked.mjs';
import { post, TOKEN } from '../../../lib/cluster/node-clients.mjs';
import { fakeEdge } from '../../../lib/edge.mjs';
import { collectGarbage } from '../../../lib/garbage.mjs';
import { loadFresh } from '../../../lib/package.mjs';
import { amount } from '../../../lib/random.mjs';
import { elapse, timeOf, virtualTest as test } from '../../../lib/time/virtual-time.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';
import { until } from '../../../lib/wait.mjs';

/** A module hook that compiles imported `.wasm` files, as workerd and bundlers do. */
const HOOK = `
export async function load(url, context, next) {
  if (!url.endsWith('.wasm')) return next(url, context);
  const source = 'import { readFileSync } from "node:fs";' +
    'export default new WebAssembly.Module(readFileSync(new URL(import.meta.url)));';
  return { format: 'module', shortCircuit: true, source };
}`;
register(`data:text/javascript,${encodeURIComponent(HOOK)}`);
fakeEdge();
const { CacheNode, DistributedCache } = await loadFresh('cluster-workerd.js');

/** Returns a node with this id behind a request transport, which fails while `isDown`. */
function startNode(t, id) {
  const node = new CacheNode({ id, tokens: [TOKEN] });
  t.after(() => node[Symbol.asyncDispose]());
  const self = { id, isDown: false, delayMs: 0 };
  const request = async (body) => {
    if (self.isDown) throw new Error('down');
    if (self.delayMs > 0) await elapse(self.delayMs);
    return post(node, body);
  };
  return Object.assign(self, { address: { request } });
}

/** Resolves with a cache that is connected to these nodes. */
async function connect(t, nodes, options) {
  const addresses = nodes.map(({ address, id }) => ({ address, id }));
  const cache = new DistributedCache({ nodes: addresses, ...options });
  t.after(() => cache.close());
  await cache.connect();
  return cache;
}

const stateOf = (cache, at = 0) => cache.nodes[at].state;

test('nodes that are up are not reported as down while requests run', async (t) => {
  const node = startNode(t, 'a');
  const cache = await connect(t, [node]);
  node.delayMs = 5;
  const calls = [];
  for (let at = 0; at < 5; at++) {
    calls.push(cache.get('k'));
    assert.equal(stateOf(cache), 'up', 'in the turn of a call');
    await turn();
    assert.equal(stateOf(cache), 'up', 'while calls wait');
  }
  await Promise.all(calls);
  assert.equal(stateOf(cache), 'up');
});

test('later calls send pending deletes, since a timer would end with its request', async (t) => {
  const node = startNode(t, 'a');
  const background = [];
  const waitUntil = (work) => background.push(work);
  const cache = await connect(t, [node], { whenUnavailable: 'load', waitUntil });
  const other = await connect(t, [node]);
  cache.on('error', () => {});
  await cache.set('k', 'old');
  node.isDown = true;
  assert.equal(await cache.delete('k'), false);
  assert.equal(await timeOf(() => background[0]), 5000);
  node.isDown = false;
  await elapse(10_000);
  assert.equal(await other.get('k'), 'old');
  assert.equal(await cache.get('k'), undefined);
  await Promise.all(background);
  assert.deepEqual([await other.get('k'), cache.getStats().debts], [undefined, 0]);
});

test('waitUntil and close send a pending delete without a later call', async (t) => {
  const node = startNode(t, 'a');
  const background = [];
  const waitUntil = (work) => background.push(work);
  const cache = await connect(t, [node], { whenUnavailable: 'load', waitUntil });
  const other = await connect(t, [node]);
  cache.on('error', () => {});
  const deleteInOutage = async () => {
    await other.set('k', 'old');
    node.isDown = true;
    await cache.delete('k');
  };
  const recover = () => elapse(1000).then(() => (node.isDown = false));

  await deleteInOutage();
  await Promise.all([...background, recover()]);
  assert.equal(await other.has('k'), false);

  await deleteInOutage();
  await Promise.all(background);
  await Promise.all([cache.close(), recover()]);
  assert.equal(await other.has('k'), false);
});

test('a call that contacts no node does not change the state of the nodes', async (t) => {
  const node = startNode(t, 'a');
  const cache = await connect(t, [node]);
  const loading = deferred();
  const load = cache.getOrSet('k', () => loading.promise);
  await elapse(20);
  assert.deepEqual(await cache.replicas('k'), ['a']);
  await turn();
  assert.equal(stateOf(cache), 'up');
  loading.resolve(1);
  assert.equal(await load, 1);
});

test('a node that is back is asked again, however short the requests are', async (t) => {
  const nodes = ['a', 'b', 'c'].map((id) => startNode(t, id));
  const cache = await connect(t, nodes);
  nodes[1].isDown = true;
  await until('b is down', async () => (await cache.set('k', 1), stateOf(cache, 1) !== 'up'));
  nodes[1].isDown = false;
  const isUp = async () => (await cache.set('k', 2), stateOf(cache, 1) === 'up');
  assert.ok((await timeOf(() => until('b is up', isUp))) < 5_000);
});

test('loads whose requests were cancelled keep no buffers', async (t) => {
  const cache = await connect(t, [startNode(t, 'a')]);
  const loads = amount(100, 400);
  const before = process.memoryUsage().arrayBuffers;
  for (let at = 0; at < loads; at++) {
    // Simulates a cancelled request, whose Promises never settle.
    cache.getOrSet(`k${at}`, () => new Promise(() => {})).catch(() => undefined);
    await turn();
  }
  const kept = process.memoryUsage().arrayBuffers - before;
  assert.ok(kept < 12_500 * loads, `${kept} bytes`);
});

test('a load whose request was cancelled is forgotten', async (t) => {
  const cache = await connect(t, [startNode(t, 'a')]);
  let signal;
  const load = (context) => {
    signal = new WeakRef(context.signal);
    return new Promise(() => {});
  };
  cache.getOrSet('k', load).catch(() => undefined);
  await elapse(50);
  const isGone = () => (collectGarbage(), signal.deref() === undefined);
  assert.ok((await timeOf(() => until('the load is collected', isGone))) < 5_000);
});

test('closing the cache ends loads', async (t) => {
  const cache = await connect(t, [startNode(t, 'a')]);
  let signal;
  const load = cache.getOrSet('k', (context) => {
    ({ signal } = context);
    return elapse(1_000);
  });
  await elapse(50);
  await Promise.all([assert.rejects(load, { code: 'ERR_CACHE_CLOSED' }), cache.close()]);
  assert.ok(signal.aborted);
});

test('getStats keeps the counts of hundreds of concurrent requests', async (t) => {
  const nodes = ['a', 'b', 'c'].map((id) => startNode(t, id));
  const cache = await connect(t, nodes, { timeout: '5s' });
  nodes[1].isDown = true;
  nodes[0].delayMs = 500;
  const calls = [];
  for (let at = 0; at < 300; at++) {
    calls.push(cache.set(`k${at}`, at));
    await turn();
  }
  await Promise.all(calls);
  const { hints } = cache.getStats();
  assert.equal(hints, 300);
});

test('callers join a running loader if the nodes are not asked by requests', async (t) => {
  const node = new CacheNode({ id: 'a' });
  const { port1, port2 } = new MessageChannel();
  node.attach(port2);
  const cache = new DistributedCache({ nodes: [{ address: port1, id: 'a' }], timeout: '1s' });
  t.after(async () => {
    await cache.close();
    port1.close();
    await node[Symbol.asyncDispose]();
  });
  let loads = 0;
  const load = async () => {
    loads++;
    await elapse(2_500);
    return loads;
  };
  const first = cache.getOrSet('k', load);
  await elapse(50);
  assert.deepEqual(await Promise.all([first, cache.getOrSet('k', load)]), [1, 1]);
});

test('callers join a running loader in the bundle that has only one coordinator', async (t) => {
  const plain = await loadFresh('cluster.js');
  const { id, address } = startNode(t, 'a');
  const cache = new plain.DistributedCache({ nodes: [{ id, address }] });
  t.after(() => cache.close());
  const first = cache.getOrSet('k', () => elapse(500).then(() => 'first'));
  await elapse(50);
  assert.deepEqual(await Promise.all([first, cache.getOrSet('k', assert.fail)]), [
    'first',
    'first',
  ]);
});

test('invalidateTags keeps a running load from being stored', async (t) => {
  const cache = await connect(t, [startNode(t, 'a')]);
  const loader = () => cache.invalidateTags('t').then(() => 'outdated');
  assert.equal(await cache.getOrSet('k', loader, { tags: ['t'] }), 'outdated');
  assert.equal(await cache.get('k'), undefined);
});

test('set and getOrSet rewrite tag markers on a node that restarted empty', async (t) => {
  const nodes = ['a', 'b', 'c'].map((id) => startNode(t, id));
  const earlier = await connect(t, nodes);
  await earlier.set('old', 1, { tags: ['set', 'loaded'], ttl: '8h' });
  await earlier.set('brief', 1, { tags: ['extended'], ttl: '1m' });
  nodes[0] = startNode(t, 'a');
  const cache = await connect(t, nodes);
  await elapse(10_000);
  await cache.set('set', 1, { tags: ['set'] });
  await cache.getOrSet('loaded', () => 2, { tags: ['loaded'] });
  await cache.set('extended', 3, { tags: ['extended'], ttl: '8h' });
  await elapse(100);
  nodes[1].isDown = true;
  assert.deepEqual([await cache.get('set'), await cache.get('loaded')], [1, 2]);
  assert.equal(await cache.get('extended'), 3);
});
