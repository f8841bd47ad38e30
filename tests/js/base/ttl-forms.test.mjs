/** The forms of a TTL: a duration or options in every method, a `Date`, a function of the value. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';
import { manualClock } from '../../lib/tools.mjs';
import { KINDS } from '../options/per-call.mjs';

const { TTLCache, cached, withCache } = await load();

/** The calls that set the key `a` or restart its TTL. `how` is the TTL in any form. */
const CALLS = {
  set: (cache, how) => cache.set('a', '1', how),
  setMany: (cache, how) => cache.setMany({ a: '1' }, how),
  getOrSet: (cache, how) => cache.getOrSet('a', () => '1', how),
  getOrSetEntry: (cache, how) => cache.getOrSetEntry('a', async () => '1', how),
  setOptions: (cache, how) =>
    cache.getOrSet('a', ({ setOptions }) => {
      setOptions(how);
      return '1';
    }),
  update: (cache, how) => cache.update('a', () => '1', how),
  compareAndSet: async (cache, how) => {
    await cache.set('a', '0');
    const { version } = await cache.getEntry('a');
    await cache.compareAndSet('a', version, '1', how);
  },
  touch: async (cache, how) => {
    await cache.set('a', '1');
    await cache.touch('a', how);
  },
  transaction: (cache, how) => cache.transaction((tx) => tx.set('a', '1', how)),
  withCache: (cache, how) => withCache(cache, () => '1', how)(),
  cached: (cache, how) => {
    const method = cached(cache, how)(async () => '1', { kind: 'method', name: 'run' });
    return method.call({});
  },
};

/** Each form of a TTL of ten seconds, when the clock is at 1,000 ms. */
const FORMS = {
  'a number': 10_000,
  'a string': '10s',
  options: { ttl: '10s' },
  'a Date': new Date(11_000),
  'options with a Date': { ttl: new Date(11_000) },
};

for (const [kind, make] of Object.entries(KINDS)) {
  for (const [name, call] of Object.entries(CALLS)) {
    test(`${name} accepts a duration, options or an expiry Date: ${kind}`, async () => {
      for (const [form, how] of Object.entries(FORMS)) {
        const { cache, clock } = make();
        await call(cache, how);
        clock.advance(9_999);
        assert.equal((await cache.items()).length, 1, `${form}: it lives`);
        clock.advance(1);
        assert.equal((await cache.items()).length, 0, `${form}: it has ended`);
      }
    });
  }
}

test('sync.set, increment and namespace take a duration, too', async () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock });
  cache.sync.set('a', 1, new Date(11_000));
  await cache.increment('b', 1, '10s');
  await cache.namespace('part', '10s').set('c', 1);
  clock.advance(9_999);
  assert.deepEqual([await cache.has('a'), await cache.has('b')], [true, true]);
  clock.advance(1);
  assert.deepEqual([await cache.has('a'), await cache.has('b')], [false, false]);
  assert.equal(await cache.namespace('part').has('c'), false);
});

test('set with a Date in the past stores nothing and removes the old value', async () => {
  const cache = new TTLCache();
  await cache.set('session', 'old');
  assert.equal(await cache.set('session', 'new', new Date(Date.now() - 1)), true);
  assert.equal(await cache.get('session'), undefined);
});

test('a slow load does not move a deadline that is passed as a Date', async () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock });
  const slow = async () => {
    clock.advance(4_000);
    return 1;
  };
  await cache.getOrSet('a', slow, new Date(11_000));
  assert.equal((await cache.getEntry('a')).expiresAt, 11_000);
});

test('a ttl function computes the TTL from the loaded value', async () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock });
  let runs = 0;
  const token = async (seconds) => ({ run: ++runs, expires_in: seconds });
  const options = { ttl: ({ expires_in }) => expires_in * 1_000 };
  const ask = withCache(cache, token, options);
  assert.equal((await ask(30)).run, 1);
  clock.advance(29_999);
  assert.equal((await ask(30)).run, 1);
  clock.advance(1);
  assert.equal((await ask(30)).run, 2);
  await cache.getOrSet('a', () => token(10), options);
  clock.advance(10_000);
  assert.equal(await cache.has('a'), false);
});

test('a ttl function may return a Date, undefined, or a TTL that has passed', async () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock, defaultTtl: '1h' });
  const expiresAt = async (ttl) => {
    assert.equal(
      await cache.getOrSet('a', () => 'value', { fresh: true, ttl: () => ttl }),
      'value',
    );
    return (await cache.getEntry('a'))?.expiresAt;
  };
  assert.equal(await expiresAt(new Date(5_000)), 5_000);
  assert.equal(await expiresAt('2s'), 3_000);
  assert.equal(await expiresAt(undefined), 3_601_000);
  assert.equal(await expiresAt(0), undefined);
  assert.equal(await expiresAt(-5), undefined);
  await assert.rejects(expiresAt(NaN), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
});
