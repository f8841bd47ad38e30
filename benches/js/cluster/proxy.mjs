/**
 * A TCP proxy in front of each node, which can delay the node's responses. It runs in a separate
 * process, so that its work adds no latency to the client or the nodes.
 *
 * The arguments are the ports of the nodes. It sends `{ ports }` with its own ports in the same
 * order. The message `{ late: [ms, ...] }` sets the delay of each node's responses.
 */
import { TcpProxy } from '../../../tests/lib/proxy.mjs';

const nodes = process.argv.slice(2).map(Number);
const proxies = await Promise.all(nodes.map((port) => TcpProxy.start(port)));

process.on('message', ({ late }) => {
  for (const [at, proxy] of proxies.entries()) proxy.down.delayMs = late[at];
});
process.on('disconnect', () => process.exit());
process.send({ ports: proxies.map(({ port }) => port) });
