/** Bursts on a slow driver with a pool, in virtual time. A miss is never wrong: count the loads. */
import '../../../lib/untracked.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { loadSource, loadSources } from '../../../lib/source.mjs';
import {
  block,
  elapse,
  inVirtualTime,
  timeOf,
  virtualTest,
} from '../../../lib/time/virtual-time.mjs';
import {
  assertBelow,
  BURSTS,
  CONTINUE,
  each,
  keysOf,
  LOAD,
  modelTest,
  outcomeOf,
  setUp,
  SLACK_MS,
} from '../../lib/pool-bursts.mjs';
import { PooledDriver } from '../../lib/pooled-driver.mjs';

for (const [name, burst] of Object.entries(BURSTS)) {
  modelTest(`${name} stores a burst`, async ({ cache, keysFor, countMissing }) => {
    const keys = keysFor(3);
    await burst(cache, keys);
    assert.deepEqual([await countMissing(keys), cache.getStats().failed], [0, 0]);
  });
}

virtualTest('invalidateTags and deleteMany remove 100 keys at a round trip of 80 ms', async () => {
  for (const remove of [
    (on, keys) => on.invalidateTags(...keys),
    (on, keys) => on.deleteMany(keys),
  ]) {
    const { cache, other, countMissing } = setUp(4, () => 80);
    const keys = keysOf(100);
    await each(keys, (key) => other.set(key, 1, { tags: [key] }));
    await remove(cache, keys);
    assert.equal(await countMissing(keys), 100);
  }
});

virtualTest('a hit overtakes the queued refresh of its entry or its tag marker', async () => {
  const { cache, other } = setUp(4, () => 80);
  const stale = { ttl: 100, staleWhileRevalidate: '1m' };
  await other.set('stale', 1, stale);
  await other.set('tagged', 1, { tags: ['t'], ttl: '1m' });
  await elapse(200);
  await cache.getOrSet('stale', () => elapse(1000).then(() => 2), stale);
  const extending = cache.set('longer', 1, { tags: ['t'], ttl: '1d' });
  const burst = elapse(10).then(() => BURSTS.set(cache, keysOf(300)));
  await elapse(3000);
  const hits = Promise.all([cache.getOrSet('stale', assert.fail, stale), cache.get('tagged')]);
  assertBelow(await timeOf(() => hits), 1000);
  assert.deepEqual(await hits, [1, 1]);
  await Promise.all([extending, burst]);
});

modelTest("a key's calls keep their order in a burst", async ({ cache, keysFor }) => {
  const burst = BURSTS.set(cache, keysFor(3));
  const calls = [
    cache.set('a', 1),
    cache.get('a'),
    cache.delete('a'),
    cache.has('a', { timeout: '1m' }),
  ];
  assert.deepEqual(await Promise.all(calls), [true, 1, true, false]);
  await burst;
});

modelTest('a slow load keeps its lease in a burst', async ({ cache, other, keysFor }) => {
  const loading = cache.getOrSet('slow', () => elapse(5000));
  await elapse(700);
  await Promise.all([loading, BURSTS.set(cache, keysFor(4)), other.getOrSet('slow', assert.fail)]);
});

modelTest('a call is queued for at most ten seconds', async ({ cache, keysFor, countMissing }) => {
  const keys = keysFor(13);
  const writing = each(keys, (key) => outcomeOf(cache.set(key, 1)));
  assert.equal(Math.floor((await timeOf(() => writing)) / 100), 110);
  assert.match((await writing).at(-1).message, /too busy .* make fewer calls at a time/);
  assertBelow(await countMissing(keys), keys.length / 3);
  assert.equal(await cache.set('later', 1), true);
});

modelTest(
  'a silent driver fails a burst after timeout',
  async ({ cache, driver, keysFor, random }) => {
    const writing = each(keysFor(5), (key) => outcomeOf(cache.set(key, 1)));
    await elapse(random.pick([0, 700, 2500]));
    driver.hangs = () => true;
    assertBelow(await timeOf(() => writing), 1000 + SLACK_MS);
    assert.match((await writing).at(-1).message, /did not answer within 1000 ms/);
  },
);

const TIMED_OUT = (ms) =>
  `the engine 'custom' did not answer within ${ms} ms; a write may have been applied`;
const BUSY = '; it is busy and answers other calls, so make fewer at a time';

for (const [where, count, timeout] of [
  ['in the queue', 400, 2000],
  ['in the queue after a short timeout', 400, 100],
  ["in the driver's pool", 40, 500],
]) {
  virtualTest(`a call that times out ${where} says if the engine is busy or silent`, async () => {
    for (const isSilent of [false, true]) {
      const { cache, driver } = setUp(1, () => 20, { timeout });
      driver.hangs = () => isSilent;
      const outcomes = await each(keysOf(count), (key) => outcomeOf(cache.set(key, 1)));
      const { name, code, message } = outcomes.at(-1);
      assert.deepEqual([name, code], ['CacheConnectionError', 'ERR_CACHE_CONNECTION']);
      assert.equal(message, TIMED_OUT(timeout) + (isSilent ? '' : BUSY));
    }
  });
}

