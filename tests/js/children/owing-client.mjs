/** Queues deletes for a node that never answers, and should exit without a `close`. */
import { load } from '../../lib/package.mjs';
import { letTimePass } from '../../lib/wait.mjs';

const { DistributedCache } = await load('tidecache/cluster');

// Unlike a real port, it does not keep the process alive by itself.
const silent = Object.assign(new EventTarget(), { postMessage() {} });
const cache = new DistributedCache({
  nodes: [{ id: 'a', address: silent }],
  timeout: 300,
  whenUnavailable: 'load',
  logger: { error() {} },
});
await cache.deleteMany(['a', 'b', 'c']);
await letTimePass(100);
// The probe of this read is still running when the first retries of the deletes begin.
await cache.get('a');
process.on('exit', () => {
  console.log(JSON.stringify({ debts: cache.getStats().debts }));
});
