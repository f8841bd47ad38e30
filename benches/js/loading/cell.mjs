/**
 * One contestant of `part.mjs`, in its own process. For each workload that its parent sends, it
 * replies with the time of one slice. With `count`, it prints the memory of one large call instead.
 */
import { clocks } from '../lib/clocks.mjs';
import { peakBytes } from '../lib/peak-memory.mjs';
import { loadAll, openLoads } from './load.mjs';

/** Resolves with how much the peak of the resident memory grows by one call for many keys. */
async function peakOf({ entry, count }) {
  const cache = new (await import(entry)).TTLCache();
  await cache.start();
  const keys = Array.from({ length: count }, (_, at) => `user:${at}`);
  const { signal } = new AbortController();
  const before = process.memoryUsage.rss();
  await cache.getOrSetMany(keys, loadAll, { signal, timeout: '1m' });
  return { bytes: peakBytes() - before };
}

const cell = JSON.parse(process.argv[2]);
if ('count' in cell) {
  console.log(JSON.stringify(await peakOf(cell)));
} else {
  const slice = await openLoads(cell, clocks);
  process.on('message', async (workload) => process.send(await slice(workload)));
  process.send('ready');
}