virtualTest('only a write that times out says that it may have been applied', async () => {
  const { cache, driver } = setUp(4, () => 20, { timeout: 100 });
  driver.hangs = () => true;
  const reads = [cache.get('a'), cache.has('b'), cache.getOrSet('c', () => 1)];
  const outcomes = await each([...reads, cache.set('d', 1), cache.delete('e')], outcomeOf);
  const ofRead = "the engine 'custom' did not answer within 100 ms";
  assert.deepEqual(
    outcomes.map(({ message }) => message),
    [ofRead, ofRead, ofRead, TIMED_OUT(100), TIMED_OUT(100)],
  );
});

virtualTest('an engine that goes silent in a burst is not called busy', async () => {
  const { cache, driver } = setUp(1, () => 20, { timeout: 2000 });
  const writing = each(keysOf(400), (key) => outcomeOf(cache.set(key, 1)));
  await elapse(800);
  driver.hangs = () => true;
  assert.equal((await writing).at(-1).message, TIMED_OUT(2000));
});

virtualTest('a locked row fails after timeout while other calls are answered', async () => {
  const { cache, driver } = setUp(4, () => 20);
  driver.hangs = (_method, key) => key === 'locked';
  const failing = timeOf(() =>
    assert.rejects(cache.set('locked', 1), { message: TIMED_OUT(1000) }),
  );
  for (const key of keysOf(100)) await cache.set(key, 1);
  assertBelow(await failing, 1000 + SLACK_MS);
});

modelTest("a call's timeout, signal and 'load' cover its wait", async ({ cache, keysFor }) => {
  const burst = BURSTS.set(cache, keysFor(5));
  const signal = AbortSignal.timeout(1000);
  const calls = [
    outcomeOf(cache.set('a', 1, { timeout: '1s' })),
    assert.rejects(cache.set('b', 1, { signal }), { name: 'TimeoutError' }),
    cache.set('c', 1, LOAD),
    cache.namespace('n', LOAD).delete('d'),
  ];
  assertBelow(await timeOf(() => Promise.all(calls)), 1000 + SLACK_MS);
  await burst;
});

virtualTest('a burst is stored although its callers have timed out', async () => {
  for (const how of [{}, { tags: ['t'] }, CONTINUE]) {
    const { cache, countMissing } = setUp(4, () => 80);
    const keys = keysOf(150);
    const load = (key) => cache.getOrSet(key, () => 1, { timeout: '2s', ...how });
    const loading = each(keys, (key) => outcomeOf(load(key)));
    assertBelow(await timeOf(() => loading), 2000 + SLACK_MS);
    assert.equal((await loading).at(-1).name, 'CacheLoadError');
    await elapse(10_000);
    assert.deepEqual([await countMissing(keys), cache.getStats().failed], [0, 0]);
  }
});

