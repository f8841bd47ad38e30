/** Has clients of nodes that are not there, comes to its end, and says which timers held it. */
import { load } from '../../lib/package.mjs';

const { DistributedCache } = await load('tidecache/cluster');

let isAtEnd = false;
let longestMs = 0;
const { setTimeout } = globalThis;
globalThis.setTimeout = (callback, ms, ...words) => {
  const timer = setTimeout(() => {
    if (isAtEnd && timer.hasRef()) longestMs = Math.max(longestMs, ms);
    callback(...words);
  }, ms);
  return timer;
};

async function fail(address) {
  const cache = new DistributedCache({ nodes: [address], timeout: '100ms' });
  // Long enough for the pauses between two attempts to be seconds.
  for (let at = 0; at < 30; at++) await cache.get('k').catch(() => undefined);
}

await Promise.all(['ws://127.0.0.1:9', 'http://127.0.0.1:9'].map(fail));
isAtEnd = true;
process.on('exit', () => {
  console.log(JSON.stringify({ longestMs }));
});
