/** When a client leaves a silent gateway, in virtual time. tests/engines has real gateways. */
import assert from 'node:assert/strict';
import { once } from 'node:events';

import { WebSocket, WebSocketServer } from 'ws';

import { load, loadFresh } from '../lib/package.mjs';
import { elapse, timeOf, virtualTest as test } from '../lib/virtual-time.mjs';

const { DistributedCache } = await load('tidecache/cluster');
const { redisEngine } = await loadFresh('redis.js');

/** Starts a gateway without entries, which answers until `isSilent` is set. */
async function startGateway(t) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  t.after(() => server.close());
  await once(server, 'listening');
  const gateway = { url: `ws://127.0.0.1:${server.address().port}`, isSilent: false };
  server.on('connection', (socket) => {
    socket.on('message', (command) => {
      const reply = command.includes('TC.FETCH') ? '*1\r\n_\r\n' : '%0\r\n';
      if (!gateway.isSilent) socket.send(Buffer.from(reply));
    });
  });
  return gateway;
}

for (const [when, before] of Object.entries({
  'on a new connection': () => undefined,
  'on an old connection': () => elapse(3000),
  'after a call with a longer timeout': async (cache) => {
    await elapse(3000);
    await cache.get('other', undefined, { timeout: 5000 });
  },
})) {
  test(`a read goes to the next gateway after half its timeout, ${when}`, async (t) => {
    const gateways = [await startGateway(t), await startGateway(t)];
    const engine = redisEngine({ url: gateways.map(({ url }) => url), WebSocket });
    const cache = new DistributedCache({ engine, timeout: 1000 });
    try {
      await cache.connect();
      await before(cache);
      gateways[0].isSilent = true;
      const ms = await timeOf(async () => assert.equal(await cache.get('k', 'miss'), 'miss'));
      assert.ok(ms >= 500 && ms < 600, `${ms} ms`);
    } finally {
      await cache.close();
    }
  });
}
