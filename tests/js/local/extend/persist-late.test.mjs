/**
 * Persistence with a store that answers late or never: new writes are saved, and its data is kept.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load as loadPackage } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred, stopClock, turn } from '../../../lib/tools.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await loadPackage();
const { joinBy } = await loadPackage('tidecache/channel');
const { dump, persistIn } = await loadPackage('tidecache/persist');

const LIMIT = 100;
const CHANGES = {
  set: (cache) => cache.set('theirs', 2),
  delete: (cache) => cache.delete('theirs'),
  get: (cache) => cache.get('theirs'),
};

/** Returns a snapshot with one entry and this format version. */
async function snapshotOf(version) {
  const cache = new TTLCache();
  await cache.set('theirs', 1);
  const snapshot = await dump(cache);
  new DataView(snapshot.buffer).setUint32(8, version, true);
  return snapshot;
}

/** Returns a cache whose store has timed out, the store's pending answer, and its writes. */
async function late(t) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  stopClock(t);
  const [asked, answered] = [deferred(), deferred()];
  const writes = [];
  const read = () => {
    asked.resolve();
    return answered.promise;
  };
  const store = { read, write: async (bytes) => void writes.push(bytes) };
  const cache = new TTLCache({ persist: persistIn(store, { delay: 1, loadTimeout: LIMIT }) });
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.message));
  const started = cache.start();
  await asked.promise;
  await turn();
  t.mock.timers.tick(LIMIT);
  await started;
  assert.match(errors.join(), /the store has not answered for 100 ms$/);
  return { cache, errors, writes, answer: answered.resolve };
}

for (const [change, version, count] of [
  ['set', 1, 1],
  ['delete', 1, 1],
  ['get', 1, 0],
  ['set', 2, 0],
]) {
  test(`${change}: a late store of format version ${version} gets ${count} writes`, async (t) => {
    const { cache, errors, writes, answer } = await late(t);
    const changed = CHANGES[change](cache);
    await turn();
    t.mock.timers.tick(LIMIT - 1);
    await turn();
    assert.deepEqual([writes.length, errors.length], [0, 1]);
    answer(await snapshotOf(version));
    await changed;
    await turn();
    await cache.close();
    assert.deepEqual([writes.length, errors.length], [count, version]);
  });

  test(`${change}, then close: a late store of version ${version} gets ${count} writes`, async (t) => {
    const { cache, writes, answer } = await late(t);
    const changed = CHANGES[change](cache);
    const closed = cache.close();
    await turn();
    assert.equal(writes.length, 0);
    answer(await snapshotOf(version));
    await Promise.all([changed, closed]);
    assert.equal(writes.length, count);
  });
}

for (const isClosed of [false, true]) {
  test(`a store that never answers is written in the end (closed: ${isClosed})`, async (t) => {
    const { cache, writes } = await late(t);
    await cache.set('mine', 2);
    const closed = isClosed && cache.close();
    t.mock.timers.tick(LIMIT - 1);
    await turn();
    assert.equal(writes.length, 0);
    t.mock.timers.tick(1);
    await turn();
    assert.equal(writes.length, 0, 'the store is asked once more');
    t.mock.timers.tick(LIMIT / 4);
    await turn();
    assert.equal(writes.length, 1);
    await closed;
    const again = new TTLCache({
      persist: persistIn({ read: async () => writes[0], write: async () => undefined }),
    });
    assert.equal(await again.get('mine'), 2);
  });
}

/** Returns a cache whose store has the key `theirs`, and answers a read after `msOf(number)`. */
async function slow(msOf, options) {
  let [bytes, reads] = [await snapshotOf(1), 0];
  const read = async () => {
    const [found, ms] = [bytes, msOf(reads++)];
    await (ms === Infinity ? deferred().promise : elapse(ms));
    return found;
  };
  const write = async (snapshot) => void (bytes = snapshot);
  const persist = persistIn({ read, write }, { delay: 1, loadTimeout: LIMIT });
  const cache = new TTLCache({ persist, logger: { error() {} }, ...options });
  const stored = async () => {
    const next = new TTLCache({ persist: persistIn({ read: async () => bytes, write }) });
    return Object.fromEntries(await next.items());
  };
  return { cache, stored };
}

