/**
 * Seeded traffic on a cache whose database stalls once.
 *
 * The traffic rises to about 2.5 times what the database can serve, so only a cache that keeps
 * caching gets its queue down again. Keys follow Zipf's law. A client leaves after ten seconds,
 * and one in twenty within three. Recovery is judged in the fourth minute after the stall.
 */
import { Random } from '../random.mjs';
import { SteppedClock } from './clock.mjs';
import { Database } from './database.mjs';

/** A query takes `queryMs`, give or take a half. */
export const WORKLOADS = {
  'many keys': { keys: 300, queryMs: 500, perSecond: 50, ttl: 60_000 },
  'one hot key': { keys: 1, queryMs: 1000, perSecond: 25, ttl: 30_000 },
  'slow queries': { keys: 30, queryMs: 4000, perSecond: 6, ttl: 60_000 },
};

const RAMP_MS = 100_000;
const STALL_START_MS = 150_000;
const RECOVERY_MS = 180_000;
const JUDGED_MS = 60_000;
const PATIENCE_MS = 10_000;
const HASTE_MS = 3000;

/**
 * Runs one simulation, which takes over the timers of the process.
 *
 * `open(database, ttl)` resolves with `get(key, signal)`, which resolves with a query's result.
 * The result has the database's `calls`, and how many `requests` have `failed`. Of the `judged`
 * requests, `down` have failed, and `outdated` got a value although an earlier request had found
 * it expired long ago. Clients that leave early are not counted.
 */
export async function simulate(open, { workload, stallMs, seed }) {
  const { keys, queryMs, perSecond, ttl } = WORKLOADS[workload];
  // Separate generators give each cache the same traffic.
  const [traffic, costs, jitter] = [0, 1, 2].map((at) => new Random(3 * seed + at));
  Math.random = () => jitter.next();
  Error.stackTraceLimit = 0;
  const clock = new SteppedClock();
  clock.install();
  const database = new Database(() => queryMs * (0.5 + costs.next()));
  const get = await open(database, ttl);

  const stallEnd = STALL_START_MS + stallMs;
  const end = stallEnd + RECOVERY_MS + JUDGED_MS;
  const judgedFrom = Date.now() + stallEnd + RECOVERY_MS;
  const requests = [];
  let nextAt = 0;
  while (clock.now <= end + PATIENCE_MS) {
    while (nextAt <= Math.min(clock.now, end)) {
      const key = String(Math.floor((keys + 1) ** traffic.next()));
      if (traffic.happens(0.05)) send(get, key, traffic.below(HASTE_MS));
      else requests.push(send(get, key, PATIENCE_MS));
      const rate = perSecond * Math.min(1, 0.05 + clock.now / RAMP_MS);
      nextAt -= (1000 * Math.log(1 - traffic.next())) / rate;
    }
    await clock.step();
    database.isStalled = clock.now >= STALL_START_MS && clock.now < stallEnd;
    database.step();
  }

  const judged = requests.filter((request) => request.sentAt >= judgedFrom);
  const isOutdated = outdatedAmong(requests, ttl);
  return {
    calls: database.calls,
    requests: requests.length,
    failed: requests.filter(hasFailed).length,
    judged: judged.length,
    down: judged.filter(hasFailed).length,
    outdated: judged.filter(isOutdated).length,
  };
}

/** Returns the record of a request. It gets `loadedAt` if a value arrives in time. */
function send(get, key, patienceMs) {
  const request = { key, sentAt: Date.now(), loadedAt: undefined };
  const client = new AbortController();
  const timer = setTimeout(() => client.abort(new Error('the client has left')), patienceMs);
  const settle = (loadedAt) => {
    clearTimeout(timer);
    if (!client.signal.aborted) request.loadedAt = loadedAt;
  };
  get(key, client.signal).then(settle, () => settle(undefined));
  return request;
}

const hasFailed = (request) => !Number.isFinite(request.loadedAt);

/**
 * Age alone says nothing: with a stale window, a rarely used key is old at its next request. But
 * that request starts a refresh, which has to end within the time that a client would wait.
 */
function outdatedAmong(requests, ttl) {
  const idOf = ({ key, loadedAt }) => `${key} ${loadedAt}`;
  const foundExpiredAt = new Map();
  for (const request of requests.toReversed()) {
    // The extra second is needed because HTTP counts whole seconds.
    const isExpired = request.sentAt > request.loadedAt + ttl + 1000;
    if (isExpired) foundExpiredAt.set(idOf(request), request.sentAt);
  }
  return (request) => request.sentAt > foundExpiredAt.get(idOf(request)) + PATIENCE_MS;
}

/** The reference cache: one query for each key and TTL, however long it takes. */
export function mapOfPromises(database, ttl) {
  const promises = new Map();
  return (key) => {
    if (!promises.has(key)) {
      const forget = () => promises.delete(key);
      const promise = database.query();
      promise.then(() => setTimeout(forget, ttl), forget);
      promises.set(key, promise);
    }
    return promises.get(key);
  };
}
