/**
 * `tidecache/channel`: invalidation between caches, with scheduled delivery and with real threads.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'node:test';
import { Worker } from 'node:worker_threads';

import { load, project } from '../../../lib/package.mjs';
import { amount, forSeeds, Random } from '../../../lib/random.mjs';
import { manualClock, turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../../lib/wait.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { broadcast, joinBy } = await load('tidecache/channel');
const wrong = { code: 'ERR_CACHE_INVALID_ARGUMENT' };

/** Returns `count` started caches on one channel, whose joins are delivered and not counted. */
async function tabs(channel, count, options = {}) {
  const caches = Array.from(
    { length: count },
    () => new TTLCache({ channel: joinBy(channel.join()), ...options }),
  );
  for (const cache of caches) await cache.start();
  channel.deliverAll();
  channel.posted = 0;
  return caches;
}

test('set, delete and clear reach the other caches, which do not echo them', async () => {
  const channel = new ScheduledChannel();
  const [a, b, c] = await tabs(channel, 3);
  await b.set('k', 'old');
  channel.deliverAll();
  await a.set('k', 'new');
  await a.set('other', 1);
  channel.deliverAll();
  assert.deepEqual([await a.get('k'), await b.get('k')], ['new', undefined]);
  await c.delete('k');
  channel.deliverAll();
  assert.equal(await a.get('k'), undefined);
  await b.clear();
  channel.deliverAll();
  assert.equal(a.size, 0);
  await turn();
  // A cache that receives a change does not broadcast it again.
  assert.equal(channel.posted, 5);
  assert.equal(channel.waiting.length, 0);
});

test('expire keeps no value that another cache has just replaced or deleted', async () => {
  for (const change of [(cache) => cache.set('k', 'new'), (cache) => cache.delete('k')]) {
    const channel = new ScheduledChannel();
    let time = 1e6;
    const [a, b] = await tabs(channel, 2, { clock: { now: () => time }, staleIfError: '1h' });
    await b.set('k', 'old');
    channel.deliverAll();
    await change(a);
    time += 10;
    assert.equal(await b.expire('k'), true);
    channel.deliverAll();
    assert.equal(await b.getEntry('k', { allowStale: true }), undefined);
  }
});

test('the changes of one event loop turn are sent as one message', async () => {
  const channel = new ScheduledChannel();
  const [a] = await tabs(channel, 2);
  for (let at = 0; at < 500; at++) a.sync.set(`k${at}`, at);
  await turn();
  assert.equal(channel.posted, 1);
});

test('foreign and malformed messages are ignored', async () => {
  const channel = new ScheduledChannel();
  const [a, b] = await tabs(channel, 2);
  const stranger = channel.join();
  await a.set('k', 1);
  const [[, real]] = channel.waiting;
  const chance = new Random(1);
  await b.set('mine', 1);
  channel.waiting.length = 0;
  const odd = ['text', null, 5, {}, new Uint8Array(0), new Uint8Array(1000)];
  const cut = Array.from({ length: real.length }, (_, at) => real.slice(0, at));
  const random = Array.from({ length: 300 }, () =>
    Uint8Array.from({ length: chance.below(99) }, () => chance.below(256)),
  );
  const forged = random.map((bytes) => Uint8Array.of(...real.slice(0, 5), ...bytes));
  for (const message of [...odd, ...cut, ...random, ...forged]) {
    stranger.post(message?.slice === undefined ? { slice: () => message } : message);
    channel.deliverAll();
  }
  assert.deepEqual([await a.get('k'), await b.get('mine')], [1, 1]);
});

test('warm: a new cache copies the entries of a running cache', async () => {
  const channel = new ScheduledChannel();
  // The first cache stays empty, so it has no entries to offer.
  const [, a] = await tabs(channel, 2);
  for (let at = 0; at < 100; at++) await a.set(`k${at}`, { at });
  await a.set('bad', () => 'no data');
  const b = new TTLCache({
    channel: joinBy(channel.join(), { warm: true, warmTimeout: ENDLESS_TIMEOUT_MS }),
  });
  const got = b.get('k7');
  await turn();
  channel.deliverAll();
  assert.deepEqual(await got, { at: 7 });
  assert.equal(b.size, 100);
});

