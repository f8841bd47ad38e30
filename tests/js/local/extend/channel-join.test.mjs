/** A cache that joins a channel while another one has a write of `invalidating`. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';

import { beginWrite, slowLoader } from '../../../lib/caches/write-rules.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, pendingTimers, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../../lib/wait.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { broadcast, joinBy } = await load('tidecache/channel');
const { dump, persistIn } = await load('tidecache/persist');

const CHANGES = { keys: ['row'], tags: ['rows'] };

const window = new EventTarget();
globalThis.addEventListener = window.addEventListener.bind(window);
globalThis.removeEventListener = window.removeEventListener.bind(window);

/** Reads a row under its key, and a list with a tag. */
const read = (cache, row) =>
  Promise.all([
    cache.getOrSet('row', () => row),
    cache.getOrSet('list', () => row, { tags: ['rows'] }),
  ]);

async function assertHeld(cache) {
  assert.deepEqual(await read(cache, 'uncommitted'), ['uncommitted', 'uncommitted']);
  assert.deepEqual(await read(cache, 'new'), ['new', 'new']);
}

async function assertCached(cache) {
  await read(cache, 'new');
  assert.deepEqual(await read(cache, 'not loaded'), ['new', 'new']);
}

/** Declares a test in virtual time. `create()` returns a tab, and `open()` also starts it. */
function inTabs(name, work) {
  virtualTest(`invalidating: ${name}`, async () => {
    const channel = new ScheduledChannel();
    const tabs = [];
    const create = ({ warm = false, ...options } = {}) => {
      const joined = joinBy(channel.join(), { warm });
      tabs.push(new TTLCache({ channel: joined, cleanupInterval: false, ...options }));
      return tabs.at(-1);
    };
    const open = async (options) => {
      const tab = create(options);
      await tab.start();
      return tab;
    };
    /** Lets time pass, and then delivers all messages. */
    const deliver = async (ms = 0) => {
      await elapse(ms);
      channel.deliverAll();
    };
    await work({ channel, create, open, deliver, writer: await open() });
    await Promise.all(tabs.map((tab) => tab.close()));
  });
}

/** Returns a `persist` option with the old rows and the key `kept`. `answer()` ends its read. */
async function slowStore() {
  const source = new TTLCache({ cleanupInterval: false });
  await read(source, 'old');
  await source.set('kept', 1);
  const bytes = await dump(source);
  const gate = deferred();
  const store = { read: () => gate.promise.then(() => bytes), write() {} };
  return { persist: persistIn(store, { loadTimeout: ENDLESS_TIMEOUT_MS }), answer: gate.resolve };
}

inTabs('a new tab drops what it has loaded, and holds until the end', async (world) => {
  const end = await beginWrite(world.writer, CHANGES);
  await world.deliver();
  const late = await world.open();
  await read(late, 'old');
  await late.getOrSet('kept', () => 1);
  await world.deliver();
  await assertHeld(late);
  await end();
  await world.deliver();
  await assertCached(late);
  assert.equal(await late.get('kept'), 1);
  assert.deepEqual(pendingTimers(), []);
});

inTabs('a new tab keeps no old row if the writer dies before its renewal', async (world) => {
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  const late = await world.open();
  await late.getOrSet('row', () => 'old');
  const loading = late.getOrSet('list', slowLoader({ value: 'old' }, ['rows']));
  await world.deliver();
  await world.writer.close();
  await loading;
  await world.deliver(10_000);
  await assertCached(late);
});

inTabs('a new tab holds all that the handle has named, also in namespaces', async (world) => {
  await world.writer.namespace('users').invalidating({ keys: ['row'] }, async (write) => {
    await write.invalidateTags('rows');
    await world.deliver();
    const late = await world.open();
    await world.deliver();
    await assertHeld(late.namespace('users'));
    assert.equal(await late.set('row', 'of the top level'), true);
  });
});

