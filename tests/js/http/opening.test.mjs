/** Storage that opens late or never, or that others have changed. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import '../../lib/untracked.mjs';
import { runFinalizers } from '../../lib/garbage.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { FATES, onDevice } from '../lib/faults.mjs';
import { bodiesOn, breakOnce, folderOf, page, STORE, Tab } from '../lib/tab.mjs';

const { NetworkFirst } = await load('tidecache/http');

const test = (kind, name, work) => virtualTest(`${kind}: ${name}`, () => onDevice(kind, work));

/** Leaves these responses on a device. */
async function leave(device, names) {
  const tab = new Tab(device);
  for (const name of names) await tab.store(name);
  await tab.cache.close();
}

for (const [what, notice] of Object.entries({
  'a GET': async (tab) => assert.equal(await tab.held('a'), undefined),
  'a HEAD': async (tab) => assert.equal(await tab.field('a'), undefined),
  'a new response': (tab) => tab.store('c'),
})) {
  test('worker', `${what} finds that the app has deleted the caches`, async (device) => {
    const tab = await (await new Tab(device).store('a')).store('b');
    await caches.delete(STORE);
    await notice(tab);
    assert.equal(tab.entries, bodiesOn(device));
    await tab.store('d');
    assert.deepEqual([await tab.field('b'), await tab.held('d')], [undefined, 'd']);
  });
}

test(
  'worker',
  'a missing body removes its entry, and an unreadable one is an error',
  async (device) => {
    const tab = await (await new Tab(device).store('a')).store('b');
    const bodies = await caches.open(STORE);
    await bodies.delete((await bodies.keys())[0]);
    assert.deepEqual([await tab.held('a'), tab.entries, tab.told('error')], [undefined, 1, []]);
    breakOnce(device, { 'caches.match': 'fails' });
    assert.deepEqual([await tab.held('b'), await tab.held('b')], [undefined, 'b']);
    assert.equal(tab.told('error').length, 1);
  },
);

test(
  'worker',
  'data of a newer version is not served or changed, and memory is used',
  async (device) => {
    await leave(device, 'a');
    let attempts = 0;
    indexedDB.open = () => {
      const request = { result: { version: 2, close() {} } };
      attempts++;
      queueMicrotask(() => request.onsuccess());
      return request;
    };
    const tab = await new Tab(device).store('b');
    await elapse(6_000);
    assert.deepEqual([await tab.held('a'), await tab.held('b')], [undefined, 'b']);
    assert.equal(await tab.purge('b'), 1);
    assert.deepEqual([bodiesOn(device), tab.told('error').length, attempts], [1, 1, 1]);
  },
);

test(
  'files',
  'a folder that cannot be made is tried every five seconds, and fails no purge',
  async (device) => {
    let attempts = 0;
    device.decide = (name) => name === 'files.mkdir' && ++attempts && 'fails';
    const tab = await new Tab(device).store('a');
    for (let second = 0; second < 8; second++) {
      assert.equal(await tab.held('a'), 'a');
      await elapse(1_000);
    }
    assert.deepEqual([attempts, tab.told('error').length], [2, 1]);
    assert.equal(await tab.purge('a'), 1);
  },
);

test('files', 'the memory that replaces a folder keeps to the limits', async (device) => {
  const bytesInUse = () => runFinalizers().then(() => process.memoryUsage().arrayBuffers);
  device.break(/mkdir/, 'fails');
  const tab = new Tab(device, { maxEntries: 1, evictionPolicy: 'lru' });
  const body = new Uint8Array(1 << 20);
  const before = await bytesInUse();
  for (let at = 0; at < 24; at++) await tab.store(`${at}`, body);
  assert.ok((await bytesInUse()) - before < 16 << 20);
  assert.equal(tab.entries, 1);
});

