/** `subscribe`: a listener is called once for each change of what `get` returns for its key. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred, manualClock, turn } from '../../../lib/tools.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { joinBy } = await load('tidecache/channel');
const { dump, persistIn } = await load('tidecache/persist');

/** Returns the list of values that a listener of `key` reads. Its property `end` unsubscribes. */
function watch(cache, key) {
  const seen = [];
  const end = cache.subscribe(key, () => seen.push(cache.closed ? 'closed' : cache.sync.peek(key)));
  return Object.defineProperty(seen, 'end', { value: end });
}

/** Operations that each change the value of a key at most once. */
const STEPS = [
  (cache, key, value) => cache.set(key, value),
  (cache, key, value) => cache.set(key, value, { tags: ['t'], staleIfError: '1h' }),
  (cache, key, value) => cache.set(key, value, { ifAbsent: true, sliding: true }),
  (cache, key) => cache.set(key, 'too heavy'.repeat(100)),
  (cache, key, value) => cache.setMany({ [key]: value, b: value }),
  (cache, key, value) => cache.update(key, () => value),
  (cache, key, value) => cache.getOrSet(key, () => value),
  (cache, key, value) => cache.getOrSetMany([key], () => ({ [key]: value }), { fresh: true }),
  (cache, key) => cache.getOrSet(key, assert.fail, { cacheErrors: '1m' }),
  (cache, key, value) => cache.transaction((tx) => tx.delete(key).then(() => tx.set(key, value))),
  (cache, key) => cache.get(key),
  (cache, key) => cache.touch(key, '1h'),
  (cache, key) => cache.delete(key),
  (cache, key) => cache.take(key),
  (cache, key) => cache.expire(key),
  (cache) => cache.invalidateTags('t'),
  (cache) => cache.clear(),
  async (cache) => (cache.maxSize = cache.maxSize === 4 ? 2 : 4),
];

const KINDS = {
  values: () => ({}),
  weights: () => ({ maxWeight: 500, weigh: (value) => value.length }),
  bytes: () => ({ maxWeight: 500, storage: bytes() }),
};

for (const [kind, optionsOf] of Object.entries(KINDS)) {
  test(`listeners are called for every change and nothing else, with ${kind}`, () =>
    forSeeds(longer(amount(2, 5), 20), async (random) => {
      const root = new TTLCache({ maxSize: 4, clock: manualClock(), ...optionsOf() });
      const places = [root, root.namespace('n')].flatMap((cache) =>
        ['a', 'b', 'c'].map((key) => ({ cache, key, seen: watch(cache, key) })),
      );
      const read = () => places.map(({ cache, key }) => cache.sync.peek(key));
      for (let at = 0; at < 600; at++) {
        const [{ cache, key }, step] = [random.pick(places), random.pick(STEPS)];
        const before = read();
        await step(cache, key, random.pick(['x', 'y'])).catch(() => undefined);
        const heard = places.map(({ seen }) => seen.splice(0));
        const changes = read().map((value, place) => (value === before[place] ? [] : [value]));
        assert.deepEqual(heard, changes, `step ${at}: ${step}`);
      }
      await root.close();
    }));
}

virtualTest('subscribe reports an expiration on time, without a read or a sweep', async () => {
  const cache = new TTLCache({ defaultTtl: 100, cleanupInterval: false });
  await cache.set('before', 1);
  const keys = ['before', 'plain', 'stale', 'sliding', 'longer', 'shorter'];
  const gone = {};
  const start = Date.now();
  for (const key of keys) cache.subscribe(key, () => (gone[key] = Date.now() - start));
  await cache.setMany({ plain: 1, longer: 1, shorter: 1 });
  await cache.set('stale', 1, { staleWhileRevalidate: '1h' });
  await cache.set('sliding', 1, { sliding: true });
  await elapse(50);
  await Promise.all([cache.get('sliding'), cache.touch('longer', 200), cache.touch('shorter', 10)]);
  await elapse(1_000);
  assert.deepEqual(
    keys.map((key) => gone[key]),
    [100, 100, 100, 150, 250, 60],
  );
});

