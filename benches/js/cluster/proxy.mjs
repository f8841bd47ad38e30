/**
 * A TCP proxy before each node, whose answers it can make late. A process of its own, so that its
 * work is nobody's latency.
 *
 * Takes the ports of the nodes as arguments and sends `{ ports }`, its own in the same order; takes
 * `{ late: [ms, ...] }`, how much later the answers of each node arrive from now on.
 */
import { TcpProxy } from '../../../tests/lib/proxy.mjs';

const nodes = process.argv.slice(2).map(Number);
const proxies = await Promise.all(nodes.map((port) => TcpProxy.start(port)));

process.on('message', ({ late }) => {
  for (const [at, proxy] of proxies.entries()) proxy.down.delayMs = late[at];
});
process.on('disconnect', () => process.exit());
process.send({ ports: proxies.map(({ port }) => port) });
