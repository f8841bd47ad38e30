/**
 * Uses clients of unreachable nodes, and prints the longest timer that delayed the process's exit.
 */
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
  // Enough failures for the reconnect backoff to reach seconds.
  for (let at = 0; at < 30; at++) await cache.get('k').catch(() => undefined);
}

await Promise.all(['ws://127.0.0.1:9', 'http://127.0.0.1:9'].map(fail));
isAtEnd = true;
process.on('exit', () => {
  console.log(JSON.stringify({ longestMs }));
});
