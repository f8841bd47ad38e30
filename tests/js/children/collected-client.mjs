/** Drops clients without closing them, and prints the node's connections before and after a GC. */
import { patientClient } from '../../lib/cluster/in-process.mjs';
import { load } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const { CacheNode } = await load('tidecache/cluster');
const { TTLCache } = await load();

const node = new CacheNode({ id: 'a', maxTimeout: LONG_TIMEOUT_MS });
const { url } = await node.listen();

async function use() {
  const near = new TTLCache({ maxSize: 10 });
  const codec = {
    encode: (value) => new TextEncoder().encode(JSON.stringify(value)),
    decode: (bytes) => JSON.parse(new TextDecoder().decode(bytes)),
  };
  const cache = patientClient({ nodes: [url], near, codec });
  // A reference cycle, as in a class that is a codec and also holds the cache.
  codec.cache = cache;
  cache.on('node', () => undefined);
  await cache.set('k', 1);
  await cache.get('k', undefined, { consistency: 'one' });
}

for (let at = 0; at < 20; at++) await use();
const before = node.getStats().connections;
await until('the node has lost them', () => (globalThis.gc(), node.getStats().connections === 0));
console.log(JSON.stringify({ before, after: node.getStats().connections }));
process.exit();
