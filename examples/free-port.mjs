/** Ports for servers that must know them before they start. */
import { once } from 'node:events';
import net from 'node:net';

const given = new Set();

/**
 * Returns a free port, another each time, below those that systems give to outgoing connections,
 * so that none of these takes it before the server does. The one that lies `alsoFree` above it is
 * free, too.
 */
export async function freePort(alsoFree = 0) {
  for (;;) {
    const port = 12_000 + Math.floor(Math.random() * 10_000);
    if (given.has(port)) continue;
    given.add(port);
    if ((await isFree(port)) && (await isFree(port + alsoFree))) return port;
  }
}

async function isFree(port) {
  const server = net.createServer().listen(port, '127.0.0.1');
  // `once` rejects with what the server emits as its error.
  const isOurs = await once(server, 'listening').then(
    () => true,
    () => false,
  );
  if (!isOurs) return false;
  await once(server.close(), 'close');
  return true;
}
