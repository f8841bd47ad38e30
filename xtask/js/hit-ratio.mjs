/**
 * Replays through the packed package, for `cargo xtask hit-ratio --through npm`:
 *
 *     node xtask/js/hit-ratio.mjs FOLDER SIZE,POLICY,SEED ...
 *
 * FOLDER has the trace: `requests` (u32, numbers of keys), `keys` (JSON) and `weights` (u32, empty
 * if it has none). Prints a line for each replay: the hits and their weight.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';

import { load } from '../../tests/lib/package.mjs';

const { TTLCache } = await load();
const [folder, ...jobs] = process.argv.slice(2);
const read = (name) => readFileSync(path.join(folder, name));
const readWords = (name) => new Uint32Array(new Uint8Array(read(name)).buffer);
const requests = readWords('requests');
const weights = readWords('weights');
const keys = JSON.parse(read('keys'));

/** Reads every key, sets it after a miss, and returns the number and the weight of the hits. */
function replay(size, evictionPolicy, seed) {
  const { sync } = new TTLCache({
    evictionPolicy,
    ...(weights.length === 0 ? { maxSize: size } : { maxWeight: size, weigh: (weight) => weight }),
    defaultTtl: Infinity,
    cleanupInterval: false,
    random: () => seed / 2 ** 32,
  });
  let hits = 0;
  let weight = 0;
  for (let at = 0; at < requests.length; at++) {
    const key = keys[requests[at]];
    const own = weights.length === 0 ? 0 : weights[at];
    if (sync.get(key) !== undefined) {
      hits++;
      weight += own;
    } else {
      sync.set(key, own);
    }
  }
  return { hits, weight };
}

for (const job of jobs) {
  const [size, policy, seed] = job.split(',');
  const { hits, weight } = replay(Number(size), policy, Number(seed));
  console.log(`${hits} ${weight}`);
}
