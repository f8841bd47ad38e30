/** Loads that outlast their callers or overlap: who joins them, and what they may still store. */
import assert from 'node:assert/strict';
import test from 'node:test';

import sinon from 'sinon';

import { load } from '../../../lib/package.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';

const { TTLCache } = await load();

const MINUTE = 60_000;
const CONTINUED = { timeout: 100, continueAfterTimeout: true };
const TIMED_OUT = 'ERR_CACHE_LOAD_TIMEOUT';

/** Returns a cache in virtual time. `ask` calls `getOrSet`, whose `runs` are settled by hand. */
function setUp(t) {
  const timers = sinon.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  t.after(() => timers.restore());
  const cache = new TTLCache({ clock: { now: () => Date.now() } });
  const runs = [];
  const loader = (context) => {
    runs.push({ context, ...deferred() });
    return runs.at(-1).promise;
  };
  const ask = async (options) => {
    const result = cache.getOrSet('a', loader, options).catch((error) => error);
    await turn();
    return { result };
  };
  const askAndAbort = async (options) => {
    const controller = new AbortController();
    await ask({ ...options, signal: controller.signal });
    controller.abort(new Error('gone'));
  };
  const settle = async (index, outcome) => {
    runs[index][outcome instanceof Error ? 'reject' : 'resolve'](outcome);
    await turn();
  };
  return { cache, timers, runs, ask, askAndAbort, settle };
}

/** Starts a load, and advances the time until it has run in the background for a minute. */
async function setUpOverdue(t, options) {
  const world = setUp(t);
  await world.ask({ ...CONTINUED, ...options });
  world.timers.tick(100 + MINUTE);
  return world;
}

test('calls join a load in the background for a minute', async (t) => {
  const { timers, runs, ask } = setUp(t);
  await ask(CONTINUED);
  timers.tick(100 + MINUTE - 1);
  await ask(CONTINUED);
  assert.equal(runs.length, 1);
  timers.tick(1);
  await ask(CONTINUED);
  assert.equal(runs.length, 2);
});

test('calls join a load for all of its timeout, also in the background', async (t) => {
  const { timers, runs, ask, askAndAbort } = setUp(t);
  await ask({ timeout: 5 * MINUTE });
  await askAndAbort(CONTINUED);
  timers.tick(2 * MINUTE);
  await ask();
  assert.equal(runs.length, 1);
});

test('a call without a timeout replaces a load that has outlasted its own', async (t) => {
  const { timers, ask, settle } = setUp(t);
  await ask({ timeout: 100 });
  await ask();
  timers.tick(100);
  const { result } = await ask();
  await settle(1, 'new');
  assert.equal(await result, 'new');
});

/** The events before an overdue load returns 'old', and the value that is cached afterwards. */
const BESIDE_OVERDUE = {
  'a second load': ['old', ({ ask }) => ask({ tags: ['t'] })],
  'a failed load and a third': [
    'old',
    async ({ ask, settle }) => {
      await ask();
      await settle(1, new Error('down'));
      await ask();
    },
  ],
  'a call with fresh': [undefined, ({ ask }) => ask({ fresh: true })],
  'a second load that finds nothing': [
    undefined,
    async ({ ask, settle }) => {
      await ask();
      await settle(1, undefined);
    },
  ],
  'a call with a tag that was invalidated': [
    undefined,
    async ({ cache, ask }) => {
      await cache.invalidateTags('t');
      await ask({ tags: ['t'] });
    },
  ],
  'such a call that joins a second load': [
    undefined,
    async ({ cache, ask }) => {
      await cache.invalidateTags('t');
      await ask();
      await ask({ tags: ['t'] });
    },
  ],
};

for (const [name, [held, steps]] of Object.entries(BESIDE_OVERDUE)) {
  test(`an overdue load is ${held ? '' : 'not '}stored after ${name}`, async (t) => {
    const world = await setUpOverdue(t);
    await steps(world);
    await world.settle(0, 'old');
    assert.equal(await world.cache.get('a'), held);
  });
}

test('after a replaced load ends, the new one can be joined and invalidated', async (t) => {
  const { cache, timers, runs, ask, settle } = setUp(t);
  await ask({ timeout: 100 });
  await ask({ fresh: true });
  timers.tick(100);
  await settle(0, 'old');
  const { result } = await ask();
  assert.equal(runs.length, 2);
  await cache.delete('a');
  await settle(1, 'deleted');
  assert.deepEqual([await result, await cache.get('a')], ['deleted', undefined]);
});

