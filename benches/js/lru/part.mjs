/** Compares the time of each `tidecache/lru` call with lru-cache, in small and large caches. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { LRUCache as Original } from 'lru-cache';

import { versionsOf } from '../lib/machine.mjs';
import { figure, printHead, printTable } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';

const ABOUT = `Nanoseconds of CPU time in a full cache with a TTL: for a call, or for an entry if
the call visits all. Both classes run in turn in one process.`;
const SIZES = [10_000, 100_000];
/** Calls in one measurement. */
const CALLS = 20_000;

const noop = () => {};
const sized = (size) => ({ max: 0, maxSize: size, sizeCalculation: () => 1 });
const loading = () => ({ fetchMethod: async () => 1, memoMethod: () => 1 });
const disposing = () => ({ dispose: noop });

/** Benchmarks `call(cache, held, absent)` once per key. `options` is a function of the size. */
const each = (call, options) => ({
  options,
  run(cache, held, absent) {
    const results = [];
    for (let at = 0; at < held.length; at++) results[at & 63] = call(cache, held[at], absent[at]);
    return held.length;
  },
});

/** Like `each`, but awaits every call. */
const awaited = (call) => ({
  options: loading,
  async run(cache, held, absent) {
    for (let at = 0; at < held.length; at++) await call(cache, held[at], absent[at]);
    return held.length;
  },
});

/** Benchmarks one call that visits all entries. `call` receives the result of `prepare`. */
const whole = (call, options, prepare) => ({
  options,
  prepare,
  run(cache, _held, _absent, prepared) {
    const { size } = cache;
    call(cache, prepared);
    return size;
  },
});

const WORK = {
  get: each((cache, held) => cache.get(held)),
  'get, miss': each((cache, _, absent) => cache.get(absent)),
  'get, status': each((cache, held) => cache.get(held, { status: {} })),
  has: each((cache, held) => cache.has(held)),
  peek: each((cache, held) => cache.peek(held)),
  info: each((cache, held) => cache.info(held)),
  getRemainingTTL: each((cache, held) => cache.getRemainingTTL(held)),
  'set, replaces': each((cache, held) => cache.set(held, 2)),
  'set, evicts': each((cache, _, absent) => cache.set(absent, 2)),
  'set, evicts, dispose': each((cache, _, absent) => cache.set(absent, 2), disposing),
  'set, evicts, maxSize': each((cache, _, absent) => cache.set(absent, 2), sized),
  'delete and set': each((cache, held) => cache.delete(held) && cache.set(held, 2)),
  'pop and set': each((cache, _, absent) => cache.pop() && cache.set(absent, 2)),
  'oldest key and set': each((cache, _, absent) => cache.rkeys().next() && cache.set(absent, 2)),
  'get and newest key': each((cache, held) => cache.get(held) && cache.keys().next()),
  'find, first': each((cache) => cache.find(() => true)),
  memo: each((cache, held) => cache.memo(held), loading),
  'memo, miss': each((cache, _, absent) => cache.memo(absent), loading),
  fetch: awaited((cache, held) => cache.fetch(held)),
  'fetch, miss': awaited((cache, _, absent) => cache.fetch(absent)),
  entries: whole((cache) => [...cache.entries()]),
  forEach: whole((cache) => cache.forEach(noop)),
  'purgeStale, none stale': whole((cache) => cache.purgeStale()),
  dump: whole((cache) => cache.dump()),
  load: whole(
    (cache, dumped) => cache.load(dumped),
    undefined,
    (keys) => keys.map((key) => [key, { value: 1, ttl: 300_000, start: Date.now() }]),
  ),
  clear: whole((cache) => cache.clear()),
  'clear, dispose': whole((cache) => cache.clear(), disposing),
};

const keysOf = (prefix, count) =>
  JSON.parse(JSON.stringify(Array.from({ length: count }, (_, at) => `${prefix}:profile:${at}`)));

/** Resolves with the nanoseconds per call or entry of `work`, in a warm cache that holds `keys`. */
async function measure(Class, work, keys, absent) {
  const cache = new Class({ max: keys.length, ttl: 300_000, ...work.options?.(keys.length) });
  const held = absent.map((_, at) => keys[(at * 7_919) % keys.length]);
  for (const key of keys) cache.set(key, 1);
  for (const key of held) cache.get(key);
  const prepared = work.prepare?.(keys);
  const before = process.cpuUsage();
  const units = await work.run(cache, held, absent, prepared);
  const { user, system } = process.cpuUsage(before);
  return ((user + system) * 1_000) / units;
}

/** Measures the calls whose names match `pattern`. */
export async function runLru({ folder, rounds, pattern, onProgress }) {
  printHead('lru', ABOUT);
  const { LRUCache } = await import(pathToFileURL(path.join(folder, 'lru.js')).href);
  const absent = keysOf('absent', CALLS);
  const keySets = SIZES.map((size) => keysOf('user', size));
  const rows = [];
  for (const [name, work] of Object.entries(WORK).filter(([name]) => pattern.test(name))) {
    onProgress(name);
    const row = [name];
    // Warm up the JIT. These runs are not counted.
    for (const Class of [Original, LRUCache]) await measure(Class, work, keySets[0], absent);
    for (const keys of keySets) {
      const [theirs, ours] = [[], []];
      for (let round = 0; round < rounds; round++) {
        theirs.push(await measure(Original, work, keys, absent));
        ours.push(await measure(LRUCache, work, keys, absent));
      }
      row.push(figure(median(theirs)), figure(median(ours)));
    }
    rows.push(row);
  }
  onProgress('');
  const heads = SIZES.flatMap((size) =>
    ['lru-cache', 'tidecache/lru'].map((who) => `${who}, ${figure(size)}`),
  );
  return { cases: printTable(['call', ...heads], rows), versions: versionsOf(['lru-cache']) };
}
