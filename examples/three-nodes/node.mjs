/**
 * Runs one node of the cluster as a separate process:
 *
 *     CACHE_TOKEN=secret node examples/three-nodes/node.mjs ID PORT [ORIGIN]...
 */
import process from 'node:process';

// To listen for WebSockets, Node needs the package `ws`.
import { CacheNode } from 'tidecache/cluster';

const [id, port = '0', ...origins] = process.argv.slice(2);
const node = new CacheNode({ id, tokens: [process.env.CACHE_TOKEN], origins, maxTimeout: '1m' });
const { url } = await node.listen({ port: Number(port) });

if (process.send === undefined) {
  console.log(`node ${id} listens at ${url}; Ctrl-C ends it`);
} else {
  // Forked by main.mjs: send the URL to the parent, and exit when the parent does.
  process.send(url);
  process.on('disconnect', () => process.exit());
}
