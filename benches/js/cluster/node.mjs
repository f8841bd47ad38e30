/**
 * One node of the benchmarked cluster: a process that listens on a socket, or a thread that uses
 * its message port. The process answers each message with its CPU usage, and exits with its parent.
 */
import { parentPort, workerData } from 'node:worker_threads';

const { CacheNode } = await import(process.env.TIDECACHE_BENCH_CLUSTER);

if (parentPort === null) {
  const { port, ...options } = JSON.parse(process.argv[2]);
  const node = new CacheNode(options);
  const { url } = await node.listen({ port });
  process.on('message', () => process.send({ usage: process.cpuUsage() }));
  process.on('disconnect', () => process.exit());
  process.send({ url });
} else {
  new CacheNode(workerData).attach(parentPort);
}
