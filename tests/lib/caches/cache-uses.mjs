/** Programs that use a cache in different ways, to compare `whatIf` with caches of full size. */
import { seeded, zipf } from '../../../examples/demo/random.mjs';
import { load } from '../package.mjs';

const { TTLCache, withCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { whatIf } = await load('tidecache/metrics');

/** Reads a key, and writes it after a miss. */
export function fill({ sync }, key, value = 1, options = undefined) {
  if (sync.get(key) === undefined) sync.set(key, value, options);
}

/** Returns a weight from 1 to 64 for a number; the mean is 18. */
export const weightOf = (id) => 1 << ((Math.imul(id + 1, 0x9e3779b1) >>> 8) % 7);

const FAILURE = new Error('not found');
const fail = () => Promise.reject(FAILURE);

/** Writes a session, and reads one of the last `count`. A miss is not filled. */
function session({ cache, at, random }, count) {
  cache.sync.set(`session:${at}`, 1);
  cache.sync.get(`session:${at - Math.floor(random() * count)}`);
}

/** Returns a workload that calls {@link fill}, or `other` in a `share` of its steps. */
const sometimes = (share, other, options) => ({
  options,
  step: (state) => (state.random() < share ? other(state) : fill(state.cache, state.key)),
});

/**
 * Returns the workloads for a cache of about `size` entries. Each has the `options` of its cache
 * and a `step`, which takes a millisecond of the cache's clock.
 */
export const usesFor = (size) => ({ ...lifetimes(size), ...writes(size), ...removals(size) });

function lifetimes(size) {
  const ttl = { defaultTtl: 4 * size };
  const stale = { defaultTtl: size, staleWhileRevalidate: 4 * size, staleIfError: Infinity };
  const step = ({ cache, key }) => fill(cache, key);
  // Waits for a refresh in the background, too.
  const getOrSet = async ({ cache, key }, options) => {
    await cache.getOrSet(key, () => 1, options);
    await undefined;
  };
  return {
    'get, then set': { step },
    'another policy': { options: { evictionPolicy: 'sieve' }, step },
    TTL: { options: ttl, step },
    'sliding TTL': { options: { ...ttl, sliding: true }, step },
    touch: sometimes(0.3, ({ cache, key }) => cache.touch(key), ttl),
    getOrSet: { options: ttl, step: getOrSet },
    'concurrent loads': {
      options: ttl,
      step: (state) => Promise.all([getOrSet(state), getOrSet(state)]),
    },
    'cached errors': {
      step: ({ cache, key, at }) =>
        cache
          .getOrSet(at % 2 === 0 ? key : `bad:${at}`, at % 2 === 0 ? () => 1 : fail, {
            cacheErrors: '1h',
          })
          .catch(() => {}),
    },
    'stale values': { options: stale, step: getOrSet },
    'stale values that get ignores': { options: stale, step },
    'loads with fresh': {
      options: ttl,
      step: (state) => getOrSet(state, { fresh: state.at % 5 === 0 }),
    },
    withCache: {
      options: ttl,
      step: (state) => (state.cached ??= withCache(state.cache, async () => 1))(state.id),
    },
  };
}

function writes(size) {
  const weighed = { maxSize: undefined, maxWeight: 18 * size, weigh: (value) => value };
  const step = ({ cache, key, id }) => fill(cache, key, weightOf(id));
  return {
    weights: { options: weighed, step },
    'weights and TTL': { options: { ...weighed, defaultTtl: 12 * size }, step },
    'both limits': { options: { ...weighed, maxSize: 50 * size }, step },
    bytes: {
      options: { maxSize: undefined, maxWeight: 180 * size, storage: bytes() },
      step: ({ cache, key, id }) => fill(cache, key, 'x'.repeat(8 * weightOf(id))),
    },
    updates: sometimes(0.3, ({ cache, key }) => void cache.sync.set(key, 1)),
    sessions: { step: (state) => session(state, 2 * size) },
    'sessions that all fit': { step: (state) => session(state, 0.6 * size) },
    'sessions beside pages': {
      step(state) {
        session(state, size);
        fill(state.cache, state.key);
      },
    },
    'a hot key that is never found': sometimes(0.3, ({ cache }) => cache.sync.get('absent')),
  };
}

function removals(size) {
  return {
    delete: sometimes(0.1, ({ cache, key }) => void cache.sync.delete(key)),
    expire: sometimes(0.1, ({ cache, key }) => cache.expire(key)),
    clear: sometimes(0.2 / size, ({ cache }) => cache.clear()),
    tags: {
      step: ({ cache, key, id, random }) =>
        random() < 20 / size
          ? cache.invalidateTags(`group:${id % 100}`)
          : fill(cache, key, 1, { tags: [`group:${id % 100}`] }),
    },
    namespaces: {
      step(state) {
        state.parts ??= ['a', 'b'].map((name) => state.cache.namespace(name));
        if (state.at % (2 * size) === 0) state.parts[0].sync.clear();
        fill(state.parts[state.at % 2], state.key);
      },
    },
  };
}

/** Returns `count` Zipf-distributed ids for a cache of `size` entries. */
export const idsFor = (size, count) =>
  Uint32Array.from({ length: count }, zipf(20 * size, 0.8, seeded(1)));

/**
 * Runs a workload on `ids`, with `whatIf` active from step `from` on. Resolves with the rows of
 * `whatIf`, each with the `real` hit rate of the same workload with that limit and policy.
 */
export async function compare({ options, step, from = 0 }, size, ids) {
  const keys = Array.from(ids, (id) => `page:${id}`);
  const run = async (changes, begin) => {
    const state = { at: 0, random: seeded(2) };
    const steady = { defaultTtl: Infinity, clock: { now: () => state.at }, random: seeded(3) };
    state.cache = new TTLCache({ maxSize: size, ...steady, ...options, ...changes });
    let watch;
    for (; state.at < ids.length; state.at++) {
      if (state.at === from) watch = begin(state.cache);
      state.id = ids[state.at];
      state.key = keys[state.at];
      const waiting = step(state);
      if (waiting !== undefined) await waiting;
    }
    const result = watch?.report() ?? state.cache.getStats().hitRate;
    await state.cache.close();
    return result;
  };
  const rows = await run({}, whatIf);
  for (const row of rows) {
    const { evictionPolicy, maxSize, maxWeight } = row;
    row.real = await run({ evictionPolicy, maxSize, maxWeight }, (cache) => cache.resetStats());
  }
  return rows;
}
