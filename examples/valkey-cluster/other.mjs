/** A second process on the same cache. It runs the calls that its parent sends, and replies. */
import { openCache, openThrough } from './open.mjs';

// The ports of the servers, or the address of a gateway.
const [where] = process.argv.slice(2);
const { cache, client } = /^ws:/.test(where)
  ? await openThrough(where)
  : await openCache(where.split(',').map(Number));

process.on('message', async ([method, ...args]) => {
  if (method === 'close') {
    await cache.close();
    client?.destroy();
    process.disconnect();
    return;
  }
  process.send(await cache[method](...args));
});
process.on('disconnect', () => process.exit());
process.send('ready');
