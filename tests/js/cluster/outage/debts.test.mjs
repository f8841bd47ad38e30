/** Pending deletes: the removals that a client queues during an outage and retries afterwards. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';

import '../../../lib/untracked.mjs';
import { cutOff, test, untilPaid } from '../../../lib/cluster/outages.mjs';
import { load } from '../../../lib/package.mjs';
import { atScale } from '../../../lib/random.mjs';
import { elapse, timeOf } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';
import { testOn } from '../../lib/storages.mjs';
import { slow } from '../../lib/two-clients.mjs';

const { TTLCache, withCache } = await load();

const FAIL = { whenUnavailable: 'fail' };
const QUORUM = { code: 'ERR_CACHE_QUORUM' };
const TAGGED = { tags: ['t'], staleIfError: '1h' };
const partOf = (cache) => cache.namespace('outer').namespace('inner');
const range = (length) => Array.from({ length }, (_, at) => `${at}`);

/** Calls that queue a pending delete for the key `k`, which has the tag `t`. */
const CHANGES = {
  set: (part) => part.set('k', 'late'),
  setMany: (part) => part.setMany({ k: 'late' }),
  delete: (part) => part.delete('k'),
  deleteMany: (part) => part.deleteMany(['k']),
  expire: (part) => part.expire('k'),
  invalidateTags: (part) => part.invalidateTags('t'),
  "a namespace's clear": (part) => part.clear(),
  "an outer namespace's clear": (_, cache) => cache.namespace('outer').clear(),
  clear: (_, cache) => cache.clear(),
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`after ${name} nothing old is served, and the removal follows`, async ({ open, other }) => {
    const network = await open({ near: new TTLCache(), consistency: 'one' });
    const [cache, part] = [network.cache, partOf(network.cache)];
    await part.set('k', 'old', TAGGED);
    await until('it has a copy', async () => (await part.get('k')) && cache.getStats().nearHits);
    await cutOff(network);
    await change(part, cache);
    assert.equal(await part.get('k'), undefined);
    await assert.rejects(part.getOrSet('k', slow(1, new Error('no row'))), /no row/);

    // The nodes answer again, but the pending delete has not been retried yet.
    await network.reconnect();
    assert.equal(await part.get('k', 'none', FAIL), 'none');
    assert.equal(await part.get('k'), undefined);
    assert.equal(await part.has('k'), false);
    assert.equal(await part.getEntry('k', { allowStale: true }), undefined);
    assert.equal(await part.touch('k', '1h'), false);
    await assert.rejects(part.getOrSet('k', slow(1, new Error('no row')), FAIL), /no row/);
    assert.equal(cache.getStats().debts, 1);

    await untilPaid(cache);
    assert.equal(await partOf(other).getEntry('k', { allowStale: true }), undefined);
    assert.equal(await part.get('k'), undefined);
  });

  test(`the pending delete of ${name} spares a set just before close`, async ({ open, other }) => {
    const network = await open();
    const [cache, part] = [network.cache, partOf(network.cache)];
    await cutOff(network);
    await change(part, cache);
    await network.reconnect();
    const [isSet] = await Promise.all([
      part.set('k', 'new', { ...TAGGED, ...FAIL }),
      cache.close(),
    ]);
    assert.deepEqual([isSet, await partOf(other).get('k')], [true, 'new']);
  });

  test(`the pending delete of ${name} spares a later set`, async ({ open, other }) => {
    const network = await open();
    const [cache, part] = [network.cache, partOf(network.cache)];
    await part.set('k', 'old', TAGGED);
    await cutOff(network);
    await change(part, cache);
    await network.reconnect();
    await cache.connect();
    assert.equal(cache.getStats().debts, 1);
    assert.deepEqual(await Promise.all([part.set('k', 'new', TAGGED), part.get('k')]), [
      true,
      'new',
    ]);
    await elapse(5000);
    assert.equal(await partOf(other).get('k'), 'new');
  });

  test(`a load from before ${name} answers no later call`, async ({ open, other }) => {
    for (const isCutOff of [false, true]) {
      const network = await open({ near: new TTLCache(), consistency: 'one' });
      const [cache, part] = [network.cache, partOf(network.cache)];
      const adding = (ms, value) => async (context) => {
        await elapse(ms);
        context.setOptions(TAGGED);
        return value;
      };
      if (isCutOff) await cutOff(network);
      const first = part.getOrSet('k', adding(1500, 'old'));
      await elapse(10);
      await cutOff(network);
      await change(part, cache);
      const second = part.getOrSet('k', adding(10, 'new'));
      assert.deepEqual(await Promise.all([first, second]), ['old', 'new']);
      assert.equal(await part.getOrSet('k', () => 'newer'), 'new');
      await network.reconnect();
      await untilPaid(cache);
      assert.equal(await partOf(other).get('k'), undefined);
    }
  });
}

/** The calls that are retried even if they reject. */
const REMOVALS = {
  delete: (part, _, options) => part.delete('k', options),
  'deleteMany of more keys than are sent at a time': (part, _, options) =>
    part.deleteMany([...range(200), 'k'], options),
  invalidateTags: (part, _, options) => part.invalidateTags(...range(200), 't', options),
  "a namespace's clear": (part, _, options) => part.clear(options),
  "an outer namespace's clear": (_, cache, options) => cache.namespace('outer').clear(options),
  clear: (_, cache, options) => cache.clear(options),
};

