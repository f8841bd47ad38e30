/** Two tabs over one storage, whose messages to each other come late or cross. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { elapse, virtualTest } from '../../lib/time/virtual-time.mjs';
import { onDevice } from '../lib/faults.mjs';
import { bodiesOn, breakOnce, page, Tab } from '../lib/tab.mjs';

/** Returns a function that opens a tab, which gets its messages only when it calls `receive`. */
function connect(device) {
  const ends = [];
  globalThis.BroadcastChannel = class {
    inbox = [];

    constructor() {
      ends.push(this);
    }

    postMessage(message) {
      for (const end of ends) if (end !== this) end.inbox.push(structuredClone(message));
    }
  };
  return async (options) => {
    const tab = new Tab(device, options);
    // This starts to open the storage, which may be slow.
    void tab.held('nothing');
    await elapse(1);
    const end = ends.at(-1);
    tab.receive = () => {
      for (const data of end.inbox.splice(0)) end.onmessage({ data });
      return elapse(1);
    };
    tab.unread = () => end.inbox.length;
    return tab;
  };
}

const test = (name, work) =>
  virtualTest(name, (t) => onDevice('worker', (device) => work(connect(device), device, t)));

test('a tab follows what another one stores, renews, replaces and removes', async (open) => {
  const [one, other] = [await open(), await open()];
  for (const [change, version] of [
    [() => one.store('a', 'a', { version: '1' }), '1'],
    [() => one.renew('a', { version: '2' }), '2'],
    [() => one.store('a', 'a', { version: '3' }), '3'],
    [() => one.store('a', 'a', { 'cache-control': 'no-store' }), undefined],
    [() => one.store('a', 'a', { version: '4' }), '4'],
    [() => one.purge('a'), undefined],
  ]) {
    await change();
    await other.receive();
    assert.equal(await other.field('a', 'version'), version);
    assert.equal(other.entries, version ? 1 : 0);
  }
});

test('tabs do not answer each other without end', async (open) => {
  const tabs = [await open(), await open()];
  await tabs[0].store('a');
  await tabs[1].purge('a');
  for (let round = 0; round < 3; round++) {
    for (const tab of tabs) await tab.receive();
  }
  assert.deepEqual(
    tabs.map((tab) => tab.unread()),
    [0, 0],
  );
});

test('if two tabs store a URL at the same time, both keep the newer response', async (open, device) => {
  const tabs = [await open(), await open()];
  await tabs[0].store('a', 'old');
  await tabs[1].store('a', 'new');
  for (const tab of tabs.toReversed()) {
    await tab.receive();
    assert.equal(await tab.held('a'), 'new');
    assert.equal(bodiesOn(device), 1);
  }
});

test('if two tabs revalidate at the same time, both keep the newer headers', async (open) => {
  const tabs = [await open(), await open()];
  await tabs[0].store('a');
  await tabs[1].receive();
  await tabs[0].renew('a', { version: 'old' });
  await tabs[1].renew('a', { version: 'new' });
  for (const tab of tabs) {
    await tab.receive();
    assert.deepEqual([await tab.field('a', 'version'), await tab.held('a')], ['new', 'a']);
  }
});

for (const hasDatabase of [true, false]) {
  const how = `${hasDatabase ? 'with' : 'without'} IndexedDB`;
  test(`${how}, a purge removes a response whose message crosses its own`, async (open, device) => {
    if (!hasDatabase) globalThis.indexedDB = undefined;
    const [purging, storing] = [await open(), await open()];
    await storing.store('a');
    const count = await purging.purge('a');
    if (hasDatabase) assert.equal(count, 1);
    assert.equal(bodiesOn(device), 0);
    for (const tab of [storing, purging]) {
      await tab.receive();
      assert.equal(await tab.field('a'), undefined);
    }
  });
}

test("a purge covers another tab's downloads and 304s before its message", async (open, device) => {
  const [purging, other] = [await open(), await open()];
  const purge = () => purging.cache.purge({ tag: 'sale' });
  await other.store('a');
  await other.renew('a', { 'cache-tag': 'sale' }, purge);
  await other.get('b', () => purge().then(() => page('b', { 'cache-tag': 'sale' })));
  await other.cache.settled();
  assert.deepEqual([other.entries, bodiesOn(device)], [0, 0]);
  assert.match(other.told('refused').join(), /purged/);
});

test('a tab that has waited for the lock of another serves what that has stored', async (open, _, t) => {
  const locks = new Map();
  navigator.locks = {
    async request(name, { ifAvailable }, work) {
      if (ifAvailable && locks.has(name)) return work(null);
      while (locks.has(name)) await locks.get(name);
      const held = Promise.resolve(work({})).finally(() => locks.delete(name));
      locks.set(name, held);
      return held;
    },
  };
  const [one, other] = [await open(), await open()];
  // In Node the cache takes no locks.
  const versions = Object.getOwnPropertyDescriptor(process, 'versions');
  Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '' } });
  t.after(() => Object.defineProperty(process, 'versions', versions));
  const first = one.get('a', () => elapse(100).then(() => page('first')));
  await elapse(10);
  assert.deepEqual(await Promise.all([first, other.get('a')]), ['first', 'first']);
});

test('a tab whose storage opens late misses no change', async (open, device) => {
  const one = await open();
  await one.store('a');
  breakOnce(device, { 'caches.open': 'slow' });
  const late = await open();
  await one.store('b');
  await late.receive();
  await elapse(5_000);
  assert.deepEqual([late.entries, await late.held('b')], [2, 'b']);
});

test('a purge applies at once in a tab whose database has not opened yet', async (open, device) => {
  const one = await open();
  await one.store('a');
  breakOnce(device, { 'database.open': 'late' });
  const late = await open();
  assert.equal(await late.held('a'), 'a');
  await one.purge('a');
  await late.receive();
  assert.equal(await late.field('a'), undefined);
});

test('a 304 does not renew what another tab has purged', async (open) => {
  const [purging, other] = [await open(), await open()];
  await other.store('a');
  const answer = () => purging.purge('a').then(() => page(null, {}, 304));
  await other.send('a', answer, {
    headers: { 'cache-control': 'no-cache', 'if-none-match': '"e"' },
  });
  await other.cache.settled();
  assert.equal(await other.field('a'), undefined);
});

test('a response that a tab has only in memory is not shared', async (open, device) => {
  const one = await open();
  device.break(/database/, 'fails');
  const failed = await open();
  await failed.store('a');
  await one.receive();
  assert.deepEqual([await failed.held('a'), await one.field('a')], ['a', undefined]);
});

test("a tab makes room for another's response, unless that exceeds its limit", async (open, device) => {
  const [one, small] = [await open(), await open({ maxBytes: 10_000, evictionPolicy: 'frecency' })];
  for (const name of 'abc') {
    await small.store(name, name.repeat(2_000));
    for (let use = 0; use < 4; use++) await small.held(name);
  }
  await one.store('huge', 'x'.repeat(20_000));
  await small.receive();
  assert.deepEqual([small.entries, bodiesOn(device)], [3, 3]);
  await one.store('large', 'x'.repeat(8_000));
  await small.receive();
  assert.equal((await small.held('large'))?.length, 8_000);
  assert.deepEqual([small.entries, bodiesOn(device)], [1, 1]);
});
