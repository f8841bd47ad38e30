/** `tidecache/cluster`: a client of three nodes in the same process. */
import assert from 'node:assert/strict';

import { TTLCache } from 'tidecache';
import {
  CacheLoadError,
  CacheNode,
  CacheSerializationError,
  DistributedCache,
} from 'tidecache/cluster';
import type {
  CallOptions,
  Codec,
  Consistency,
  DistributedEvents,
  DistributedOptions,
  DistributedStats,
  Duration,
  Entry,
  Key,
  Loader,
  LoadOptions,
  NearStore,
  NodeAddress,
  NodeHealth,
  NodeOptions,
  Operations,
  PortLike,
  ReadOptions,
  Transport,
  Version,
  WriteOptions,
} from 'tidecache/cluster';

const nodes = ['a', 'b', 'c'].map((id) => new CacheNode({ id, maxTimeout: '1m' }));
const ports: { close(): void }[] = [];

/** Connects a `MessageChannel` to a node, and returns its other port as the node's address. */
function address(node: CacheNode): NodeOptions {
  const { port1, port2 } = new MessageChannel();
  ports.push(port1, port2);
  node.attach(port2);
  const port: PortLike = port1;
  assert.equal(typeof port.postMessage, 'function');
  return { address: port, id: node.id, weight: 1, zone: node.id };
}

const copies = new TTLCache<unknown>();
const near: NearStore<unknown> = {
  get: (key) => copies.get(key),
  set: (key, value, ttl) => copies.set(key, value, ttl),
  delete: (key) => copies.delete(key),
  clear: () => copies.clear(),
};
const defaultTtl: Duration = '10m';
const options: DistributedOptions<unknown> = {
  nodes: nodes.map(address),
  epoch: 1,
  defaultTtl,
  replicationFactor: 3,
  readQuorum: 2,
  writeQuorum: 2,
  readRepair: 'blocking',
  hedge: false,
  timeout: '1m',
  maxTtl: '1h',
  near,
};
const cache = new DistributedCache<unknown>(options);
const seen: DistributedEvents['node'][] = [];
const end = cache.on('node', (node) => seen.push(node));
await cache.connect({ signal: AbortSignal.timeout(60_000) });
end();
assert.ok(seen.some(({ id, state }) => ['a', 'b', 'c'].includes(id) && state === 'up'));
const health: readonly NodeHealth[] = cache.nodes;
assert.deepEqual(
  health.map(({ id }) => id),
  ['a', 'b', 'c'],
);
assert.ok(health.some(({ state }) => state === 'up'));
assert.ok(health.every(({ rttMs }) => rttMs >= 0));

// Reads and writes
const call: CallOptions = { timeout: '1m', signal: new AbortController().signal };
const consistency: Consistency = 'quorum';
const read: ReadOptions = { ...call, consistency };
const write: WriteOptions = { ...call, ttl: '1m' };
const store: Operations<unknown> = cache;
assert.equal(await store.set('ada', new Map([['name', 'Ada']])), true);
assert.deepEqual(await cache.get('ada'), new Map([['name', 'Ada']]));
assert.equal(await cache.get('nobody', null, read), null);
assert.equal(await cache.set('alan', 1, write), true);
assert.deepEqual([await cache.has('alan', read), await cache.has('x')], [true, false]);
const entry: Entry<unknown> | undefined = await cache.getEntry('alan', read);
assert.ok(entry);
assert.deepEqual([entry.key, entry.value, entry.state, entry.tags], ['alan', 1, 'fresh', []]);
assert.ok(entry.expiresAt - entry.createdAt <= 60_000);
const version: Version = entry.version;
assert.equal(await cache.touch('alan', '2m', call), true);
assert.equal(await cache.get('alan', undefined, { consistency: 'one' }), 1);
assert.equal(await cache.get('alan', undefined, { consistency: 'all' }), 1);
await cache.setMany({ a: 1, b: 2 });
await cache.setMany([['c', 3]], write);
const keys: Key[] = ['a', 'x'];
assert.deepEqual(
  await cache.getMany(keys, read),
  new Map([
    ['a', 1],
    ['x', undefined],
  ]),
);
assert.equal(await cache.deleteMany(['a', 'b', 'x'], call), 2);
assert.equal(await cache.delete('c', call), true);
assert.deepEqual([...(await cache.replicas('ada'))].sort(), ['a', 'b', 'c']);