inTabs('a new tab holds for the rest of replicaLag', async ({ writer, open, deliver }) => {
  await writer.invalidating({ ...CHANGES, replicaLag: '2s' }, () => undefined);
  await deliver();
  await deliver(1500);
  const late = await open();
  await read(late, 'old');
  await deliver();
  await writer.close();
  await deliver(490);
  await assertHeld(late);
  await deliver(20);
  await assertCached(late);
});

inTabs("other tabs pass on a dead writer's hold, and do not prolong it", async (world) => {
  const other = await world.open();
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  await world.writer.close();
  await world.deliver(9000);
  const late = await world.open();
  await read(late, 'old');
  await world.deliver();
  await world.deliver(990);
  await assertHeld(late);
  await world.deliver(20);
  await assertCached(late);
  await assertCached(other);
});

inTabs("slow answers from tab to tab do not keep a dead writer's hold alive", async (world) => {
  let last = await world.open();
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  await world.writer.close();
  for (let second = 0; second < 12; second++) {
    last = await world.open();
    // The join arrives immediately, and its answers a second later.
    for (let count = world.channel.waiting.length; count > 0; count--) world.channel.deliver(0);
    await world.deliver(1000);
  }
  await assertCached(last);
});

inTabs('an answer from before a renewal does not shorten the hold', async (world) => {
  const { writer, channel, open, deliver } = world;
  await beginWrite(writer, CHANGES);
  await deliver();
  await deliver(2400);
  const late = await open();
  channel.deliver(0);
  const answers = channel.waiting.splice(0);
  await deliver(100);
  await writer.close();
  channel.waiting.push(...answers);
  await deliver();
  await deliver(9900);
  await assertHeld(late);
});

inTabs('an answer that arrives after the end holds nothing', async (world) => {
  const end = await beginWrite(world.writer, CHANGES);
  await world.deliver();
  const late = await world.open();
  world.channel.deliver(0);
  await end();
  await elapse(0);
  world.channel.waiting.reverse();
  await world.deliver();
  await assertCached(late);
});

for (const [name, waitMs] of [
  ['runs', 0],
  ['has died', 11_000],
]) {
  inTabs(`a new tab restores no old row of a writer that ${name}`, async (world) => {
    const { persist, answer } = await slowStore();
    await beginWrite(world.writer, CHANGES);
    await world.deliver();
    const late = world.create({ persist });
    const first = read(late, 'new');
    await world.deliver(1);
    await world.writer.close();
    await world.deliver(waitMs);
    answer();
    assert.deepEqual(await first, ['new', 'new']);
    assert.equal(await late.get('kept'), 1);
  });
}

inTabs('a tab holds a write that begins while it reads its store', async (world) => {
  const { persist, answer } = await slowStore();
  const late = world.create({ persist });
  const started = late.start();
  await world.deliver(1);
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  answer();
  await started;
  await assertHeld(late);
});

inTabs('a new tab with warm copies the entries that are not held', async (world) => {
  await world.writer.getOrSet('kept', () => 1);
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  const late = world.create({ warm: true });
  const started = late.start();
  await world.deliver(1);
  await started;
  assert.equal(await late.get('kept'), 1);
  await assertHeld(late);
});

inTabs('a page that returns from the back-forward cache holds a missed write', async (world) => {
  // The writer must get none of the page's events.
  const { addEventListener } = globalThis;
  globalThis.addEventListener = () => {};
  const writer = await world.open();
  globalThis.addEventListener = addEventListener;
  await world.writer.close();
  const page = await world.open();
  await world.deliver();
  const fire = (type) => window.dispatchEvent(Object.assign(new Event(type), { persisted: true }));
  fire('pagehide');
  await beginWrite(writer, CHANGES);
  await elapse(0);
  world.channel.waiting.length = 0;
  fire('pageshow');
  await read(page, 'old');
  await world.deliver();
  await assertHeld(page);
});