const REJECTIONS = {
  fails: [() => FAIL, QUORUM],
  'is aborted': [() => ({ ...FAIL, signal: AbortSignal.timeout(10) }), { name: 'TimeoutError' }],
  "is aborted with 'load'": [() => ({ signal: AbortSignal.timeout(10) }), { name: 'TimeoutError' }],
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  for (const [how, [optionsOf, error]] of Object.entries(REJECTIONS)) {
    test(`if ${name} ${how} in an outage, it rejects and is retried`, async ({ open, other }) => {
      const network = await open();
      const [cache, part] = [network.cache, partOf(network.cache)];
      await part.set('k', 'old', TAGGED);
      network.pause();
      await assert.rejects(remove(part, cache, optionsOf()), error);
      await elapse(1500);
      await network.reconnect();
      assert.equal(await part.get('k', FAIL), undefined);
      await untilPaid(cache);
      assert.equal(await partOf(other).getEntry('k', { allowStale: true }), undefined);
      await part.set('k', 'new', TAGGED);
      await elapse(5000);
      assert.equal(await partOf(other).get('k'), 'new');
    });
  }

  test(`close sends ${name} that has just rejected`, async ({ open, other }) => {
    const network = await open(FAIL);
    const [cache, part] = [network.cache, partOf(network.cache)];
    await part.set('k', 'old', TAGGED);
    network.pause();
    await assert.rejects(remove(part, cache, FAIL), QUORUM);
    await network.reconnect();
    await cache.close();
    assert.equal(await partOf(other).has('k'), false);
  });
}

test('a deleteMany that rejects also removes the results of functions', async ({ open, other }) => {
  const network = await open(FAIL);
  await withCache(network.cache, () => 'old', { key: () => 'k', keyPrefix: 'f:' })();
  network.pause();
  await assert.rejects(network.cache.deleteMany([...range(200), 'k']), QUORUM);
  await network.reconnect();
  await untilPaid(network.cache);
  assert.equal(await other.has('f:k'), false);
});

test('a write that rejects removes nothing', async ({ open, other }) => {
  const network = await open(FAIL);
  const { cache } = network;
  await cache.set('session', 'old');
  network.pause();
  await assert.rejects(cache.set('session', 'new'), QUORUM);
  await assert.rejects(cache.setMany({ session: 'new' }), QUORUM);
  await assert.rejects(cache.touch('session'), QUORUM);
  await network.reconnect();
  await elapse(5000);
  assert.deepEqual([await cache.get('session'), await other.get('session')], ['old', 'old']);
});

test('a stale value is not served while its delete is pending', async ({ open }) => {
  const network = await open();
  const { cache } = network;
  await cache.set('k', 'old', TAGGED);
  await cache.expire('k');
  const loading = cache.getOrSet('k', slow(2000, new Error('no row')));
  await elapse(10);
  await cutOff(network);
  await cache.invalidateTags('t');
  await assert.rejects(loading, /no row/);
});

test('a pending delete also removes function results with its key', async ({ open, other }) => {
  const network = await open();
  await withCache(network.cache, () => 'old', { key: () => 'k', keyPrefix: 'f:' })();
  await cutOff(network);
  await network.cache.set('k', 'late');
  await network.reconnect();
  await untilPaid(network.cache);
  assert.equal(await other.has('f:k'), false);
});

test('a failed touch or store of a loaded value queues no delete', async ({ open, other }) => {
  const network = await open();
  const { cache } = network;
  await cache.set('touched', 1);
  const loading = cache.getOrSet('loaded', slow(10, 'v'));
  await elapse(5);
  network.pause();
  assert.deepEqual(await Promise.all([loading, cache.touch('touched', '1h')]), ['v', false]);
  assert.deepEqual([cache.getStats().failed, cache.getStats().debts], [2, 0]);
  await network.reconnect();
  await elapse(5000);
  assert.equal(await other.get('touched'), 1);
});

test('a retried delete does not settle one that was queued after it', async ({ open, other }) => {
  const network = await open();
  const { cache } = network;
  await cutOff(network);
  await cache.delete('k');
  await network.reconnect();
  await cache.connect();
  network.pause(['down']);
  await other.set('k', 'first');
  await until('the payment has arrived', async () => !(await other.has('k')));
  await other.set('k', 'second');
  network.pause();
  await Promise.all(range(3).map((key) => cache.has(key, { timeout: 10 })));
  assert.equal(await timeOf(() => cache.delete('k')), 0);
  network.resume();
  await untilPaid(cache);
  assert.equal(await other.has('k'), false);
});

for (const [name, change] of Object.entries(CHANGES)) {
  test(`close retries a running ${name} that then fails`, async ({ open, other }) => {
    const network = await open();
    const { cache } = network;
    await partOf(other).set('k', 'old', TAGGED);
    await elapse(1000);
    network.pause();
    const running = change(partOf(cache), cache);
    const closing = cache.close();
    await running;
    network.resume();
    await closing;
    assert.equal(await partOf(other).getEntry('k', { allowStale: true }), undefined);
  });
}

