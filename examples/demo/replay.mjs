/** Replays a request log with each policy at several sizes, and prints hit ratio and throughput. */
import { TTLCache } from 'tidecache';

import { seeded } from './random.mjs';

const POLICIES = ['adaptive', 'lru', 'lfu', 'fifo'];
/** The default cache sizes, as fractions of the number of distinct keys. */
const PARTS = [0.01, 0.05, 0.1, 0.25, 0.5];
/** Each policy and size runs this long, and at least twice, since the first run is a warm-up. */
const CELL_MS = 150;

/** Returns the cache sizes to compare, in entries. Halves are rounded to the even number. */
export function sizesOf({ names }) {
  const sizes = PARTS.map((part) => Math.max(1, roundHalfToEven(part * names.length)));
  return [...new Set(sizes)];
}

function roundHalfToEven(number) {
  const rounded = Math.round(number);
  return Math.abs(number % 1) === 0.5 && rounded % 2 !== 0 ? rounded - 1 : rounded;
}

/** Replays a log once and returns the number of hits. Each miss is stored, and nothing expires. */
export function replayOnce({ ids, names }, options) {
  // `adaptive` is randomized. A fixed seed gives every replay the same hits.
  const cache = new TTLCache({ defaultTtl: Infinity, random: seeded(1), ...options });
  const { sync } = cache;
  for (const id of ids) {
    const key = names[id];
    if (sync.get(key) === undefined) sync.set(key, id);
  }
  const { hits } = cache.getStats();
  void cache.close();
  return hits;
}

/** Replays a log for at least `CELL_MS`. Returns the hits and the median requests per second. */
function replay(input, options) {
  const times = [];
  const hits = new Set();
  for (let total = 0; total < CELL_MS || times.length < 2; total += times.at(-1)) {
    const start = performance.now();
    hits.add(replayOnce(input, options));
    times.push(performance.now() - start);
  }
  if (hits.size !== 1) throw new Error(`two replays differ: ${[...hits].join(' and ')} hits`);
  const median = times.sort((a, b) => a - b)[times.length >> 1];
  return { hits: [...hits][0], perSecond: (input.ids.length / median) * 1000 };
}

/** Prints a row for each size, and for each policy the hit ratio and the speed. */
export function printTable(input, sizes) {
  const { title, ids, names } = input;
  const count = (number) => number.toLocaleString('en');
  console.log(`\n== Eviction policies on ${title} ==`);
  const amount = `${count(ids.length)} requests for ${count(names.length)} keys`;
  console.log(`${amount}; each is a get and, after a miss, a set.`);
  console.log('Hit ratio and million requests a second: one thread, cache.sync, empty at first.\n');
  const heads = POLICIES.map((policy) => `${policy.padStart(10)}      M/s`);
  console.log(`${'entries'.padStart(9)}${'of keys'.padStart(10)}${heads.join('')}`);
  for (const maxSize of sizes) {
    const cells = POLICIES.map((evictionPolicy) => {
      const { hits, perSecond } = replay(input, { maxSize, evictionPolicy });
      const ratio = ((100 * hits) / ids.length).toFixed(3);
      return `${ratio.padStart(9)}%${(perSecond / 1e6).toFixed(1).padStart(9)}`;
    });
    const part = `${((100 * maxSize) / names.length).toFixed(1)}%`;
    console.log(`${count(maxSize).padStart(9)}${part.padStart(10)}${cells.join('')}`);
  }
}
