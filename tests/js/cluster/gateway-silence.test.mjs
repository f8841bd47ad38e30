/** When a client leaves a silent gateway, in virtual time. tests/engines has real gateways. */
import assert from 'node:assert/strict';
import { once } from 'node:events';

import { WebSocket, WebSocketServer } from 'ws';

import { load, loadFresh } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { DistributedCache } = await load('tidecache/cluster');
const { redisEngine } = await loadFresh('redis.js');

/** Starts a gateway without entries. With `isStalled` it answers only the greeting. */
async function startGateway(t) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  t.after(() => server.close());
  await once(server, 'listening');
  const gateway = { url: `ws://127.0.0.1:${server.address().port}`, connections: 0 };
  server.on('connection', (socket) => {
    gateway.connections++;
    socket.on('message', (command) => {
      if (!command.includes('TC.FETCH')) socket.send(Buffer.from('%0\r\n'));
      else if (!gateway.isStalled) socket.send(Buffer.from('*1\r\n_\r\n'));
    });
  });
  return gateway;
}

async function withClient(gateways, work) {
  const engine = redisEngine({ url: gateways.map(({ url }) => url), WebSocket });
  const cache = new DistributedCache({ engine, timeout: 1000 });
  try {
    await cache.connect();
    await work(cache);
  } finally {
    await cache.close();
  }
}

test('a client keeps a fast gateway, and fails over from an unresponsive one', async (t) => {
  const [first, second] = [await startGateway(t), await startGateway(t)];
  await withClient([first, second], async (cache) => {
    await elapse(3000);
    assert.deepEqual([first.connections, second.connections], [1, 0]);
    first.isStalled = true;
    const ms = await timeOf(async () => assert.equal(await cache.get('k', 'miss'), 'miss'));
    assert.ok(ms >= 500 && ms < 600, `${ms} ms`);
  });
});

test('while the engine stalls, a client connects at most every 2 s', async (t) => {
  const gateway = await startGateway(t);
  gateway.isStalled = true;
  await withClient([gateway], async (cache) => {
    for (let second = 0; second < 9; second++) {
      await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION' });
    }
    assert.equal(gateway.connections, 5);
  });
});
