/** A node in JavaScript in a process of its own. Arguments: its port, its id, an origin, a token. */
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