virtualTest('close keeps the entries of a store that answers while it waits', async () => {
  const { cache, stored } = await slow(() => 1.5 * LIMIT);
  await cache.set('mine', 2);
  await cache.close();
  assert.deepEqual(await stored(), { theirs: 1, mine: 2 });
});

virtualTest('a store whose first read is lost is read again before it is written', async () => {
  const { cache, stored } = await slow((number) => (number === 0 ? Infinity : 1));
  await cache.set('mine', 2);
  await cache.close();
  assert.deepEqual(await stored(), { theirs: 1, mine: 2 });
});

virtualTest('entries that arrive after the store was overwritten are saved again', async () => {
  const { cache, stored } = await slow(() => 5 * LIMIT);
  await cache.set('mine', 2);
  await cache.flush();
  assert.deepEqual(await stored(), { mine: 2 });
  await elapse(5 * LIMIT);
  assert.deepEqual(await stored(), { theirs: 1, mine: 2 });
});

virtualTest('a store that never answers is overwritten for a removal, not for a load', async () => {
  const { cache, stored } = await slow(() => Infinity);
  await cache.getOrSet('mine', () => 2);
  await assert.rejects(cache.flush(), /has not answered/);
  assert.deepEqual(await stored(), { theirs: 1 });
  await cache.delete('theirs');
  assert.deepEqual(await stored(), { mine: 2 });
});

virtualTest('an entry that arrives late does not discard a running load', async () => {
  const { cache, stored } = await slow(() => 1.5 * LIMIT);
  await cache.getOrSet('theirs', () => elapse(LIMIT).then(() => 2));
  assert.equal(await cache.get('theirs'), 2);
  await cache.close();
  assert.deepEqual(await stored(), { theirs: 2 });
});

virtualTest('subscribers learn of entries that arrive late', async () => {
  const { cache } = await slow(() => 1.5 * LIMIT);
  await cache.start();
  const seen = [];
  cache.subscribe('theirs', () => seen.push(cache.sync.peek('theirs')));
  await elapse(LIMIT);
  assert.deepEqual(seen, [1]);
});

virtualTest('a late answer lacks what another cache had removed before the start', async () => {
  const channel = new ScheduledChannel();
  const other = new TTLCache({ channel: joinBy(channel.join()) });
  const { cache } = await slow(() => 1.5 * LIMIT, { channel: joinBy(channel.join()) });
  await elapse(5);
  await other.delete('theirs');
  await elapse(5);
  channel.deliverAll();
  await cache.start();
  channel.deliverAll();
  await elapse(LIMIT);
  assert.equal(await cache.has('theirs'), false);
});

virtualTest('a late answer lacks what another cache had expired before the start', async () => {
  const channel = new ScheduledChannel();
  const other = new TTLCache({ channel: joinBy(channel.join()) });
  await other.set('theirs', 1);
  channel.deliverAll();
  const { cache } = await slow(() => 1.5 * LIMIT, { channel: joinBy(channel.join()) });
  await elapse(5);
  await other.expire('theirs');
  await elapse(5);
  channel.deliverAll();
  await cache.start();
  channel.deliverAll();
  await elapse(LIMIT);
  assert.equal(await cache.has('theirs'), false);
});

