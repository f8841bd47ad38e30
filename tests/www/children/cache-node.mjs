/** Runs a `CacheNode` as a child process. Arguments: port, id, allowed origin, optional token. */
import { load } from '../../lib/package.mjs';

const { CacheNode } = await load('tidecache/cluster');
const [port, id, origin, token] = process.argv.slice(2);
const node = new CacheNode({
  id,
  origins: [origin],
  ...(token !== undefined && { tokens: [token] }),
});
const { url } = await node.listen({ host: '127.0.0.1', port: Number(port) });
console.log(url);