// Loads
const loader: Loader<unknown> = (context) => {
  assert.deepEqual([context.key, context.stale, context.background], ['grace', undefined, false]);
  assert.equal(context.signal.aborted, false);
  context.setOptions({ ttl: '1m' });
  return 'Grace';
};
const { signal } = new AbortController();
const loading: LoadOptions<unknown> = { ttl: '5m', timeout: '1m', shouldCache: () => true, signal };
assert.equal(await cache.getOrSet('grace', loader, loading), 'Grace');
assert.equal(await cache.getOrSet('grace', () => assert.fail()), 'Grace');
const skipped = await cache.getOrSet('skipped', ({ skip }) => {
  skip();
  return 1;
});
assert.deepEqual([skipped, await cache.has('skipped')], [1, false]);
const never = () => new Promise<never>(() => undefined);
await assert.rejects(cache.getOrSet('slow', never, { timeout: 1 }), (error) => {
  return error instanceof CacheLoadError && error.code === 'ERR_CACHE_LOAD_TIMEOUT';
});

// Unsupported operations, and values that cannot be sent
const unsupported = { code: 'ERR_CACHE_UNSUPPORTED' };
await assert.rejects(cache.compareAndSet('alan', version, 2), unsupported);
await assert.rejects(cache.set('alan', 2, { ifAbsent: true }), unsupported);
await assert.rejects(cache.set('alan', 2, { ifVersion: version }), unsupported);
await assert.rejects(
  cache.set('f', () => 1),
  (error) => {
    return error instanceof CacheSerializationError && error.code === 'ERR_CACHE_SERIALIZATION';
  },
);
await assert.rejects(cache.set('big', 'x'.repeat(2 ** 20 + 1)), { code: 'ERR_CACHE_TOO_LARGE' });
await assert.rejects(cache.get('\ud800'), { code: 'ERR_CACHE_INVALID_KEY' });

// Statistics
const stats: DistributedStats = cache.getStats();
const { hits, misses, hitRate, loads, loadErrors, coalesced, nearHits, unstored } = stats;
assert.deepEqual([hits > 4, misses > 3, hitRate > 0 && hitRate < 1], [true, true, true]);
assert.deepEqual([loads, loadErrors, coalesced, unstored], [3, 1, 0, 0]);
const { repairs, hints, hedges, failovers } = stats;
assert.ok([nearHits, repairs, hints, hedges, failovers].every((count) => count >= 0));

// A custom codec and a custom transport, with one node
const codec: Codec<string> = {
  encode: (value) => new TextEncoder().encode(value),
  decode: (bytes) => new TextDecoder().decode(bytes),
};
const [first] = nodes as [CacheNode];
const transport: Transport = {
  async request(frame, { signal }) {
    const headers = { 'content-type': 'application/vnd.tidecache.resp3' };
    const init = { method: 'POST', body: frame as Uint8Array<ArrayBuffer>, headers, signal };
    const response = (await first.fetch(new Request('http://node/v1/frames', init))) as Response;
    return new Uint8Array(await response.arrayBuffer());
  },
  onPush: () => undefined,
  [Symbol.asyncDispose]: async () => undefined,
};
const own: NodeAddress = transport;
const texts = new DistributedCache<string>({ nodes: [{ address: own, id: 'a' }], codec });
assert.equal(await texts.set('own', 'text'), true);
assert.equal(await texts.get('own'), 'text');

// Clearing and closing
await cache.clear(call);
assert.equal(await cache.has('ada'), false);
await texts[Symbol.asyncDispose]();
await cache.close();
await assert.rejects(cache.get('ada'), { code: 'ERR_CACHE_CLOSED' });
for (const port of ports) {
  port.close();
}
for (const node of nodes) {
  await node[Symbol.asyncDispose]();
}
assert.equal(DistributedCache.name, 'DistributedCache');