test('warm: keys that change during the transfer are not copied', async () => {
  const channel = new ScheduledChannel();
  const [a, c] = await tabs(channel, 2);
  for (const key of ['stays', 'set', 'deleted']) await a.set(key, 'old');
  channel.deliverAll();
  const b = new TTLCache({
    channel: joinBy(channel.join(), { warm: true, warmTimeout: ENDLESS_TIMEOUT_MS }),
  });
  const started = b.start();
  await turn();
  // Delivers messages until the snapshot of `a` has been sent, and holds that back.
  const isState = ([, message]) => message.length > 100;
  while (!channel.waiting.some(isState)) channel.deliver(0);
  await c.set('set', 'new');
  await c.delete('deleted');
  // The new cache receives the changes before the snapshot.
  while (channel.waiting.length > 0) channel.deliver(channel.waiting.length - 1);
  await started;
  assert.deepEqual(
    [await b.get('stays'), await b.get('set'), await b.get('deleted')],
    ['old', undefined, undefined],
  );
});

/** Resolves with a new cache, warmed by one that expired `k` during `change`. */
async function warmedDuring(change, isChangeFirst) {
  const channel = new ScheduledChannel();
  let time = 1e6;
  const options = { clock: { now: () => time }, staleIfError: '1h' };
  const [writer, holder] = await tabs(channel, 2, options);
  for (const key of ['k', 'other']) await holder.getOrSet(key, () => 'old', { tags: [key] });
  const warm = joinBy(channel.join(), { warm: true, warmTimeout: ENDLESS_TIMEOUT_MS });
  const newcomer = new TTLCache({ ...options, channel: warm });
  const started = newcomer.start();
  await turn();
  // Both caches get the new cache's join. The writer gets its hello while it is still empty.
  for (let count = 0; count < 3; count++) channel.deliver(0);
  await change(writer);
  const [toHolder, toNewcomer] = channel.waiting.splice(-2);
  time += 10;
  await holder.expire('k');
  if (isChangeFirst) channel.waiting.push(toNewcomer);
  channel.deliverAll();
  await started;
  channel.waiting.push(toHolder, ...(isChangeFirst ? [] : [toNewcomer]));
  channel.deliverAll();
  return newcomer;
}

for (const [method, ...args] of [
  ['set', 'k', 'new'],
  ['delete', 'k'],
  ['invalidateTags', 'k'],
  ['clear'],
]) {
  test(`warm: another cache's expire does not keep a value from before ${method}`, async () => {
    for (const isChangeFirst of [true, false]) {
      const cache = await warmedDuring((writer) => writer[method](...args), isChangeFirst);
      assert.equal(await cache.getEntry('k', { allowStale: true }), undefined);
      if (method === 'set' || method === 'delete') assert.equal(await cache.get('other'), 'old');
    }
  });
}

test('warm: a cache starts empty after warmTimeout if no other cache answers', async () => {
  const channel = joinBy(new ScheduledChannel().join(), { warm: true, warmTimeout: 10 });
  const cache = new TTLCache({ channel });
  assert.equal(await cache.get('k'), undefined);
});

test('invalid channel options throw immediately', () => {
  for (const none of [undefined, null, 5]) assert.throws(() => broadcast(none), wrong);
  for (const none of [undefined, null, 5, {}, { post() {} }]) {
    assert.throws(() => joinBy(none), wrong);
  }
  for (const options of [null, { warm: 1 }, { warmTimeout: 0 }, { warmth: true }]) {
    assert.throws(() => broadcast('n', options), wrong);
  }
});

/**
 * A reference model that tracks the latest change of each key with a minimal hybrid logical clock.
 */
class Model {
  constructor(count) {
    this.clocks = Array.from({ length: count }, () => 0);
    this.own = Array.from({ length: count }, () => new Map());
    this.known = Array.from({ length: count }, () => new Map());
  }

  change(who, key, value, time) {
    const version = (this.clocks[who] = Math.max(this.clocks[who] + 1, time * 1024));
    this.own[who].delete(key);
    if (value !== undefined) this.own[who].set(key, value);
    this.known[who].set(key, version);
    return { key, version };
  }

  hear(who, { key, version }) {
    this.clocks[who] = Math.max(this.clocks[who], version);
    if (version < (this.known[who].get(key) ?? 0)) return;
    this.known[who].set(key, version);
    this.own[who].delete(key);
  }
}