inTabs('without a hold, a new tab gets no answer and sets no timer', async (world) => {
  await world.writer.invalidating(CHANGES, () => undefined);
  await world.deliver();
  const { posted } = world.channel;
  await read(await world.open(), 'new');
  await world.deliver();
  assert.equal(world.channel.posted, posted + 1);
  assert.deepEqual(pendingTimers(), []);
});

test('joinBy: a transport that cannot send yet causes no error at the start', async () => {
  const channel = joinBy({ post: () => assert.fail('not connected'), onMessage: () => () => {} });
  const cache = new TTLCache({ channel });
  const errors = [];
  cache.on('error', (error) => errors.push(error));
  await assertCached(cache);
  await cache.close();
  assert.deepEqual(errors, []);
});

test('joinBy: a post that rejects is an error event for a change, and none at the start', async () => {
  const cause = new Error('not connected');
  const channel = joinBy({ post: () => Promise.reject(cause), onMessage: () => () => {} });
  const cache = new TTLCache({ channel });
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.cause));
  await assertCached(cache);
  await turn();
  assert.deepEqual(errors, []);
  await cache.delete('row');
  await turn();
  await cache.close();
  assert.deepEqual(errors, [cause]);
});

/** Returns a transport that delivers each message after `steps` microtasks, also to its sender. */
function fastTransport(steps) {
  const listeners = new Set();
  return {
    async post(message) {
      for (let step = 0; step < steps; step++) await undefined;
      for (const listener of [...listeners]) listener(message);
    },
    onMessage(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
  };
}

for (const [name, readMs] of [
  ['is fast', 0],
  ['outlasts the hold', 11_000],
]) {
  virtualTest(`joinBy: an immediate answer counts if the read of the store ${name}`, async () => {
    for (let steps = 0; steps < 10; steps++) {
      const transport = fastTransport(steps);
      const create = (options) => new TTLCache({ channel: joinBy(transport), ...options });
      const [writer, other] = [create(), create()];
      await other.start();
      await beginWrite(writer, CHANGES);
      await writer.close();
      await elapse(1);
      const { persist, answer } = await slowStore();
      const late = create({ persist });
      const started = late.start();
      if (readMs > 0) await elapse(readMs);
      answer();
      await started;
      await elapse(1);
      assert.deepEqual(await read(late, 'new'), ['new', 'new'], `after ${steps} microtasks`);
      assert.equal(await late.get('kept'), 1);
      await Promise.all([late.close(), other.close()]);
    }
  });
}

// Chromium discards a page in the back-forward cache if one of its channels gets a message.
test('broadcast: only the caches that have a hold receive a join', async (t) => {
  const open = new Set();
  const reached = [];
  const Original = BroadcastChannel;
  globalThis.BroadcastChannel = class extends Original {
    constructor(name) {
      super(name);
      open.add(this);
    }
    postMessage(message) {
      reached.push(...[...open].filter((one) => one !== this && one.name === this.name));
      super.postMessage(message);
    }
    close() {
      open.delete(this);
      super.close();
    }
  };
  t.after(() => (globalThis.BroadcastChannel = Original));
  const caches = [0, 1, 2].map(() => new TTLCache({ channel: broadcast('join') }));
  const [writer, other, late] = caches;
  await Promise.all([writer.start(), other.start()]);
  assert.deepEqual(reached, []);

  // No renewal may do the work of the answer.
  const timers = t.mock.method(globalThis, 'setTimeout', () => 0);
  const end = await beginWrite(writer, CHANGES);
  timers.mock.restore();
  await read(late, 'old');
  await until('the answer has arrived', () => late.size === 0);
  await assertHeld(late);
  await end();
  await until('no cache listens for joins', () => open.size === caches.length);

  await beginWrite(writer, CHANGES);
  await Promise.all(caches.map((cache) => cache.close()));
  assert.equal(open.size, 0);
});
