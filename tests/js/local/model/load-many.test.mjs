/** Compares `getOrSetMany` with a `getOrSet` for each key, in random sequences of calls. */
import assert from 'node:assert/strict';
import test from 'node:test';

import sinon from 'sinon';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer, Random } from '../../../lib/random.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';

const { TTLCache } = await load();

const KEYS = ['a', 'b', 'c', 'd'];
const OPTIONS = {
  timeout: 25,
  softTimeout: 10,
  continueAfterTimeout: true,
  tags: ['t'],
  fresh: true,
  cacheErrors: 25,
  refreshAhead: 0.5,
};

class Hooked extends TTLCache {
  postGet = async (key, value) => (key === 'd' ? undefined : value);
}

async function together(cache, keys, valueOf, options) {
  const loader = (missing) => Promise.all(missing.map(async (key) => [key, await valueOf(key)]));
  return [...(await cache.getOrSetMany(keys, loader, options)).values()];
}

function oneByOne(cache, keys, valueOf, options) {
  return Promise.all(keys.map((key) => cache.getOrSet(key, () => valueOf(key), options)));
}

/** Resolves with the events, results and counters after each of some random steps. */
async function historyOf(random, timers, ask) {
  const cache = new (random.pick([TTLCache, TTLCache, Hooked]))({
    clock: { now: () => timers.now },
    defaultTtl: 30,
    staleIfError: random.pick([0, 200]),
    staleWhileRevalidate: random.pick([0, 20]),
  });
  const [history, events, sources, callers] = [[], [], [], []];
  for (const event of ['hit', 'miss', 'set', 'remove', 'refresh', 'error']) {
    cache.on(event, ({ key }) => events.push(`${event} ${key}`));
  }
  const call = (step) => {
    const [source, caller] = [deferred(), new AbortController()];
    sources.push(source);
    callers.push(caller);
    const valueOf = async (key) => {
      events.push(`load ${key}`);
      return (await source.promise) ? key + step : Promise.reject(new Error('down'));
    };
    const given = Object.entries({ ...OPTIONS, signal: caller.signal });
    const options = Object.fromEntries(given.filter(() => random.happens(0.3)));
    const keys = KEYS.filter(() => random.happens(0.6));
    ask(cache, keys, valueOf, options)
      .catch(() => 'rejected')
      .then((result) => events.push(`${step}: ${result}`));
  };
  const settle = () =>
    sources.splice(random.below(sources.length), 1)[0]?.resolve(random.happens(0.7));
  const wait = () => timers.tick(random.pick([5, 12, 30]));
  const abort = () => callers.pop()?.abort();
  const change = () => cache[random.pick(['delete', 'expire'])](random.pick(KEYS));
  const invalidate = () => cache.invalidateTags('t');
  for (let step = 0; step < 40; step++) {
    await random.pick([call, call, call, settle, settle, wait, wait, abort, change, invalidate])(
      step,
    );
    await turn();
    const { hits, misses, staleHits, coalesced } = cache.getStats();
    history.push([events.splice(0).sort(), hits, misses, staleHits, coalesced]);
  }
  return history;
}

test('getOrSetMany has the results, events and counters of a getOrSet for each key', async (t) => {
  const timers = sinon.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  t.after(() => timers.restore());
  await forSeeds(amount(40, longer(60, 200)), async (_, seed) => {
    const expected = await historyOf(new Random(seed), timers, oneByOne);
    assert.deepEqual(await historyOf(new Random(seed), timers, together), expected);
  });
});
