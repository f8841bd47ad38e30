/**
 * Fake timers that are installed after a cache exists, removed before it closes, or omit `Date`.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import sinon from 'sinon';

import { load } from '../../lib/package.mjs';
import { elapse, virtualTest } from '../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');

const TIMERS = ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'];
/** The timers and clocks to fake. Those that the test runner needs stay real. */
const TIME = [...TIMERS, 'Date', 'performance'];

/** Runs `work` while sinon fakes the globals in `toFake`. */
async function faked(toFake, work) {
  const clock = sinon.useFakeTimers({ toFake });
  try {
    return await work(clock);
  } finally {
    clock.restore();
  }
}

test('an LRUCache follows fake timers that are installed after it was created', async () => {
  const cache = new LRUCache({ max: 10, ttl: 60_000 });
  cache.set('before', 1).get('before');
  await faked(TIME, (clock) => {
    cache.set('a', 1);
    clock.tick(60_000);
    assert.equal(cache.get('a'), 1);
    clock.tick(1);
    assert.deepEqual([cache.get('a'), cache.get('before')], [undefined, undefined]);
  });
});

test('an LRUCache keeps an entry for exactly its TTL, whenever the fake timers came', async () => {
  for (let run = 0; run < 16; run++) {
    // Rounding errors arise where adding the TTL passes a power of two.
    const ttl = 2 ** (8 + run);
    const cache = new LRUCache({ max: 10, ttl });
    cache.set('before', 1).get('before');
    await faked(TIME, (clock) => {
      cache.set('a', 1);
      clock.tick(ttl);
      assert.deepEqual([cache.getRemainingTTL('a'), cache.get('a')], [0, 1]);
    });
  }
});

virtualTest('an LRUCache read under fake timers expires after them', async () => {
  const cache = new LRUCache({ max: 10, ttl: 1_000 });
  await faked(TIME, (clock) => {
    cache.set('a', 1);
    clock.tick(60_000);
    cache.set('b', 1);
    assert.deepEqual([cache.get('a'), cache.get('b')], [undefined, 1]);
  });
  assert.equal(cache.get('b'), 1);
  await elapse(1_050);
  assert.equal(cache.get('b'), undefined);
});

test('an LRUCache notices a fake clock that comes without fake timers', async () => {
  const cache = new LRUCache({ max: 10, ttl: 1_000 });
  cache.set('a', 1).get('a');
  await faked(['Date', 'performance'], async (clock) => {
    clock.tick(5_000);
    cache.set('b', 1);
    // Timers fire in order, so the cache's saved real timestamp has expired after this timer.
    await new Promise((resolve) => setTimeout(resolve, cache.ttlResolution));
    assert.deepEqual([cache.get('a'), cache.get('b')], [undefined, 1]);
  });
});

test('runAll of fake timers terminates, whether or not the clock is faked too', async () => {
  for (const toFake of [TIME, TIMERS]) {
    await faked(toFake, async (clock) => {
      const cache = new TTLCache({ defaultTtl: '5m' });
      await cache.set('a', 1);
      new LRUCache({ ttl: 1_000, ttlAutopurge: true }).set('a', 1);
      clock.runAll();
      assert.equal(clock.countTimers(), 0);
      // The next write sets a timer again.
      await cache.set('b', 1);
      assert.equal(clock.countTimers(), 1);
      await cache.close();
    });
  }
});

test('a real timer is not passed to the fake clearTimeout, so sinon does not warn', async () => {
  const warn = sinon.stub(console, 'warn');
  const cache = new TTLCache();
  await cache.set('a', 1);
  await faked(TIME, async () => {
    await cache.set('b', 1, 5);
    await cache.close();
  });
  warn.restore();
  assert.equal(warn.callCount, 0);
});
