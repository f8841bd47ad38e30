/** A second process on the same cache. It runs the calls that its parent sends, and replies. */

import { DistributedCache } from 'tidecache/cluster';
import { natsEngine } from 'tidecache/nats';

import { repeated } from './repeated.mjs';

const [servers, bucket] = process.argv.slice(2);
const engine = natsEngine({ servers: servers.split(','), bucket });
const cache = new DistributedCache({ engine, timeout: '1m' });

process.on('message', async ([method, ...args]) => {
  if (method === 'close') {
    await cache.close();
    process.disconnect();
    return;
  }
  const call = (name, ...rest) => cache[name](...rest);
  process.send(
    await (method === 'repeated' ? repeated(() => call(...args)) : call(method, ...args)),
  );
});
process.on('disconnect', () => process.exit());
process.send('ready');
