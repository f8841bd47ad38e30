/**
 * Seeded, steady traffic on a warm cache whose backend is some milliseconds away. Then all entries
 * are invalidated. The source stays healthy, so only the backend can keep the cache from refilling.
 */
import { Random } from '../random.mjs';
import { SteppedClock } from './clock.mjs';

const KEYS = 1000;
const QUERY_MS = 50;
const WARM_MS = 3000;
/** The results count only the last ten seconds of the minute after the invalidation. */
const JUDGED_FROM_MS = 50_000;
const END_MS = 60_000;

const TAGGED = { ttl: '1h', tags: ['users'] };

/**
 * Ways to invalidate all entries. Each has the cache or namespace that requests use (`partOf`),
 * their options (`storing`), and the call that invalidates.
 */
export const INVALIDATIONS = {
  invalidateTags: {
    partOf: (cache) => cache,
    storing: TAGGED,
    invalidate: (cache) => cache.invalidateTags('users'),
  },
  "a namespace's clear": {
    partOf: (cache) => cache.namespace('users'),
    storing: { ttl: '1h' },
    invalidate: (cache) => cache.namespace('users').clear(),
  },
};

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Runs one simulation, which takes over the timers of the process.
 *
 * `open()` resolves with a function that returns a cache at a distance in milliseconds each way.
 * The result has the percentages of hits `before` the invalidation and `after` it, and how many
 * of the judged requests have `failed`.
 */
export async function simulateRefill(open, scenario) {
  const jitter = new Random(2 * scenario.seed + 1);
  Math.random = () => jitter.next();
  Error.stackTraceLimit = 0;
  const clock = new SteppedClock(1);
  clock.install();
  const cacheAt = await open();
  let isOver = false;
  const result = refill(cacheAt, scenario).finally(() => (isOver = true));
  while (!isOver) await clock.step();
  return result;
}

/** The same scenario on any clock. */
export async function refill(cacheAt, scenario) {
  const { invalidation, settings, perSecond, roundTripMs = 20, seed } = scenario;
  const { partOf, storing, invalidate } = INVALIDATIONS[invalidation];
  const [admin, cache] = [await cacheAt(0), await cacheAt(roundTripMs / 2)];
  cache.on('error', () => undefined);
  await Promise.all([admin.connect(), cache.connect()]);
  // Nodes refuse some writes just after their start.
  await pause(2000);
  const entries = Array.from({ length: KEYS }, (_, at) => [`${at}`, 'old']);
  await partOf(admin).setMany(entries, storing);

  const random = new Random(2 * seed);
  const part = partOf(cache);
  const query = () => pause(QUERY_MS).then(() => 'new');
  const request = () =>
    part.getOrSetEntry(`${random.below(KEYS)}`, query, { ...storing, ...settings });
  const offer = (ms) => offerTraffic(request, ms, perSecond, random);
  const before = await offer(WARM_MS);
  await invalidate(admin);
  const judged = (await offer(END_MS)).filter(({ at }) => at >= JUDGED_FROM_MS);
  return {
    before: percentOfHits(before),
    after: percentOfHits(judged),
    failed: judged.filter(({ status }) => status === 'failed').length,
  };
}

/** Makes requests at random times for `ms`. Resolves with the time and status of each. */
async function offerTraffic(request, ms, perSecond, random) {
  const start = performance.now();
  const outcomes = [];
  for (let at = 0; at < ms; at -= (1000 * Math.log(1 - random.next())) / perSecond) {
    const earlyMs = start + at - performance.now();
    if (earlyMs > 0) await pause(earlyMs);
    const outcome = request().catch(() => ({ status: 'failed' }));
    outcomes.push(outcome.then(({ status }) => ({ at, status })));
  }
  return Promise.all(outcomes);
}

function percentOfHits(outcomes) {
  const hits = outcomes.filter(({ status }) => status === 'hit');
  return Math.round((100 * hits.length) / outcomes.length);
}