for (const isRunning of [true, false]) {
  test(`close ${isRunning ? 'aborts a running' : 'spares an ended'} continued load`, async (t) => {
    const { cache, timers, runs, ask, settle } = setUp(t);
    await ask(CONTINUED);
    timers.tick(100);
    if (!isRunning) await settle(0, 1);
    await cache.close();
    assert.equal(runs[0].context.signal.aborted, isRunning);
  });
}

test('close also aborts a continued load whose key has a newer load', async (t) => {
  const { cache, timers, runs, ask } = setUp(t);
  await ask(CONTINUED);
  timers.tick(100);
  await cache.delete('a');
  await ask(CONTINUED);
  timers.tick(100);
  const signals = runs.map(({ context }) => context.signal);
  const aborted = () => signals.map((signal) => signal.aborted);
  assert.deepEqual(aborted(), [false, false]);
  await cache.close();
  assert.deepEqual(aborted(), [true, true]);
});

const KEEPING = { cacheErrors: '1h' };

test('cacheErrors caches a timeout that cancels the loader', async (t) => {
  const { cache, timers, runs, ask } = setUp(t);
  await ask({ ...KEEPING, timeout: 100 });
  assert.equal(runs[0].context.signal.aborted, false);
  timers.tick(100);
  await assert.rejects(
    cache.getOrSet('a', () => 1),
    { code: TIMED_OUT },
  );
});

test('cacheErrors does not cache a timeout while the loader goes on', async (t) => {
  const { cache, timers, ask } = setUp(t);
  await ask({ ...KEEPING, timeout: 100 });
  timers.tick(100);
  cache.on('error', () => undefined);
  assert.equal(await cache.getOrSet('a', () => 1), 1);
});

test("cacheErrors does not give one caller's abort to the next", async (t) => {
  const { cache, runs, askAndAbort } = setUp(t);
  await askAndAbort(KEEPING);
  assert.equal(runs[0].context.signal.aborted, true);
  assert.equal(await cache.getOrSet('a', () => 1), 1);
});

test('cacheErrors does not cache the error of a load from before a delete', async (t) => {
  const { cache, ask, settle } = setUp(t);
  await ask(KEEPING);
  await cache.delete('a');
  await settle(0, new Error('down'));
  assert.equal(await cache.getOrSet('a', () => 1), 1);
});

test('cacheErrors does not cache the error of an overdue load that was replaced', async (t) => {
  const { cache, ask, settle } = await setUpOverdue(t, KEEPING);
  cache.on('error', () => undefined);
  await ask();
  await settle(0, new Error('down'));
  await settle(1, undefined);
  assert.equal(await cache.getOrSet('a', () => 1), 1);
});

test('the timer of a call that has joined ends with the load', async (t) => {
  const { cache, timers, ask, settle } = setUp(t);
  await ask();
  const before = timers.countTimers();
  await ask();
  const many = cache.getOrSetMany(['a'], assert.fail);
  await turn();
  assert.ok(timers.countTimers() > before);
  await settle(0, undefined);
  await many;
  assert.equal(timers.countTimers(), before);
});

test('calls that share a timer all reject, and later ones wait again', async (t) => {
  const { timers } = setUp(t);
  // With a clock that stands still, all calls are in the same millisecond.
  const cache = new TTLCache({ clock: { now: () => 0 } });
  const query = deferred();
  const ask = () => cache.getOrSet('a', () => query.promise).catch(({ code }) => code);
  const [first, ...joined] = [ask(), ask(), ask()];
  await turn();
  timers.tick(5 * MINUTE);
  assert.deepEqual(await Promise.all(joined), [TIMED_OUT, TIMED_OUT]);
  const later = ask();
  await turn();
  query.resolve('slow');
  assert.deepEqual([await first, await later], ['slow', 'slow']);
});

test('a loader that asks for its own key waits until its timeout', async (t) => {
  const { cache, timers } = setUp(t);
  const loader = () => cache.getOrSet('a', () => 'inner', { timeout: 100 });
  const refused = assert.rejects(cache.getOrSet('a', loader), { code: TIMED_OUT });
  await turn();
  timers.tick(100);
  await refused;
});
