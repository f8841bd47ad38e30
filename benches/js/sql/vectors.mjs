/** A script that adds vectors of 6 kB to a SQLite file, and prints its CPU time and memory. */
import { peakBytes } from '../lib/peak-memory.mjs';
import { openTidecache } from './contestants.mjs';

const { from, to, ...where } = JSON.parse(process.argv[2]);
const cache = await openTidecache(where);
for (let at = from; at < to; at++) {
  await cache.getOrSet(`text ${at}`, () => new Float32Array(1536).fill(at), '30d');
}
await cache.close();
const { userCPUTime, systemCPUTime } = process.resourceUsage();
console.log(
  JSON.stringify({ seconds: (userCPUTime + systemCPUTime) / 1e6, mb: peakBytes() / 1e6 }),
);
