/** `maxLoadTime` in virtual time. tests/engines/lib/long-loads.mjs has real processes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { elapse, inVirtualTime, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { hang } from '../../../lib/tools.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';
import { cancellable, slow } from '../../lib/two-clients.mjs';

const { withCache } = await load();
const { DistributedCache } = await load('tidecache/cluster');

const LONG = { maxLoadTime: '2m' };

/** Returns a client of a storage for each of `options`. After `die()` none of its calls arrives. */
function clientsOf(options, travel = () => undefined) {
  const storage = new MapStorage();
  return options.map((own) => {
    let isDead = false;
    const engine = storage.engine(() => (isDead ? hang() : travel()));
    const cache = new DistributedCache({ engine, logger: { error() {} }, ...own });
    return Object.assign(cache, { die: () => void (isDead = true) });
  });
}

/** The ways to load the key `k`. With a short TTL, a new tag marker lives just over a minute. */
const CALLS = {
  getOrSet: (cache, loader) => cache.getOrSet('k', loader),
  getOrSetMany: async (cache, loader) =>
    (await cache.getOrSetMany(['k'], async () => ({ k: await loader() }))).get('k'),
  withCache: (cache, loader) => withCache(cache, loader, { key: () => 'k' })(),
  'a tag': (cache, loader) => cache.getOrSet('k', loader, { ttl: '5s', tags: ['t'] }),
  'a namespace': (cache, loader) => cache.namespace('n', { ttl: '5s' }).getOrSet('k', loader),
  'a stale window': (cache, loader) => cache.getOrSet('k', loader, { staleIfError: '1h' }),
};

virtualTest('without maxLoadTime, two clients both run a loader that takes 90 s', async () => {
  const loader = slow(90_000, 'answer');
  await Promise.all(clientsOf([{}, {}]).map((cache) => cache.getOrSet('k', loader)));
  assert.equal(loader.runs, 2);
});

for (const [name, call] of Object.entries(CALLS)) {
  virtualTest(`maxLoadTime: two clients make one call of 90 s, with ${name}`, async () => {
    const [a, b] = clientsOf([LONG, LONG]);
    const loader = slow(90_000, 'answer');
    const first = call(a, loader);
    // The second call waits for more than a minute.
    await elapse(25_000);
    assert.deepEqual(await Promise.all([first, call(b, loader)]), ['answer', 'answer']);
    assert.equal(loader.runs, 1);
  });
}

virtualTest('maxLoadTime: an old tag marker does not expire during the load', async () => {
  const [a] = clientsOf([LONG]);
  await a.set('other', 1, { ttl: '5m', tags: ['t'] });
  await elapse(630_000);
  await a.getOrSet('k', slow(90_000, 'answer'), { tags: ['t'] });
  assert.equal(await a.get('k'), 'answer');
});

for (const [name, change] of Object.entries({
  delete: (cache) => cache.delete('k'),
  invalidateTags: (cache) => cache.invalidateTags('t'),
})) {
  virtualTest(
    `maxLoadTime: a long load is not stored after ${name} in another client`,
    async () => {
      const [a, b] = clientsOf([LONG, LONG]);
      const loading = a.getOrSet('k', slow(90_000, 'old'), { tags: ['t'] });
      await elapse(70_000);
      await change(b);
      assert.deepEqual([await loading, await b.get('k')], ['old', undefined]);
    },
  );
}

virtualTest('maxLoadTime: a background refresh runs once, until that time has passed', async () => {
  const clients = clientsOf([LONG, LONG]);
  const how = { ttl: '1s', staleWhileRevalidate: '1h' };
  await clients[0].set('k', 'old', how);
  await elapse(2_000);
  let runs = 0;
  function countedHang() {
    runs++;
    return hang();
  }
  for (const [ms, count] of [
    [1, 1],
    [65_000, 1],
    [50_000, 1],
    [10_000, 2],
  ]) {
    await elapse(ms);
    for (const cache of clients) {
      assert.equal(await cache.getOrSet('k', countedHang, how), 'old');
      await elapse(10);
    }
    assert.equal(runs, count);
  }
});

