/**
 * Measures the byte hit ratio of the response cache's index: the share of requested bytes that hit.
 *
 *     node benches/js/http/bytes.mjs                      the generator, below
 *         --seeds 1,2,3                                   three by default
 *         --trace FILE.u32.zst                            the order of requests from a trace
 *         --policies w-tinylfu,lru                        the policies to compare
 *
 * The generator: 1,000,000 requests for 200,000 responses by Zipf's law with exponent 0.9; bodies
 * are log-normal (median 10 kB, sigma 1.5, at most 20 MB), whatever their popularity. A trace gives
 * the order of requests only: its keys get sizes by the same law, so the result is half synthetic.
 * Caches hold 1, 3 and 10 % of the bytes of all requested responses.
 */
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { decompress } from 'fzstd';
import { LRUCache } from 'lru-cache';

import { seeded, zipf } from '../../../tests/lib/keys.mjs';
import { loadInsides } from './source.mjs';

const REQUESTS = 1_000_000;
const RESPONSES = 200_000;
const SKEW = 0.9;
const MEDIAN_BYTES = 10_000;
const SIGMA = 1.5;
const BYTES_MAX = 20_000_000;
const SHARES = [0.01, 0.03, 0.1];

function readArguments(args) {
  const text = { type: 'string' };
  const options = {
    seeds: { ...text, default: '1,2,3' },
    policies: { ...text, default: 'frecency,adaptive,w-tinylfu,lru' },
    trace: text,
  };
  const { values } = parseArgs({ args, options });
  return {
    ...values,
    seeds: values.seeds.split(',').map(Number),
    policies: values.policies.split(','),
  };
}

/** Returns a function from a response's number to its size, which is fixed for a given seed. */
function sizesOf(seed) {
  const sizes = new Map();
  const random = seeded(seed * 7919 + 1);
  return (key) => {
    let size = sizes.get(key);
    if (size === undefined) {
      // [1] Box, Muller, "A note on the generation of random normal deviates", 1958.
      const radius = Math.sqrt(-2 * Math.log(1 - random()));
      const normal = radius * Math.cos(2 * Math.PI * random());
      const drawn = Math.round(MEDIAN_BYTES * Math.exp(SIGMA * normal));
      size = Math.min(BYTES_MAX, Math.max(1, drawn));
      sizes.set(key, size);
    }
    return size;
  };
}

/** Returns the requested keys, in order. */
async function requestsOf({ trace }, seed) {
  if (trace !== undefined) {
    const bytes = decompress(await readFile(trace));
    return new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.byteLength >> 2);
  }
  const draw = zipf(RESPONSES, SKEW, seeded(seed));
  return Uint32Array.from({ length: REQUESTS }, draw);
}

/** Replays the requests, and returns the byte hit ratio of `cache`. */
function replay(cache, keys, sizeOf) {
  let asked = 0;
  let had = 0;
  for (const key of keys) {
    const size = sizeOf(key);
    asked += size;
    if (cache.get(key)) had += size;
    else cache.put(key, size);
  }
  return had / asked;
}

/** Returns our index with that policy. */
function ours(openIndex, policy, maxBytes) {
  const index = openIndex({ maxBytes, maxEntries: Infinity }, policy);
  return {
    get: (key) => index.touch(String(key)),
    put: (key, size) => index.put(String(key), size),
  };
}

/** Returns lru-cache with a limit in bytes, as a reference implementation for our `lru`. */
function twin(maxBytes) {
  const cache = new LRUCache({ maxSize: maxBytes });
  return {
    get: (key) => cache.get(key) !== undefined,
    put: (key, size) => cache.set(key, true, { size }),
  };
}

/** Resolves with each policy's byte hit ratio in percent, for a cache of `share` of all bytes. */
export async function byteHitRatios({ trace, seed, policies }, share) {
  const { openIndex } = await loadInsides();
  const keys = await requestsOf({ trace }, seed);
  const sizeOf = sizesOf(seed);
  const total = [...new Set(keys)].reduce((sum, key) => sum + sizeOf(key), 0);
  const maxBytes = Math.floor(total * share);
  const open = (name) => (name === 'lru-cache' ? twin(maxBytes) : ours(openIndex, name, maxBytes));
  const names = [...policies, 'lru-cache'];
  return Object.fromEntries(names.map((name) => [name, 100 * replay(open(name), keys, sizeOf)]));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const options = readArguments(process.argv.slice(2));
  const print = (...cells) => console.log(cells.map((cell) => `${cell}`.padStart(11)).join(''));
  print('seed', 'share', ...options.policies, 'lru-cache');
  for (const seed of options.seeds) {
    for (const share of SHARES) {
      const ratios = await byteHitRatios({ ...options, seed }, share);
      print(seed, share, ...Object.values(ratios).map((ratio) => ratio.toFixed(2)));
    }
  }
}