for (const evictionPolicy of ['lru', 'lfu', 'fifo', 'sieve', 's3-fifo', 'w-tinylfu', 'adaptive']) {
  virtualTest(`${evictionPolicy}: entries that arrive late only fill the free room`, async () => {
    const source = new TTLCache();
    for (let at = 0; at < 20; at++) await source.set(`k${at}`, 1);
    const bytes = await dump(source);
    for (const limit of [{ maxSize: 4 }, { maxWeight: 8, weigh: () => 2 }]) {
      const store = { read: () => elapse(1.5 * LIMIT).then(() => bytes), write: async () => {} };
      const persist = persistIn(store, { loadTimeout: LIMIT });
      const onEvicted = (key) => evicted.push(key);
      const logger = { error() {} };
      const [evicted, cache] = [
        [],
        new TTLCache({ ...limit, evictionPolicy, persist, onEvicted, logger }),
      ];
      await cache.set('mine', 2);
      const { version } = await cache.getEntry('mine');
      await elapse(LIMIT);
      const keys = (await cache.items()).map(([key]) => key).sort();
      assert.deepEqual([keys, evicted], [['k17', 'k18', 'k19', 'mine'], []]);
      assert.equal(await cache.set('mine', 3, { ifVersion: version }), true);
      await cache.close();
    }
  });
}

const fail = () => assert.fail('no read');

virtualTest('a store whose repeated read fails is overwritten only for a change', async () => {
  const { cache, stored } = await slow((number) => (number === 0 ? Infinity : fail()));
  await cache.getOrSet('mine', () => 2);
  await assert.rejects(cache.flush(), /has not answered/);
  assert.deepEqual(await stored(), { theirs: 1 });
  await cache.delete('theirs');
  assert.deepEqual(await stored(), { mine: 2 });
});

virtualTest('a repeated read that fails does not hide the answer of the first', async () => {
  const { cache, stored } = await slow((number) => (number === 0 ? 3 * LIMIT : fail()));
  await cache.set('mine', 2);
  await elapse(5 * LIMIT);
  await cache.flush();
  assert.deepEqual(await stored(), { theirs: 1, mine: 2 });
});

virtualTest('a read that fails after its store was overwritten stops no write', async () => {
  const [lost, writes] = [deferred(), []];
  const store = { read: () => lost.promise, write: async (it) => void writes.push(it) };
  const persist = persistIn(store, { loadTimeout: LIMIT });
  const cache = new TTLCache({ persist, logger: { error() {} } });
  await cache.set('session', 'Ada');
  await cache.flush();
  lost.reject(new Error('no read'));
  await elapse(1);
  await cache.delete('session');
  assert.equal(writes.length, 2);
});

virtualTest('a lost read that fails after its repetition has answered stops no write', async () => {
  const [lost, writes] = [deferred(), []];
  const answers = [lost.promise];
  const store = { read: async () => answers.pop(), write: async (it) => void writes.push(it) };
  const persist = persistIn(store, { loadTimeout: LIMIT });
  const cache = new TTLCache({ persist, logger: { error() {} } });
  await cache.delete('a');
  await cache.flush();
  lost.reject(new Error('no read'));
  await elapse(1);
  await cache.delete('b');
  assert.equal(writes.length, 2);
});

virtualTest('take with a postGet hook waits for a slow write of its removal', async () => {
  let writes = 0;
  const store = { read: () => snapshotOf(1), write: () => elapse(LIMIT).then(() => writes++) };
  class Hooked extends TTLCache {
    postGet(_key, value) {
      return -value;
    }
  }
  const cache = new Hooked({ persist: persistIn(store) });
  assert.deepEqual([await cache.take('theirs'), writes], [-1, 1]);
});

test('persistIn: a store whose read fails is never overwritten', async () => {
  const error = new Error('no read');
  error.cause = error;
  const throwing = () => {
    throw error;
  };
  for (const read of [throwing, async () => throwing()]) {
    const writes = [];
    const store = { read, write: async (bytes) => void writes.push(bytes) };
    const cache = new TTLCache({ persist: persistIn(store) });
    const errors = [];
    cache.on('error', (event) => errors.push(event.error));
    await cache.set('mine', 1);
    assert.equal(await cache.get('mine'), 1);
    await cache.clear();
    await assert.rejects(cache.flush(), /no read.*resolve with undefined for an empty store/);
    await cache.close();
    assert.deepEqual([errors.length, writes.length], [1, 0]);
    assert.equal(errors[0].cause.cause, error);
  }
});