virtualTest('time in the queue counts for the timeout, and the value is stored later', async () => {
  const { cache, other } = setUp(4, () => 80);
  await other.set('tagged', 0, { tags: ['t'] });
  await other.invalidateTags('t');
  const burst = BURSTS.getOrSet(cache, keysOf(200));
  await elapse(1500);
  const loader = () => elapse(1500).then(() => 1);
  const calls = [
    cache.getOrSet('new', loader, { timeout: '6s', staleIfError: '1m' }),
    cache.getOrSet('tagged', loader, { timeout: '6s' }),
  ];
  const late = (call) => assert.rejects(call, { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  await Promise.all([burst, ...calls.map(late)]);
  await elapse(10_000);
  assert.deepEqual([await other.get('new'), await other.get('tagged')], [1, 1]);
});

const BEHIND_MARKER = {
  get: (cache, options) => cache.get('a', undefined, options),
  has: (cache, options) => cache.has('a', options),
  set: (cache, options) => cache.set('a', 2, options),
  delete: (cache, options) => cache.delete('a', options),
  touch: (cache, options) => cache.touch('a', '1m', options),
  expire: (cache, options) => cache.expire('a', options),
  clear: (cache, options) => cache.clear(options),
  getOrSet: (cache, options) => cache.getOrSet('a', () => 2, { tags: ['t'], ...options }),
};

for (const options of [LOAD, { timeout: '1s' }]) {
  virtualTest(`${Object.keys(options)} limits the wait for another call's tag marker`, async () => {
    const { cache, other } = setUp(4, () => 80);
    const burst = BURSTS.set(cache, keysOf(250));
    const writing = cache.set('a', 1, { tags: ['t'] });
    await each(Object.entries(BEHIND_MARKER), async ([name, call]) => {
      const outcome = outcomeOf(call(cache, options));
      assertBelow(await timeOf(() => outcome), 1200);
      const code = name === 'getOrSet' ? 'ERR_CACHE_LOAD_TIMEOUT' : 'ERR_CACHE_CONNECTION';
      assert.equal((await outcome)?.code, options === LOAD ? undefined : code, name);
    });
    await Promise.all([burst, writing]);
    await cache.close();
    // A removal still follows the write, whether it has resolved or rejected.
    assert.equal(await other.get('a'), undefined);
  });
}

virtualTest('without a burst, a call with a timeout waits for a slow tag marker', async () => {
  const { cache } = setUp(4, () => 400);
  const calls = [cache.set('a', 1, { tags: ['t'] }), cache.get('a', undefined, { timeout: '1s' })];
  assert.deepEqual(await Promise.all(calls), [true, 1]);
});

for (const options of [LOAD, { timeout: '1s' }]) {
  const giveUp = async ({ cache, keysFor, countMissing }) => {
    const keys = keysFor(3);
    // The read, the claim and the write each have a second.
    assertBelow(await timeOf(() => BURSTS.getOrSet(cache, keys)), 3000);
    const missing = await countMissing(keys);
    assert.ok(missing > 0 && cache.getStats().failed >= missing);
    await cache.close();
  };
  modelTest(
    `a cache with ${Object.keys(options)} gives up, and reports each loss`,
    giveUp,
    options,
  );
}

virtualTest("with 'load', a burst is stored if its claims take less than timeout", async () => {
  const { cache, countMissing } = setUp(4, () => 20, LOAD);
  await cache.set('first', 1);
  const keys = keysOf(180);
  // One read, and 360 writes on four connections that are never idle.
  assert.equal(await timeOf(() => BURSTS.getOrSet(cache, keys)), 20 + 1800);
  assert.equal(await countMissing(keys), 0);
});

virtualTest('getOrSetMany stores more keys than the driver can keep leases for', async () => {
  const { cache, countMissing } = setUp(2, () => 40);
  await BURSTS.getOrSetMany(cache, keysOf(150));
  assert.equal(await countMissing(keysOf(150)), 0);
});

virtualTest('a driver without a pool gets a whole burst once it has proved fast', async () => {
  const roundTripsOf = async (ms, options) => {
    const { cache, countMissing } = setUp(Infinity, () => ms, options);
    const counts = [];
    for (const keys of [keysOf(500, 'a'), keysOf(500, 'b')]) {
      counts.push((await timeOf(() => BURSTS.getOrSet(cache, keys))) / ms);
      assert.equal(await countMissing(keys), 0);
    }
    return counts;
  };
  assert.deepEqual(await roundTripsOf(50), [4, 3]);
  assert.deepEqual(await roundTripsOf(400, LOAD), [3, 3]);
});

virtualTest('timeouts lower the concurrency limit, so the next burst is stored', async () => {
  const { driver, cache } = setUp(Infinity, () => 20);
  const countFailed = async (keys) => {
    const outcomes = await each(keys, (key) => outcomeOf(cache.set(key, 1)));
    return outcomes.filter((outcome) => outcome !== true).length;
  };
  await cache.set('first', 1);
  assert.equal(await countFailed(keysOf(500, 'fast')), 0);
  driver.before = new PooledDriver(new Map(), 4, () => 80).before;
  assertBelow(0, await countFailed(keysOf(200, 'surprised')));
  await elapse(20_000);
  assert.equal(await countFailed(keysOf(200, 'next')), 0);
});

virtualTest('under lasting overload most writes of the driver are in time', async () => {
  const { cache } = setUp(4, () => 80, { timeout: '1s' });
  const calls = [];
  for (let step = 0; step < 100; step++) {
    calls.push(...keysOf(10, `${step}:`).map((key) => outcomeOf(cache.set(key, 1))));
    await elapse(100);
  }
  // In the last five seconds, the driver can write 250 rows.
  const stored = (await Promise.all(calls.slice(500))).filter((it) => it === true).length;
  assertBelow(200, stored);
});

test('as on NATS, calls without a queue get more time only if the loop is blocked', async () => {
  const { calls, backlog } = await loadSources({
    calls: 'cluster/engines/calls.ts',
    backlog: 'cluster/engines/backlog.ts',
  });
  /** The answers come one after the other, and each is followed by `work`. */
  const countFailures = async (timeout, work) => {
    const engine = new calls.EngineCalls('nats', { backlog: new backlog.Backlog() }, () => {});
    let last = Promise.resolve();
    const send = () => (last = last.then(() => elapse(1)).then(work));
    const outcomes = await each(keysOf(20), () => outcomeOf(engine.run(timeout, send)));
    await last;
    return outcomes.filter((it) => it instanceof Error).length;
  };
  await inVirtualTime(async () => {
    assert.equal(await countFailures('patient', () => block(400)), 0);
    assert.notEqual(await countFailures(1000, () => block(400)), 0);
    assert.equal(await countFailures('patient', () => elapse(400)), 18);
  });
});

test('beyond 100,000 waiting calls, a call rejects immediately', async () => {
  const { DriverQueue } = await loadSource('cluster/engines/custom/queue.ts');
  const queue = new DriverQueue('slow', { noteAnswer() {} });
  const signal = Object.assign(new AbortController().signal, { patienceMs: 1 });
  const hang = () => new Promise(() => {});
  for (let at = 0; at < 64 + 100_000; at++) void queue.run(signal, hang);
  await assert.rejects(queue.run(signal, assert.fail), {
    code: 'ERR_CACHE_CONNECTION',
    message: /too busy: 100000 calls are waiting/,
  });
});
