/** The memory of `whatIf` and the CPU time of an awaited hit, for one size and policy. */
import { seeded } from '../../../examples/demo/random.mjs';
import { fill } from '../../../tests/lib/caches/cache-uses.mjs';
import { load } from '../../../tests/lib/package.mjs';
import { bytesInUse } from '../lib/memory-in-use.mjs';

const { TTLCache } = await load();
const { whatIf } = await load('tidecache/metrics');

const READS = 200_000;
const ROUNDS = 7;
const [maxSize, evictionPolicy] = [Number(process.argv[2]), process.argv[3]];
const cache = new TTLCache({ maxSize, evictionPolicy, defaultTtl: '1h' });

let next = 10_000_000;
/** Fills in `count` new keys, and returns the memory in use, including WebAssembly memory. */
function bytesAfter(count) {
  for (let left = count; left > 0; left--) fill(cache, `u:${next++}`);
  // Collect twice, because array buffers are freed one garbage collection later.
  globalThis.gc();
  globalThis.gc();
  return bytesInUse();
}

async function nanosecondsOf(keys) {
  const before = process.cpuUsage();
  for (let at = 0; at < keys.length; at++) await cache.get(keys[at]);
  const { user, system } = process.cpuUsage(before);
  return (1000 * (user + system)) / keys.length;
}

const before = bytesAfter(2 * maxSize);
let watch = whatIf(cache);
const megabytes = (bytesAfter(5 * maxSize) - before) / 1e6;

const [held, random] = [[...cache.sync.keys()], seeded(1)];
const keys = Array.from({ length: READS }, () => held[Math.floor(random() * held.length)]);
let [watched, plain] = [Infinity, Infinity];
for (let round = 0; round < ROUNDS; round++) {
  watch.stop();
  plain = Math.min(plain, await nanosecondsOf(keys), await nanosecondsOf(keys));
  watch = whatIf(cache);
  watched = Math.min(watched, await nanosecondsOf(keys), await nanosecondsOf(keys));
}
console.log(
  `${maxSize} entries, ${evictionPolicy}: ${megabytes.toFixed(1)} MB; an awaited hit takes ` +
    `${watched.toFixed(0)} ns against ${plain.toFixed(0)}, ${(watched / plain).toFixed(2)} times`,
);