test('close waits five seconds in all for a delete and its retry', async ({ open, logged }) => {
  const network = await open({ timeout: '3s' });
  network.pause();
  const deleting = network.cache.delete('a');
  assert.equal(await timeOf(() => network.cache.close()), 5000);
  assert.equal(await deleting, false);
  assert.match(logged.at(-1).message, /lost/);
});

test('close retries for five seconds, and reports the rest', async ({ open, other, logged }) => {
  const [back, away] = [await open(), await open()];
  await other.setMany({ a: 1, b: 2 });
  await Promise.all([back, away].map(cutOff));
  await Promise.all([back.cache.delete('a'), away.cache.deleteMany(['b', ...range(500)])]);
  await back.reconnect();
  logged.length = 0;
  const closing = Promise.all([back.cache.close(), away.cache.close(), away.cache.close()]);
  assert.equal(away.cache.closed, true);
  for (const call of [
    away.cache.get('a'),
    away.cache.delete('a'),
    away.cache.getOrSet('a', Date),
  ]) {
    await assert.rejects(call, { code: 'ERR_CACHE_CLOSED' });
  }
  assert.equal(await timeOf(() => closing), 5000);
  assert.deepEqual([await other.has('a'), await other.has('b')], [false, true]);
  assert.equal(logged.length, 2);
  assert.match(logged[0].message, /the backend answers again/);
  assert.match(logged[1].message, /501 pending deletes are lost/);
  const { frames } = away;
  await elapse(5000);
  assert.equal(away.frames, frames);
});

test('close ends when the pending deletes are sent', async ({ open, other, logged }) => {
  const [network, idle] = [await open(), await open()];
  await other.set('k', 1);
  await cutOff(network);
  await network.cache.delete('k');
  logged.length = 0;
  const resuming = elapse(3000).then(() => network.resume());
  assert.ok((await timeOf(() => Promise.all([network.cache.close(), resuming]))) < 3500);
  const codes = logged.map(({ code }) => code);
  assert.deepEqual([await other.has('k'), codes], [false, ['ERR_CACHE_RECOVERED']]);
  assert.equal(await timeOf(() => idle.cache.close()), 0);
});

for (const [name, change] of Object.entries(CHANGES)) {
  test(`waitUntil covers the pending delete of ${name}, for five seconds`, async ({ open }) => {
    const background = [];
    const network = await open({ waitUntil: (work) => background.push(work) });
    const [cache, part] = [network.cache, partOf(network.cache)];
    await change(part, cache);
    await cutOff(network);
    assert.equal(background.length, 0);
    await change(part, cache);
    assert.equal(await timeOf(() => background.pop()), 5000);
    await change(part, cache);
    network.resume();
    assert.ok((await timeOf(() => background.pop())) < 2000);
    assert.equal(cache.getStats().debts, 0);
  });
}

test('a waitUntil that throws fails no call', async ({ open }) => {
  const warn = mock.method(console, 'warn', () => {});
  const network = await open({ waitUntil: () => assert.fail('there is no request') });
  await cutOff(network);
  assert.equal(await network.cache.delete('k'), false);
  assert.match(warn.mock.calls[0].arguments[0], /waitUntil has thrown.*no request/);
  warn.mock.restore();
  network.resume();
});

atScale(test)(
  'above 200,000 pending deletes, calls outside namespaces reject and name the limit',
  async ({ open }) => {
    const network = await open();
    const { cache } = network;
    await cutOff(network);
    await cache.invalidateTags(...range(100_000));
    await cache.invalidateTags(...range(99_997).map((tag) => `other ${tag}`));
    await cache.namespace('a').setMany({ k: 1, l: 1 });
    await cache.set('7', 1);
    assert.equal(cache.getStats().debts, 200_000);
    // At the limit, the namespace's two pending deletes are merged into one pending clear.
    assert.equal(await cache.delete('8'), false);
    const full = { ...QUORUM, name: 'CacheQuorumError', message: /200,000 pending deletes/ };
    await assert.rejects(cache.delete('k'), { ...full, required: 1 });
    await assert.rejects(cache.delete('k', FAIL), full);
    await assert.rejects(cache.set('k', 2), full);
    await assert.rejects(cache.invalidateTags('t'), full);
    assert.deepEqual([await cache.delete('7'), await cache.get('7')], [false, undefined]);
    assert.equal(await cache.namespace('n').delete('k'), false);
    assert.equal(cache.getStats().debts, 200_001);
  },
  ['a'],
);

testOn('engine')('close sends pending deletes while a write hangs', async ({ b, open }) => {
  let travel = () => Promise.reject(new Error('down'));
  const a = open({ whenUnavailable: 'load' }, (method) => travel(method));
  await b.set('k', 'old');
  await a.delete('k');
  travel = (method) => method === 'set' && elapse(500);
  const closing = Promise.all([a.set('other', 1), a.close()]);
  await elapse(10);
  assert.equal(await b.has('k'), false);
  await closing;
});
