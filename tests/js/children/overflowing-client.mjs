/** Starts reads of a cluster close to a stack overflow, and prints their outcomes. */
import { nearTheEnd, withRoom } from '../../lib/caches/overflows.mjs';
import { load } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const { CacheNode, DistributedCache } = await load('tidecache/cluster');

const node = new CacheNode({ id: 'a', maxTimeout: LONG_TIMEOUT_MS });
const { port1, port2 } = new MessageChannel();
node.attach(port1);
const nodes = [{ address: port2, id: 'a' }];
const cache = new DistributedCache({ nodes, defaultTtl: '1h', timeout: LONG_TIMEOUT_MS });
await cache.set('key', 'value');

const reads = [];
const read = () => reads.push(cache.get(`key ${reads.length}`));
// Compiling needs much more stack than a call does.
read();
await reads.pop();
const rooms = Array.from({ length: 500 }, (_, at) => (at < 300 ? 2 * at : 60 * (at - 290)));
nearTheEnd(() => rooms.map((room) => withRoom(room, read)));

const results = await Promise.allSettled(reads);
const hasOverflowed = results.some(({ reason }) => reason instanceof RangeError);
const hasAnswered = results.at(-1).status === 'fulfilled';
console.log(JSON.stringify({ hasOverflowed, hasAnswered, later: await cache.get('key') }));
await Promise.all([cache, node].map((one) => one[Symbol.asyncDispose]()));
