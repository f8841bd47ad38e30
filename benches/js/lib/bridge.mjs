/**
 * A typical WebSocket-to-Redis bridge for browser clients. Each WebSocket gets a Redis connection,
 * and bytes pass unchanged in both directions. `node bridge.mjs PORT-OF-REDIS` prints the port that
 * it listens on.
 */
import net from 'node:net';

import { WebSocketServer } from 'ws';

const port = Number(process.argv[2]);
const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: false });
server.on('listening', () => console.log(server.address().port));
server.on('connection', (page) => {
  const redis = net.connect({ host: '127.0.0.1', port, noDelay: true });
  page.on('message', (bytes) => redis.write(bytes));
  redis.on('data', (bytes) => page.send(bytes));
  page.on('close', () => redis.destroy());
  redis.on('close', () => page.close());
});
