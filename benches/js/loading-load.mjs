/**
 * The loading calls, for Node and for pages. One cache goes through all workloads, so its hits run
 * on code that has also seen misses. Keys are new strings, made outside the timed parts.
 */
import { seeded, zipf } from './keys.mjs';
import { median } from './statistics.mjs';

const SIZE = 5_000;
const TTL_MS = 3_600_000;
/** The keys of one timed part. */
const SLICE = 5_000;
/** The keys of one call for several keys. */
const BATCH = 100;
/** The least time of a workload, so that the compiler finishes during the warm-up of a fast call. */
const WORKLOAD_US = 250_000;

const load = async (key) => ({ key });
const loadList = async (keys) => keys.map((key) => ({ key }));
/** The loader of `getOrSetMany`. */
export const loadAll = async (keys) => new Map(keys.map((key) => [key, { key }]));

const cacheOf = ({ TTLCache }, more) =>
  new TTLCache({ maxSize: SIZE, defaultTtl: TTL_MS, ...more });

/** Each takes Tidecache's module, and returns a function that resolves with the value of a key. */
const SINGLE = {
  async 'lru-cache'() {
    const { LRUCache } = await import('lru-cache');
    const cache = new LRUCache({ max: SIZE, ttl: TTL_MS, fetchMethod: load });
    return (key) => cache.fetch(key);
  },
  async 'async-cache-dedupe'() {
    const { createCache } = (await import('async-cache-dedupe')).default;
    const storage = { type: 'memory', options: { size: SIZE } };
    const cache = createCache({ ttl: TTL_MS / 1_000, storage }).define('load', load);
    return (key) => cache.load(key);
  },
  getOrSet(ours, more) {
    const cache = cacheOf(ours, more);
    return (key) => cache.getOrSet(key, () => load(key));
  },
  'getOrSet, stale windows': (ours) =>
    SINGLE.getOrSet(ours, { staleWhileRevalidate: '10m', staleIfError: '1h' }),
  'getOrSet, options'(ours) {
    const cache = cacheOf(ours);
    return (key) =>
      cache.getOrSet(key, () => load(key), { ttl: '1h', timeout: '2s', tags: ['users'] });
  },
  withCache: (ours) => ours.withCache(cacheOf(ours), load, { ttl: '1h' }),
};

/** The same for several keys. */
const MANY = {
  async DataLoader() {
    const { default: DataLoader } = await import('dataloader');
    const { LRUCache } = await import('lru-cache');
    const loader = new DataLoader(loadList, {
      cacheMap: new LRUCache({ max: SIZE, ttl: TTL_MS }),
      // In pages it would wait for a timer.
      batchScheduleFn: (dispatch) => Promise.resolve().then(dispatch),
    });
    return async (keys) => (await loader.loadMany(keys))[0];
  },
  getOrSetMany(ours) {
    const cache = cacheOf(ours);
    return async (keys) => (await cache.getOrSetMany(keys, loadAll)).get(keys[0]);
  },
};

/** Returns for each workload how it draws an id, and its least number of slices. Half warm up. */
function workloads() {
  const random = seeded(20261228);
  let unused = 3 * SIZE;
  return {
    mixed: [zipf(3 * SIZE, 0.9, random), 18],
    hits: [zipf(SIZE / 2, 0.9, random), 22],
    misses: [() => unused++, 6],
  };
}

/** Asks for all keys, `step` in each call, and checks the first value of each. */
async function ask(call, keys, step) {
  for (let at = 0; at < keys.length; at += step) {
    const { key } = await call(step === 1 ? keys[at] : keys.slice(at, at + step));
    if (key !== keys[at]) throw new Error(`${keys[at]} has the value of ${key}`);
  }
}

/** Resolves with the nanoseconds for a key in each workload: the median of its slices. */
export async function runLoads({ entry, call: name }, { cpu, turn }) {
  const call = await (SINGLE[name] ?? MANY[name])(entry && (await import(entry)));
  const measured = {};
  for (const [workload, [draw, slices]] of Object.entries(workloads())) {
    const times = [];
    const end = cpu() + WORKLOAD_US;
    while (times.length < slices || cpu() < end) {
      const drawn = Array.from({ length: SLICE }, () => `user:${1e6 + 7_919 * draw()}`);
      const keys = JSON.parse(JSON.stringify(drawn));
      const start = cpu();
      await ask(call, keys, name in MANY ? BATCH : 1);
      await turn();
      times.push((1e3 * (cpu() - start)) / SLICE);
    }
    measured[workload] = median(times.slice(times.length >> 1));
  }
  return measured;
}