virtualTest(
  'maxLoadTime does not end a loader, and timeout ends one that has its signal',
  async () => {
    const [a, b] = clientsOf([{ maxLoadTime: '3s' }, { maxLoadTime: '30m' }]);
    await a.getOrSet('slow', slow(10_000, 'answer'));
    assert.equal(await b.get('slow'), 'answer');
    const late = { code: 'ERR_CACHE_LOAD_TIMEOUT' };
    await assert.rejects(b.getOrSet('k', cancellable(hang), { timeout: '5s' }), late);
    assert.ok((await timeOf(() => a.getOrSet('k', () => 1))) < 1_000);
  },
);

for (const [holder, waiter] of [
  ['10s', '30m'],
  ['30m', '10s'],
]) {
  virtualTest(`a hanging load with ${holder} delays a client with ${waiter} by 10 s`, async () => {
    const [a, b] = clientsOf([{ maxLoadTime: holder }, { maxLoadTime: waiter }]);
    void a.getOrSet('k', hang);
    await elapse(1);
    assert.equal(Math.floor((await timeOf(() => b.getOrSet('k', () => 1))) / 2_000 + 0.5), 5);
  });
}

virtualTest('maxLoadTime does not apply to the loads of routeCache', async () => {
  const loader = slow(30_000, 'page');
  const inRequest = Object.assign(() => loader(), { [Symbol.for('tidecache.inRequest')]: true });
  const clients = clientsOf([{ maxLoadTime: '5s' }, { maxLoadTime: '5s' }]);
  await Promise.all(clients.map((cache) => cache.getOrSet('k', inRequest)));
  assert.equal(loader.runs, 1);
});

test('maxLoadTime is a duration of at most 30 minutes, and needs an engine', () => {
  const code = 'ERR_CACHE_INVALID_ARGUMENT';
  for (const maxLoadTime of ['31m', Infinity, 0, -1, NaN]) {
    assert.throws(() => clientsOf([{ maxLoadTime }]), { name: 'RangeError', code });
  }
  for (const maxLoadTime of ['long', null, {}]) {
    assert.throws(() => clientsOf([{ maxLoadTime }]), { name: 'TypeError', code });
  }
  clientsOf([{ maxLoadTime: '30m' }, { maxLoadTime: undefined }]);
  const onNodes = { nodes: [], maxLoadTime: '2m' };
  assert.throws(() => new DistributedCache(onNodes), /'maxLoadTime' needs an engine/);
});

/** How long after a death or `maxLoadTime` the next load has begun: a lease, and a poll. */
const TAKEOVER_MS = 3_000;

/** One client's load ends, hangs or dies with its process, while another client waits. */
async function play(chance) {
  // Virtual time ends after 30 minutes.
  const maxLoadTime = chance.pick(longer([10_000, 100_000], [10_000, 100_000, 29 * 60_000]));
  const travel = () => chance.happens(0.1) && elapse(chance.below(100));
  const [a, b] = clientsOf([{ maxLoadTime }, { maxLoadTime }], travel);
  const call = chance.pick(Object.values(CALLS));
  const fate = chance.pick(['ends', 'hangs', 'dies']);
  const fateMs = 1_000 + chance.below(maxLoadTime - 3_000);
  const began = performance.now();
  async function first() {
    await elapse(fateMs);
    if (fate === 'dies') a.die();
    return fate === 'ends' ? 'first' : hang();
  }
  void call(a, first);
  await elapse(900 + chance.below(fateMs - 900));
  const secondMs = await call(b, () => performance.now() - began);
  if (fate === 'ends') {
    assert.equal(secondMs, 'first');
  } else {
    const freeMs = fate === 'dies' ? fateMs : maxLoadTime - 1_000;
    const isRight = secondMs >= freeMs && secondMs <= freeMs + TAKEOVER_MS;
    assert.ok(isRight, `the load ${fate} at ${freeMs} ms, and the next begins at ${secondMs} ms`);
  }
}

test('a second load begins only when the first has died, or has hung for maxLoadTime', () =>
  forSeeds(longer(amount(4, 12), 60), (chance) => inVirtualTime(() => play(chance))));
