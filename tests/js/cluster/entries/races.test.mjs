/** Calls that overlap, at each moment of the several round trips that tags and refreshes take. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, timeOf } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';
import { slow, test } from '../../lib/two-clients.mjs';

const { TTLCache } = await load();

const TRIP_MS = 10;
const MOMENTS = Array.from({ length: 20 }, (_, at) => (at + 0.5) * TRIP_MS);
const TAGGED = { tags: ['t'], staleIfError: '1h' };

/** Resolves with a client whose answers take {@link TRIP_MS}. */
async function distant({ cluster, open }, options) {
  const nodes = [...cluster.nodes.keys()].map((id) => {
    const [{ far, node }, { address }] = [cluster.silent(id), cluster.address(id)];
    far.on('message', (data) => address.postMessage(data));
    address.on('message', (data) => elapse(TRIP_MS).then(() => far.postMessage(data)));
    return node;
  });
  const cache = open({ nodes, ...options });
  await cache.connect();
  return cache;
}

test("no call gets a value from before the invalidation of a loader's tag", async (world) => {
  const cache = await distant(world);
  for (const ms of MOMENTS) {
    let origin = 'old';
    const loader = ({ setOptions }) => (setOptions(TAGGED), origin);
    const earlier = cache.getOrSet(`${ms}`, loader);
    await elapse(ms);
    origin = 'new';
    await world.b.invalidateTags('t');
    assert.equal(await cache.getOrSet(`${ms}`, loader), 'new', `after ${ms} ms`);
    await earlier;
  }
});

test('a caller that aborts at any moment of a refresh leaves no lease', async (world) => {
  const [cache, { b }] = [await distant(world), world];
  for (const ms of MOMENTS) {
    await b.set('k', 'old', TAGGED);
    await b.invalidateTags('t');
    const how = { ...TAGGED, signal: AbortSignal.timeout(ms) };
    await Promise.allSettled([cache.getOrSet('k', slow(20, 'new'), how), elapse(400)]);
    assert.equal(await timeOf(() => b.getOrSet('k', () => 'new', TAGGED)), 0, `after ${ms} ms`);
  }
});

test('close at any moment ends all calls, and nothing is logged', async (world) => {
  for (const ms of MOMENTS) {
    const how = { tags: [`${ms}`], staleWhileRevalidate: '1h', staleIfError: '1h' };
    const root = await distant(world);
    const cache = root.namespace(`${ms}`, how);
    await world.b.namespace(`${ms}`, how).setMany({ a: 1, b: 1, c: 1, d: 1 }, 1);
    await elapse(50);
    const calls = Promise.allSettled([
      cache.getOrSet('a', slow(20, 2)),
      cache.getOrSet('b', slow(20, 2), { staleWhileRevalidate: 0, softTimeout: 50 }),
      cache.getOrSetMany(['c', 'e'], slow(20, { c: 2, e: 2 })),
      ...[cache.expire('d'), cache.set('d', 2), cache.touch('d'), cache.invalidateTags('other')],
    ]);
    await elapse(ms);
    await root.close();
    const errors = (await calls).filter(
      ({ reason }) => reason && reason.code !== 'ERR_CACHE_CLOSED',
    );
    assert.deepEqual([errors, world.logged], [[], []], `after ${ms} ms`);
  }
});

test('close at any moment lets a write finish, and leaves no load and no lease', async (world) => {
  for (const ms of MOMENTS) {
    const how = { tags: [`${ms}`], staleWhileRevalidate: '1h' };
    const root = await distant(world);
    const [cache, other] = [root, world.b].map((one) => one.namespace(`${ms}`, how));
    await other.set('stale', 'old', 1);
    await elapse(50);
    const signals = [];
    const endless = ({ signal }) => new Promise(() => signals.push(signal));
    const loads = Promise.allSettled(['new', 'stale'].map((key) => cache.getOrSet(key, endless)));
    await elapse(ms);
    const started = signals.length;
    const entries = Array.from({ length: 600 }, (_, at) => [`${at}`, at]);
    await Promise.all([cache.setMany(entries), root.close()]);
    assert.equal((await loads)[0].reason.code, 'ERR_CACHE_CLOSED');
    assert.equal(signals.length, started, `a loader has started after ${ms} ms`);
    assert.ok(signals.every(({ aborted }) => aborted));
    assert.equal(await other.get('599'), 599);
    assert.equal(await timeOf(() => other.getOrSet('new', () => 1)), 0, `after ${ms} ms`);
  }
});

test('a write after a clear stays, also while a touch is under way', async ({ a }) => {
  await a.set('session', 1);
  await Promise.all([a.touch('session'), a.clear(), a.set('k', 'after')]);
  assert.deepEqual([await a.get('session'), await a.get('k')], [undefined, 'after']);
});

test('a tag marker outlives all entries that are written concurrently', async ({ a }) => {
  const ttls = [1, '40s', '2m', '20m'];
  await Promise.all(ttls.map((ttl) => a.set(`${ttl}`, 1, { tags: ['t'], ttl })));
  await elapse(6 * 60_000);
  assert.equal(await a.get('20m'), 1);
});

test("setMany keeps the last pair of a key after another client's writes", async ({ a, b }) => {
  await Promise.all([a.connect(), b.connect()]);
  const pairs = ['open', 'paid'].map((state) => ['order', state]);
  // Within a millisecond, the version of the other client's write can lie between the versions of
  // the two pairs. Then only the first pair is retried. This depends on the number of writes and on
  // the clients' ids.
  for (const [one, other] of [
    [a, b],
    [b, a],
  ]) {
    for (const writes of [1, 2, 3]) {
      await elapse(1000);
      for (let at = 0; at < writes; at++) await other.set('order', 'new');
      await one.setMany(pairs);
      assert.equal(await one.get('order'), 'paid');
    }
  }
});

test('touch extends the TTL when get, set and touch are called concurrently', async ({ a }) => {
  await a.connect();
  const results = await Promise.all([a.get('k'), a.set('k', 1, '1s'), a.touch('k', '1m')]);
  assert.deepEqual(results, [undefined, true, true]);
  await elapse(2000);
  assert.equal(await a.get('k'), 1);
});

test('near hides no invalidation from a quorum read, or from its own client', async (world) => {
  const cache = await distant(world, { near: new TTLCache() });
  for (const [writer, consistency] of [
    [world.b, 'quorum'],
    [cache, 'one'],
  ]) {
    await cache.set('k', 'old', TAGGED);
    cache.resetStats();
    const ask = (how) => cache.getOrSet('k', () => 'new', { ...TAGGED, consistency: how });
    await until('a copy answers', () => ask('one').then(() => cache.getStats().nearHits > 0));
    await writer.invalidateTags('t');
    assert.equal(await ask(consistency), 'new');
  }
});