virtualTest('a listener that writes at the end of a TTL returns before its next call', async () => {
  const cache = new TTLCache({ defaultTtl: Infinity });
  await cache.set('a', 1, 100);
  const calls = [];
  cache.subscribe('a', () => {
    calls.push('begins');
    cache.sync.set('a', 2);
    calls.push('ends');
  });
  await elapse(200);
  assert.deepEqual(calls, ['begins', 'ends', 'begins', 'ends']);
});

test('timers come to an end if the clock stands still, and with the subscription', (t) => {
  const timers = new Set();
  t.mock.method(globalThis, 'setTimeout', (fire) => (timers.add(fire), fire));
  t.mock.method(globalThis, 'clearTimeout', (fire) => timers.delete(fire));
  const cache = new TTLCache({ clock: manualClock(), defaultTtl: 1, cleanupInterval: false });
  const seen = watch(cache, 'a');
  cache.sync.set('a', 1);
  let fired = 0;
  for (const fire of timers) if (fired++ < 100) fire();
  assert.deepEqual([seen, fired, timers.size], [[1], 31, 0]);
  cache.sync.set('a', 2);
  assert.equal(timers.size, 1);
  seen.end();
  assert.equal(timers.size, 0);
});

test('setting an equal value notifies only after expiry, or if it is an object', () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock, defaultTtl: '1m', staleIfError: '1h' });
  const [seen, list] = [watch(cache, 'a'), []];
  cache.sync.set('a', 1);
  cache.sync.set('a', 1);
  clock.advance(60_000);
  for (const value of [1, list, list]) cache.sync.set('a', value);
  assert.deepEqual(seen, [1, 1, list, list]);
});

test('subscribe counts no hit or use, and touch of bytes notifies nobody', async () => {
  const cache = new TTLCache({ maxSize: 2, storage: bytes() });
  await cache.setMany({ a: Uint8Array.of(1), b: 'b' });
  const seen = watch(cache, 'a');
  await cache.touch('a', '1h');
  await cache.set('c', 'c');
  assert.deepEqual([seen, cache.getStats().hits], [[undefined], 0]);
});

test('subscribe reports restored entries, changes of other tabs, and close', async () => {
  const source = new TTLCache();
  await source.set('a', 'restored');
  const [stored, channel] = [deferred(), new ScheduledChannel()];
  const persist = persistIn({ read: () => stored.promise, write: async () => undefined });
  const cache = new TTLCache({ persist, channel: joinBy(channel.join()) });
  const other = new TTLCache({ channel: joinBy(channel.join()) });
  const seen = watch(cache, 'a');
  stored.resolve(await dump(source));
  await cache.start();
  await other.set('a', 'theirs');
  channel.deliverAll();
  await cache.set('a', 'ours');
  await Promise.all([cache.close(), other.close()]);
  assert.deepEqual(seen, ['restored', undefined, 'ours', 'closed']);
});

test('listeners may fail, write, come and go while they are called', async () => {
  const cache = new TTLCache();
  const calls = [];
  cache.on('error', ({ key, error }) => calls.push(`${key} ${error.cause}`));
  cache.subscribe('a', () => Promise.reject('rejects'));
  const end = cache.subscribe('a', () => {
    end();
    endLast();
    cache.subscribe('a', () => calls.push('new'));
    cache.sync.set('b', 1);
    throw 'throws';
  });
  const endLast = cache.subscribe('a', () => calls.push('ended'));
  const twice = () => calls.push('b');
  cache.subscribe('b', twice);
  const endTwice = cache.subscribe('b', twice);
  endTwice();
  endTwice();
  await cache.set('a', 1);
  await turn();
  assert.deepEqual(calls, ['a throws', 'b', 'a rejects']);
});

test('clear notifies 3,000 subscribers synchronously, also after an unsubscribe', () => {
  const cache = new TTLCache({ defaultTtl: Infinity });
  watch(cache, 'a').end();
  let calls = 0;
  for (let key = 0; key < 3_000; key++) {
    cache.sync.set(`${key}`, key);
    cache.subscribe(`${key}`, () => calls++);
  }
  cache.sync.clear();
  assert.equal(calls, 3_000);
});

test('a listener has to be a function', () => {
  assert.throws(() => new TTLCache().subscribe('a'), { code: 'ERR_CACHE_INVALID_ARGUMENT' });
});
