/**
 * Fills a cache with many short-lived entries, never reads them, and prints what the sweep leaves.
 */
import { load } from '../../lib/package.mjs';
import { until } from '../../lib/wait.mjs';

const ENTRIES = Number(process.argv[2]);
const { TTLCache } = await load();

globalThis.gc();
const before = process.memoryUsage().heapUsed;
// Time stands still until the cache is full, however long that takes.
let filledAt = Infinity;
const clock = { now: () => Math.max(0, performance.now() - filledAt) };
const cache = new TTLCache({ clock, defaultTtl: '200ms', cleanupInterval: '100ms' });
for (let at = 0; at < ENTRIES; at++) {
  cache.sync.set(`key-${at}`, { at });
}
const { wasmBytes: peak } = cache.getStats();
filledAt = performance.now();
await until('all have expired', () => cache.getStats().expirations >= ENTRIES);
globalThis.gc();
const { expirations, items, wasmBytes } = cache.getStats();
const heapBytes = process.memoryUsage().heapUsed - before;
console.log(JSON.stringify({ expirations, items, size: cache.size, peak, wasmBytes, heapBytes }));
