/**
 * One loading call, in a process of its own. Prints a line of JSON.
 *
 *     node benches/js/loading-cell.mjs '{"entry":"../../pkg/index.js","call":"getOrSet"}'
 */
import { clocks } from './clocks.mjs';
import { loadAll, runLoads } from './loading-load.mjs';

/** Resolves with how much the peak of the resident memory grows by one call for many keys. */
async function peakOf({ entry, count }) {
  const cache = new (await import(entry)).TTLCache();
  await cache.start();
  const keys = Array.from({ length: count }, (_, at) => `user:${at}`);
  const { signal } = new AbortController();
  const before = process.memoryUsage.rss();
  await cache.getOrSetMany(keys, loadAll, { signal, timeout: '1m' });
  return { bytes: 1024 * process.resourceUsage().maxRSS - before };
}

const cell = JSON.parse(process.argv[2]);
console.log(JSON.stringify(await ('count' in cell ? peakOf(cell) : runLoads(cell, clocks))));