test('caches match the model when messages are reordered, lost or duplicated', () =>
  forSeeds(amount(10, 60), async (chance) => {
    const channel = new ScheduledChannel();
    const clock = manualClock();
    const caches = await tabs(channel, 3, { clock, defaultTtl: Infinity });
    const model = new Model(3);
    const isLossy = chance.happens(0.5);
    /** The model's record and the recipient of each pending delivery. */
    const notes = new Map();
    let lost = 0;
    for (let step = 0; step < 200; step++) {
      if (chance.happens(0.3)) clock.advance(chance.below(2));
      if (chance.happens(0.4)) {
        const who = chance.below(3);
        const key = `k${chance.below(4)}`;
        const value = chance.happens(0.7) ? `${who}/${step}` : undefined;
        const before = channel.waiting.length;
        const note = model.change(who, key, value, clock.now());
        await (value === undefined ? caches[who].delete(key) : caches[who].set(key, value));
        await turn();
        const others = [0, 1, 2].filter((other) => other !== who);
        channel.waiting
          .slice(before)
          .forEach((delivery, at) => notes.set(delivery, { note, to: others[at] }));
      } else if (channel.waiting.length > 0) {
        const at = chance.below(channel.waiting.length);
        const delivery = channel.waiting[at];
        const { note, to } = notes.get(delivery);
        if (isLossy && chance.happens(0.1)) {
          channel.waiting.splice(at, 1);
          lost += 1;
          continue;
        }
        model.hear(to, note);
        const twice = chance.happens(0.1);
        channel.deliver(at, twice);
        if (twice) notes.set(channel.waiting.at(-1), { note, to });
      }
      caches.forEach((cache, who) => {
        assert.deepEqual(new Map(cache.sync.entries()), model.own[who], `step ${step}`);
      });
    }
    while (channel.waiting.length > 0) {
      const at = chance.below(channel.waiting.length);
      channel.deliver(at);
    }
    if (lost === 0) {
      // All caches that hold a key have the same value for it.
      for (let key = 0; key < 4; key++) {
        const held = caches.map((cache) => cache.sync.get(`k${key}`));
        assert.ok(new Set(held.filter((value) => value !== undefined)).size <= 1, `k${key}`);
      }
    }
  }));

const THREAD = `
const { parentPort, workerData } = require('node:worker_threads');
const { TTLCache } = require(workerData + '/node_modules/tidecache');
const { broadcast } = require(workerData + '/node_modules/tidecache/channel.cjs');
const cache = new TTLCache({ channel: broadcast('threads') });
parentPort.on('message', async ([method, ...args]) => {
  parentPort.postMessage((await cache[method](...args)) ?? null);
});
`;

test('broadcast sends invalidations between worker threads', async (t) => {
  const worker = new Worker(THREAD, { eval: true, workerData: project });
  t.after(() => worker.terminate());
  const ask = async (...call) => {
    worker.postMessage(call);
    return (await once(worker, 'message'))[0];
  };
  const cache = new TTLCache({ channel: broadcast('threads') });
  await cache.start();
  await ask('set', 'k', 'first');
  await cache.set('k', 'mine');
  // Waits for the invalidation, since two sets in one millisecond may remove the key in both.
  await until('it has heard', async () => (await ask('get', 'k')) === null);
  await ask('set', 'k', 'theirs');
  await until('the key is dropped', () => !cache.sync.has('k'));
  assert.equal(await ask('get', 'k'), 'theirs');
  await cache.clear();
  await until('it has heard', async () => (await ask('get', 'k')) === null);
  await cache.close();
});

test('a channel keeps no process alive', async () => {
  const script = `
    import { TTLCache } from 'tidecache';
    import { broadcast } from 'tidecache/channel';
    const cache = new TTLCache({ channel: broadcast('alone') });
    await cache.set('k', 1);
    console.log(await cache.get('k'));
  `;
  const args = ['--input-type=module', '--eval', script];
  const child = spawn(process.execPath, args, {
    cwd: project,
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  const [code] = await once(child, 'close');
  assert.equal(code, 0);
});

test('a channel that fails is an error event, and no call fails', async () => {
  const errors = [];
  const channel = {
    post() {
      throw new Error('no post');
    },
    onMessage: () => () => {},
  };
  const cache = new TTLCache({ channel: joinBy(channel) });
  cache.on('error', ({ error }) => errors.push(error.cause.message));
  await cache.set('k', 1);
  await turn();
  assert.deepEqual(errors, ['no post']);
  await cache.close();
});
