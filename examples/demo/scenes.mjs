/**
 * The short scenarios of the demo. They use a manual clock, so nothing waits, and every run prints
 * the same lines.
 */
import { createCache } from 'tidecache/http';
import { TTLCache, withCache } from 'tidecache';

/** A clock for tests and demonstrations. */
class ManualClock {
  #now = Date.UTC(2026, 10, 22, 9);

  now() {
    return this.#now;
  }

  advance(ms) {
    this.#now += ms;
  }

  /** Returns the time of day, as HH:MM:SS.mmm. */
  toString() {
    return new Date(this.#now).toISOString().slice(11, 23);
  }
}

const clock = new ManualClock();
/** The keys and reasons passed to `onEvicted` since the last printed line. */
let left = [];

function begin(title, code) {
  console.log(`\n== ${title} ==`);
  console.log(`${code}\n`);
}

/** Prints one line: the time, the call, its result, and the entries that it evicted. */
function say(call, outcome) {
  const tail = left.length === 0 ? '' : `  onEvicted: ${left.join(', ')}`;
  left = [];
  console.log(`${clock}  ${call.padEnd(34)} ${outcome.padEnd(14)}${tail}`.trimEnd());
}

/** Returns a cache that uses the manual clock and records its evictions in `left`. */
function makeCache(options) {
  return new TTLCache({
    ...options,
    clock,
    onEvicted: (key, _value, reason) => left.push(`${key} ${reason}`),
  });
}

const shown = (value) => (value === undefined ? 'undefined' : JSON.stringify(value));

/** Runs the `TTLCache` scenarios. The last one replays a few requests from `input`. */
export async function playLocalScenes(input) {
  await sharedLoads();
  await staleValues();
  await cachedFunction();
  await sliding();
  await transactions();
  await hitsAndMisses(input);
}

async function sharedLoads() {
  begin(
    'Stampede protection: concurrent misses share one load',
    "await users.getOrSet('7', () => loadUser('7'));   // defaultTtl: '5m'",
  );
  const users = makeCache({ maxSize: 10_000, defaultTtl: '5m' });
  const getUser = () => users.getOrSet('7', async () => ({ name: 'Ada' }));
  const report = (call, user) => say(call, `${shown(user)}, loads: ${users.getStats().loads}`);
  const [first] = await Promise.all(Array.from({ length: 100 }, getUser));
  report('100 times getOrSet 7 at once', first);
  clock.advance(299_999);
  report('just before the TTL ends', await getUser());
  clock.advance(1);
  report('when it has ended', await getUser());
  await users.close();
}

async function staleValues() {
  begin(
    'Stale values while the source fails',
    "await prices.getOrSet('tea', load, { ttl: '10s', staleIfError: '1h', tags: ['drinks'] });",
  );
  const prices = new TTLCache({ clock });
  prices.on('error', ({ error }) => say("the event 'error'", (error.cause ?? error).message));
  const options = { ttl: '10s', staleIfError: '1h', tags: ['drinks'] };
  for (const [call, load] of [
    ['getOrSet tea', async () => 499],
    ['getOrSet tea, database down', () => Promise.reject(new Error('connection refused'))],
    ['getOrSet tea, database back', async () => 549],
  ]) {
    clock.advance(15_000);
    const { value, status } = await prices.getOrSetEntry('tea', load, options);
    say(call, `${value}, ${status}`);
  }
  say('invalidateTags drinks', `${await prices.invalidateTags('drinks')} removed`);
  await prices.close();
}

async function cachedFunction() {
  begin('A cached function', "const search = withCache(results, searchShop, { ttl: '10s' });");
  const results = makeCache();
  let runs = 0;
  const search = withCache(results, async (word) => `run ${++runs} for ${word}`, { ttl: '10s' });
  for (const word of ['tea', 'cups', 'tea']) say(`search('${word}')`, await search(word));
  await results.close();
}

async function sliding() {
  begin(
    'Sliding expiry: each use restarts the TTL',
    "const carts = new TTLCache({ defaultTtl: '30s', sliding: true });",
  );
  const carts = makeCache({ defaultTtl: '30s', sliding: true });
  await carts.set('cart/7', ['tea']);
  for (const wait of [20_000, 20_000, 30_000]) {
    clock.advance(wait);
    say(`${wait / 1000} s later: get cart/7`, shown(await carts.get('cart/7')));
  }
  await carts.close();
}

async function transactions() {
  begin(
    'A transaction: two buyers, one stock',
    'await stock.transaction(async (tx) => { ... }, { retries: 1 });',
  );
  const stock = makeCache({ defaultTtl: Infinity });
  await stock.set('tea', 10);
  say('set tea', '10');
  let attempt = 0;
  await stock.transaction(
    async (tx) => {
      attempt++;
      const held = await tx.get('tea');
      say(`attempt ${attempt}: tx.get tea`, String(held));
      if (attempt === 1) {
        await stock.set('tea', 7);
        say('meanwhile another buyer: set tea', '7');
      }
      await tx.set('tea', held - 2);
      say(`attempt ${attempt}: tx.set tea`, `${held - 2}, seen by nobody yet`);
    },
    { retries: 1 },
  );
  say('committed; get tea', String(await stock.get('tea')));
  await stock.close();
}

async function hitsAndMisses(input) {
  const { from, keys } = excerpt(input);
  begin(
    `Hits, misses, evictions: ${input.title}, from request ${from + 1} on`,
    `const pages = new TTLCache({ maxSize: ${ROOM}, defaultTtl: '5m' });   // lru is the default`,
  );
  const pages = makeCache({ maxSize: ROOM, defaultTtl: '5m' });
  for (const key of keys) {
    const page = await pages.get(key);
    if (page === undefined) await pages.set(key, `page ${key}`);
    say(`get ${shorten(key)}`, page === undefined ? 'miss, then set' : 'hit');
    clock.advance(250);
  }
  const { hits, misses, evictions, items, hitRate } = pages.getStats();
  const counted = { hits, misses, evictions, items, hitRate: Number(hitRate.toFixed(3)) };
  say('getStats', shown(counted));
  await pages.close();
}

/** The capacity of the cache in the eviction scenario, and the number of requests shown. */
const ROOM = 3;
const SHOWN = 7;

/** Returns the first run of `SHOWN` requests with the most hits, but at most a third hits. */
function excerpt({ ids, names }) {
  let best = { from: 0, repeats: -1 };
  for (let from = 0; from + SHOWN <= Math.min(ids.length, 5_000); from++) {
    const window = [...ids.subarray(from, from + SHOWN)];
    const isRepeat = (id, at) => window.slice(Math.max(0, at - ROOM), at).includes(id);
    const repeats = window.filter(isRepeat).length;
    if (repeats > best.repeats && repeats <= SHOWN / 3) best = { from, repeats };
  }
  const { from } = best;
  return { from, keys: [...ids.subarray(from, from + SHOWN)].map((id) => names[id]) };
}

const shorten = (key) => (key.length <= 28 ? key : `${key.slice(0, 12)}...${key.slice(-13)}`);

/** Runs the HTTP cache scenario. The origin is a function, so the network is not used. */
export async function playResponses() {
  begin(
    'An HTTP response with max-age=60 and an ETag: stored, hit, revalidated',
    "const cachedFetch = createCache({ maxBytes: '50MB', shared: true }).fetch(fetch);",
  );
  const headers = { 'cache-control': 'max-age=60', etag: '"v1"' };
  const origin = async (input, init) =>
    new Request(input, init).headers.get('if-none-match') === headers.etag
      ? new Response(null, { status: 304, headers })
      : new Response('tea', { headers });
  const cache = createCache({ maxBytes: '50MB', shared: true, clock });
  const cachedFetch = cache.fetch(origin);
  for (const wait of [0, 20_000, 50_000]) {
    clock.advance(wait);
    const response = await cachedFetch('https://shop.example/menu');
    const call = `GET /menu: ${response.status} ${shown(await response.text())}`;
    say(call, `Cache-Status: ${response.headers.get('cache-status')}`);
    await cache.settled();
  }
  await cache.close();
}
