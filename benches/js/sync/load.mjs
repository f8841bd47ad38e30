/**
 * The programs of the `sync` benchmark, for Node and for pages. Each reads keys, and sets a key
 * after a miss. Keys are created outside the timed sections, and the event loop runs between
 * batches.
 */
import { median } from '../lib/statistics.mjs';
import { keysOf } from './keys.mjs';

const TTL_MS = 300_000;
const BATCH = 2_000;
/** The minimum number of warm-up reads. */
const WARM_UP = 100_000;
const READS = 140_000;

/** The other caches of `among`: kind of key, value, `TTLCache` options and `LRUCache` options. */
const OTHERS = [
  ['uuid', 'a text', { evictionPolicy: 'sieve', onEvicted() {} }, { dispose() {} }],
  ['email', 0.5, { sliding: true }, { updateAgeOnGet: true }],
  [
    'url',
    [1, 2, 3],
    { evictionPolicy: 's3-fifo', maxWeight: 900, weigh: ({ length }) => length },
    { maxSize: 900, sizeCalculation: ({ length }) => length },
  ],
  ['path', true, { defaultTtl: Infinity, evictionPolicy: 'fifo' }, { ttl: 0 }],
];

/** Returns a cache factory: of `TTLCache`s with `policy`, or without a policy of `LRUCache`s. */
function makerOf({ TTLCache, LRUCache }, policy) {
  return policy === undefined
    ? (max, _, more) => new LRUCache({ max, ttl: TTL_MS, ...more })
    : (maxSize, more) =>
        new TTLCache({ maxSize, defaultTtl: TTL_MS, evictionPolicy: policy, ...more }).sync;
}

/** Reads the keys from `at` to before `end`, sets those that it misses, and returns the hits. */
function serve(cache, keys, value, at = 0, end = keys.length) {
  let hits = 0;
  for (; at < end; at++) {
    if (cache.get(keys[at]) === undefined) cache.set(keys[at], value);
    else hits++;
  }
  return hits;
}

/** Times batches of one cache. `between` runs before each, and is not timed. */
async function inBatches(cache, { kind, size }, { cpu, turn }, between) {
  const next = keysOf(kind, size);
  const warmUp = Math.max(WARM_UP, 3 * size);
  let [hits, took] = [0, 0];
  for (let done = -warmUp; done < READS; done += BATCH) {
    between?.();
    const keys = next(BATCH);
    await turn();
    const start = cpu();
    const found = serve(cache, keys, { done });
    if (done >= 0) [hits, took] = [hits + found, took + cpu() - start];
  }
  return { ns: (1e3 * took) / READS, hitRatio: hits / READS };
}

const PROGRAMS = {
  alone: (make, cell, clocks) => inBatches(make(cell.size), cell, clocks),

  /** Five caches share the same call sites, both in the program and in the library. */
  among(make, cell, clocks) {
    const others = OTHERS.map(([kind, value, ...options]) => {
      const [cache, next] = [make(500, ...options), keysOf(kind, 500)];
      return () => serve(cache, next(BATCH / 8), value);
    });
    return inBatches(make(cell.size), cell, clocks, () => others.forEach((other) => other()));
  },

  /**
   * Makes two reads per event-loop turn. A turn takes much longer than the reads, so only the reads
   * are timed, minus the cost of reading the clock. The result is the median of the batches.
   */
  async turns(make, { kind, size }, { turn }) {
    const [cache, next, value] = [make(size), keysOf(kind, size), {}];
    for (let done = 0; done < WARM_UP; done += BATCH) serve(cache, next(BATCH), value);
    const times = [];
    let hits = 0;
    while (times.length < 21) {
      const keys = next(BATCH);
      let took = 0;
      for (let at = 0; at < BATCH; at += 2) {
        await turn();
        performance.now(); // The first reading of a turn takes longer.
        const before = performance.now();
        const start = performance.now();
        hits += serve(cache, keys, value, at, at + 2);
        took += performance.now() - start - (start - before);
      }
      times.push((1e6 * took) / BATCH);
    }
    return { ns: median(times), hitRatio: hits / (times.length * BATCH) };
  },

  /** Creates `count` caches with `reads` reads each, and returns the time per cache. */
  async many(make, { kind, size, count, reads, isKept }, { cpu, turn }) {
    const keys = keysOf(kind, reads)(count * reads);
    const kept = [make(size)];
    let hits = 0;
    const start = cpu();
    for (let at = 0; at < count; at++) {
      const cache = make(size);
      hits += serve(cache, keys, at, at * reads, (at + 1) * reads);
      if (isKept) kept.push(cache);
      if (at % 100 === 99) await turn();
    }
    return { ns: (1e3 * (cpu() - start)) / count, hitRatio: hits / keys.length };
  },
};

/** Runs the program of a case. `cpu` returns microseconds, and `turn` yields to the event loop. */
export async function runProgram(cell, clocks) {
  return PROGRAMS[cell.program](makerOf(await import(cell.entry), cell.policy), cell, clocks);
}
