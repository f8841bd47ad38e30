/** `invalidating` of a `TTLCache` with `persist` or `channel`. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { copyOf, newFile } from '../../../lib/caches/persist-files.mjs';
import { beginWrite, isCacheable, slowLoader } from '../../../lib/caches/write-rules.mjs';
import { areCachedAgain, assertFresh, runWrites } from '../../../lib/cluster/writes.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse, pendingTimers, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { turn } from '../../../lib/tools.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { joinBy } = await load('tidecache/channel');
const { file } = await load('tidecache/persist');

const CHANGES = { keys: ['row'], tags: ['rows'] };

function openFile(t, name) {
  const cache = new TTLCache({ persist: file(name, { delay: '1h', loadTimeout: '1h' }) });
  t.after(() => cache.close());
  return cache;
}

/** Reads a row under its key, and a list with a tag. */
const read = (cache, row) =>
  Promise.all([
    cache.getOrSet('row', () => row),
    cache.getOrSet('list', () => row, { tags: ['rows'] }),
  ]);

test('invalidating: no read of a persisted cache is older than a commit', async (t) => {
  const cache = openFile(t, newFile());
  const runs = await runWrites(cache, cache);
  assertFresh(runs);
  assert.ok(await areCachedAgain(cache, runs));
});

test('invalidating: a process that is killed during the write restores no old row', async (t) => {
  const name = newFile();
  const first = openFile(t, name);
  await read(first, 'old');
  await first.close();
  assert.deepEqual(await read(openFile(t, copyOf(name)), 'new'), ['old', 'old']);

  // This is the first call, so it also has to wait for the restore.
  const cache = openFile(t, name);
  const copies = await cache.invalidating(CHANGES, async () => {
    const atStart = copyOf(name);
    await read(cache, 'old');
    await cache.flush();
    return [atStart, copyOf(name)];
  });
  for (const copy of copies) assert.deepEqual(await read(openFile(t, copy), 'new'), ['new', 'new']);
});

/** Declares a test in virtual time with two tabs. `open()` resolves with a further one. */
function inTabs(name, work) {
  virtualTest(`invalidating: ${name}`, async () => {
    const channel = new ScheduledChannel();
    const tabs = [];
    const open = async () => {
      const tab = new TTLCache({ channel: joinBy(channel.join()), cleanupInterval: false });
      tabs.push(tab);
      await tab.start();
      return tab;
    };
    /** Lets time pass, and then delivers all messages. */
    const deliver = async (ms = 0) => {
      await elapse(ms);
      channel.deliverAll();
    };
    const [writer, other] = [await open(), await open()];
    channel.deliverAll();
    await work({ channel, open, deliver, writer, other });
    await Promise.all(tabs.map((tab) => tab.close()));
  });
}

/** Resolves with how many of the two entries of {@link read} a load stores. */
async function countStored(cache) {
  await read(cache, 'row');
  return cache.size;
}

inTabs('other tabs hold the row for as long as the write runs', async (world) => {
  const { writer, other, deliver } = world;
  await read(other, 'oldest');
  const end = await beginWrite(writer, CHANGES);
  for (let seconds = 0; seconds < 30; seconds += 3) {
    await deliver(3000);
    assert.deepEqual(await read(other, 'old'), ['old', 'old']);
    assert.deepEqual(await read(other, 'new'), ['new', 'new']);
  }
  await end();
  await deliver();
  assert.equal(await countStored(other), 2);
  assert.deepEqual(pendingTimers(), []);
});

inTabs("other tabs hold the handle's key, in a namespace that they have not used", (world) =>
  world.writer.namespace('users').invalidating({}, async (write) => {
    await write.delete('k');
    await world.deliver();
    assert.ok(!(await isCacheable(world.other.namespace('users'), 'k')));
    assert.ok(await isCacheable(world.other, 'k'));
  }),
);

inTabs('other tabs share no load from before the commit', async ({ writer, other, deliver }) => {
  await beginWrite(writer, CHANGES);
  await deliver();
  const row = { value: 'old' };
  const early = other.getOrSet('row', slowLoader(row));
  await elapse(1);
  row.value = 'new';
  assert.deepEqual([await other.getOrSet('row', slowLoader(row)), await early], ['new', 'old']);
});

inTabs("a dead tab's hold ends after ten seconds, and outdates loads", async (world) => {
  const { writer, other, deliver } = world;
  const invalidated = new Set();
  await beginWrite(writer, CHANGES);
  await deliver();
  other.on('invalidate', ({ key }) => invalidated.add(key));
  await writer.close();
  await deliver(9995);
  assert.equal(await countStored(other), 0);
  const old = { value: 'old' };
  await Promise.all([
    other.getOrSet('row', slowLoader(old)),
    other.getOrSet('list', slowLoader(old, ['rows'])),
  ]);
  assert.deepEqual(invalidated, new Set(['list', 'row']), 'a view reads again');
  assert.deepEqual(await read(other, 'new'), ['new', 'new']);
  assert.deepEqual(await read(other, 'not loaded'), ['new', 'new']);
  assert.deepEqual(pendingTimers(), []);
});

inTabs('other tabs hold the row during replicaLag', async ({ writer, other, deliver }) => {
  await writer.invalidating({ ...CHANGES, replicaLag: '2s' }, () => undefined);
  await deliver();
  await deliver(1999);
  assert.equal(await countStored(other), 0);
  await deliver(2);
  assert.equal(await countStored(other), 2);
});

inTabs('a new tab whose join is lost drops the row at the next renewal', async (world) => {
  await beginWrite(world.writer, CHANGES);
  await world.deliver();
  const late = await world.open();
  world.channel.waiting.length = 0;
  await read(late, 'old');
  await world.deliver(2500);
  assert.equal(await countStored(late), 0);
});

inTabs('a start that arrives after its end holds nothing', async ({ writer, other, channel }) => {
  await writer.invalidating(CHANGES, () => undefined);
  await elapse(0);
  channel.waiting.reverse();
  channel.deliverAll();
  assert.equal(await countStored(other), 2);
});

inTabs('a start that follows its own removal drops the row again', async (world) => {
  const { writer, other, channel, deliver } = world;
  await beginWrite(writer, CHANGES);
  await elapse(0);
  channel.deliver(1);
  await read(other, 'old');
  await deliver();
  assert.deepEqual(await read(other, 'new'), ['new', 'new']);
});

inTabs('a set after the write stays, although the messages are late', async (world) => {
  await world.writer.invalidating({ keys: ['row'] }, () => undefined);
  await elapse(5);
  await world.other.set('row', 'later');
  await world.deliver(5);
  assert.equal(await world.other.get('row'), 'later');
});

inTabs('close leaves no timer for the hold of another tab', async ({ writer, other, deliver }) => {
  await beginWrite(writer, CHANGES);
  await deliver();
  await Promise.all([writer.close(), other.close()]);
  await elapse(2500);
  assert.deepEqual(pendingTimers(), []);
});

test("invalidating: another tab's removals do not end a hold", async () => {
  const channel = new ScheduledChannel();
  const [writer, other] = [0, 1].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  await Promise.all([writer.start(), other.start()]);
  await writer.invalidating(CHANGES, async () => {
    await other.invalidating(CHANGES, () => {});
    await other.clear();
    await turn();
    channel.deliverAll();
    await read(writer, 'old');
    assert.deepEqual(await read(writer, 'new'), ['new', 'new']);
  });
});
