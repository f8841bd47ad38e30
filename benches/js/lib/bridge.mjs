/**
 * What people put before a Redis for pages: each WebSocket has a connection to it, and bytes go
 * both ways as they are. `node bridge.mjs PORT-OF-REDIS` prints the port that it listens to.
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
