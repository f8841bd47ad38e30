/** `tidecache/cluster`: listening nodes with every option, and their errors. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';

import {
  CacheConnectionError,
  CacheError,
  CacheKeyError,
  CacheNode,
  CacheQuorumError,
  DistributedCache,
  EvictionPolicy,
} from 'tidecache/cluster';
import type {
  CacheNodeOptions,
  CacheNodeStats,
  ListenOptions,
  NodeAddressInfo,
  NodeCause,
  PlatformResponse,
  QuorumFailure,
  WebSocketConstructor,
} from 'tidecache/cluster';

const ws = createRequire(import.meta.url)('ws') as { WebSocket: WebSocketConstructor };
const options: CacheNodeOptions = {
  id: 'a',
  epoch: 2,
  maxEntries: 1_000,
  maxWeight: 2 ** 20,
  evictionPolicy: EvictionPolicy.S3FIFO,
  maxTtl: '1h',
  maxTimeout: '1m',
  maxDrift: '500ms',
  maxConnections: 100,
  tokens: ['secret'],
  origins: ['https://app.example'],
};
const node = new CacheNode(options);
await node.start();
assert.deepEqual([node.id, node.epoch, typeof node.websocket], ['a', 2, 'object']);
const listening: ListenOptions = { host: '127.0.0.1', port: 0, ws };
const { url, webSocket }: NodeAddressInfo = await node.listen(listening);
assert.deepEqual([webSocket, url.startsWith('ws://127.0.0.1:')], [true, true]);

// One client uses WebSocket, and the other HTTP
const port = Number(new URL(url).port);
const common = { epoch: 2, timeout: '1m', maxTtl: '1h', defaultTtl: '1m' } as const;
const token = async () => 'secret';
const WebSocket = ws.WebSocket;
const bySocket = new DistributedCache<number>({ ...common, nodes: [url], token, WebSocket });
const byHttp = new DistributedCache<number>({
  ...common,
  nodes: [{ address: new URL(url.replace('ws:', 'http:')), id: `127.0.0.1:${port}` }],
  token: 'secret',
});
assert.equal(await bySocket.set('a', 1), true);
assert.equal(await byHttp.get('a'), 1);
const stats: CacheNodeStats = node.getStats();
const { entries, gone, connections, turnedAway, commands, wrongLogins, hits, misses } = stats;
assert.deepEqual([entries, gone, turnedAway, wrongLogins, hits, misses], [1, 0, 0, 0, 1, 0]);
assert.ok(connections >= 1 && commands >= 2);
assert.deepEqual([stats.pushes, stats.pushesSkipped], [0, 0]);
const health: PlatformResponse = await node.fetch(new Request('http://node/healthz'), {});
assert.equal((health as Response).status, 200);

/** Creates a client whose `get` must fail, and resolves with the error code for each node. */
async function codesOf(address: string, more: object): Promise<unknown[]> {
  const client = new DistributedCache<number>({ ...common, nodes: [address], ...more });
  const error: unknown = await client.get('a').catch((reason: unknown) => reason);
  await client.close();
  assert.ok(error instanceof CacheQuorumError && error instanceof CacheConnectionError);
  assert.deepEqual(
    [error.code, error.operation, error.indeterminate],
    ['ERR_CACHE_QUORUM', 'read', false],
  );
  assert.deepEqual([error.required, error.received, error.causes.length], [1, 0, 1]);
  return (error.cause as AggregateError).errors.map((one: CacheConnectionError) => one.code);
}
const address = url.replace('ws:', 'http:');
assert.deepEqual(await codesOf(address, { token: 'wrong' }), ['ERR_CACHE_AUTH']);
// This call ends at its timeout. If a busy node has not answered by then, double the timeout.
let codes: unknown[] = ['ERR_CACHE_CONNECTION'];
for (let timeout = 500; codes[0] === 'ERR_CACHE_CONNECTION' && timeout < 60_000; timeout *= 2) {
  codes = await codesOf(address, { token, epoch: 1, timeout });
}
assert.deepEqual(codes, ['ERR_CACHE_EPOCH']);

// A proxy that forwards handshakes, but answers reads with 503
const busy = createServer(async (request, response) => {
  const { authorization = '' } = request.headers;
  const headers = { authorization, 'content-type': 'application/vnd.tidecache.resp3' };
  const body = Buffer.concat(await request.toArray());
  const isGreeting = !body.includes('TC.GET');
  const answer =
    isGreeting && (await fetch(address + request.url, { method: 'POST', headers, body }));
  response.writeHead(answer ? answer.status : 503);
  response.end(answer ? new Uint8Array(await answer.arrayBuffer()) : '');
});
busy.listen(0, '127.0.0.1');
await once(busy, 'listening');
const { port: busyPort } = busy.address() as AddressInfo;
assert.deepEqual(await codesOf(`http://127.0.0.1:${busyPort}`, { token }), ['ERR_CACHE_BUSY']);
busy.closeAllConnections();
busy.close();

// The causes of a quorum failure, constructed as a user's own test would
const states: NodeCause['state'][] = [
  'timeout',
  'pending',
  'refused',
  'open',
  'busy',
  'auth',
  'clock',
  'epoch',
];
const causes: NodeCause[] = states.map((state) => ({ node: 'a', state, ms: 1 }));
const failure: QuorumFailure = { operation: 'write', required: 2, received: 1, causes };
const made = new CacheQuorumError(failure, { key: 'k' });
assert.deepEqual([made.indeterminate, made.causes, made.key], [true, causes, 'k']);
assert.deepEqual([causes[0]?.node, causes[0]?.state, causes[0]?.ms], ['a', 'timeout', 1]);
assert.deepEqual(
  (made.cause as AggregateError).errors.map(({ code }) => code),
  [
    ...Array.from({ length: 4 }, () => 'ERR_CACHE_CONNECTION'),
    'ERR_CACHE_BUSY',
    'ERR_CACHE_AUTH',
    'ERR_CACHE_CLOCK',
    'ERR_CACHE_EPOCH',
  ],
);
const one = new CacheConnectionError('ERR_CACHE_CONNECTION', 'no', { node: 'a', cause: made });
assert.deepEqual([one.node, one.cause instanceof CacheError], ['a', true]);
await assert.rejects(bySocket.get('x'.repeat(2_000)), (error) => {
  return error instanceof CacheKeyError && error.code === 'ERR_CACHE_TOO_LARGE';
});

// Changing the epoch: the node drops its entries, and the client switches too
await node.reconfigure(3);
await bySocket.reconfigure([url], 3);
assert.deepEqual([node.epoch, await bySocket.get('a')], [3, undefined]);
await bySocket.close();
await byHttp.close();
await node[Symbol.asyncDispose]();