test('worker', 'offline, only the first hit waits for a database that hangs', async (device) => {
  await leave(device, 'a');
  device.break(/database/, 'hangs');
  const tab = new Tab(device);
  const hit = async () => assert.equal(await tab.held('a'), 'a');
  await hit();
  assert.equal(await timeOf(hit), 0);
});

test('worker', 'where storage is forbidden, memory is used and can be purged', async (device) => {
  const forbid = () => {
    throw new DOMException('the user has blocked storage', 'SecurityError');
  };
  device.decide = forbid;
  const tab = await new Tab(device).store('a');
  assert.deepEqual([await tab.held('a'), await tab.purge('a')], ['a', 1]);
  assert.equal(await tab.held('a'), undefined);
});

test('files', 'a closed cache does not open its folder for a late request', async (device) => {
  device.break(/mkdir/, 'fails');
  const tab = await new Tab(device).store('a');
  const late = tab.send('b', () => elapse(60_000).then(FATES.fails), {}, NetworkFirst);
  await elapse(1);
  await tab.cache.close();
  const calls = [];
  device.decide = (name) => void calls.push(name);
  await assert.rejects(late);
  await elapse(1);
  assert.deepEqual(calls, []);
});

test(
  'worker',
  'a purge does not fail for an earlier attempt to open that hangs',
  async (device) => {
    await leave(device, 'a');
    breakOnce(device, { 'database.open': 'hangs' });
    const tab = new Tab(device);
    assert.equal(await tab.held('a'), 'a');
    assert.equal(await tab.purge('a'), 1);
  },
);

test(
  'worker',
  'a slow scan of the stored bodies does not undo the headers of a 304',
  async (device) => {
    const before = await new Tab(device).store('a', 'a', { version: 'old' });
    await before.renew('a', { version: 'new' });
    await before.cache.close();
    breakOnce(device, { 'database.open': 'slow', 'caches.match': 'slow' });
    const tab = new Tab(device);
    await tab.field('a');
    await elapse(20_000);
    assert.equal(await tab.field('a', 'version'), 'new');
  },
);

test('worker', 'what was removed before the storage opened does not come back', async (device) => {
  await leave(device, 'ab');
  device.break(/database|delete/, 'fails');
  const tab = await new Tab(device).store('a', 'secret', { 'cache-control': 'no-store' });
  device.break(/delete/, 'fails');
  await elapse(6_000);
  await tab.held('b');
  await elapse(1);
  assert.deepEqual([await tab.held('a'), await tab.held('b')], [undefined, 'b']);
});

test(
  'files',
  'a body that went to memory gets no entry in a folder that opens meanwhile',
  async (device) => {
    device.break(/mkdir/, 'fails');
    const tab = new Tab(device);
    async function* chunks() {
      yield new Uint8Array(9 << 20);
      await elapse(1);
      device.heal();
      await tab.purge('other');
    }
    await (await tab.send('a', () => page(ReadableStream.from(chunks())))).arrayBuffer();
    await tab.cache.settled();
    assert.deepEqual([tab.entries, tab.told('refused').length], [0, 1]);
  },
);

test('files', 'a start with a lower maxEntries deletes the extra bodies', async (device) => {
  await leave(device, 'abc');
  await new Tab(device, { maxEntries: 1 }).held('a');
  await elapse(1);
  assert.equal(bodiesOn(device), 1);
});

test('files', 'a purge removes what was stored before the clock was set back', async (device) => {
  await leave(device, 'a');
  const [bodies, journal] = ['bodies', 'journal.ndjson'].map((name) =>
    path.join(folderOf(device), name),
  );
  const [id] = readdirSync(bodies);
  const future = id.replace(/-\w+-/, `-${(2 * Date.now()).toString(36)}-`);
  renameSync(path.join(bodies, id), path.join(bodies, future));
  writeFileSync(journal, readFileSync(journal, 'utf8').replace(id, future));
  assert.equal(await new Tab(device).purge('a'), 1);
});
