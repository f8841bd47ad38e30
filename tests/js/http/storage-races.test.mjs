/** The storage after a write, a 304 or a removal that fails, is slow or races with another. */
import assert from 'node:assert/strict';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../lib/time/virtual-time.mjs';
import { onDevice } from '../lib/faults.mjs';
import { bodiesOn, breakOnce, ORIGIN, page, Tab } from '../lib/tab.mjs';

const { CacheFirst } = await load('tidecache/http');

const test = (kind, name, work) => virtualTest(`${kind}: ${name}`, () => onDevice(kind, work));
const MEMORY = { storage: 'memory' };
const MEGABYTE = new Uint8Array(1 << 20);
/** Returns a body of unknown length. Above 8 MB, it is written while it arrives. */
const megabytes = (count) => ReadableStream.from(Array.from({ length: count }, () => MEGABYTE));
const post = (tab, name) => tab.send(name, () => page(''), { method: 'POST' });

for (const call of ['files.write', 'files.appendFile']) {
  test(
    'files',
    `if ${call} fails, the older response stays, and nothing of the new`,
    async (device) => {
      const tab = await new Tab(device).store('a', 'old');
      breakOnce(device, { [call]: 'fails' });
      await tab.store('a', 'new');
      assert.deepEqual([await tab.held('a'), bodiesOn(device)], ['old', 1]);
      assert.deepEqual([tab.told('quota'), tab.told('error').length], [[], 1]);
      assert.match(tab.told('refused').join(), /not written/);
    },
  );
}

test('files', 'a replaced, an overtaken and a refused response leave no body', async (device) => {
  const tab = await new Tab(device, { maxBytes: 1_000 }).store('a', 'first');
  const slow = tab.send('a', () => elapse(100).then(() => page('slow')), { cache: 'reload' });
  await elapse(1);
  await (await tab.send('a', () => page('last'), { cache: 'reload' })).text();
  await (await slow).text();
  await tab.cache.settled();
  await tab.store('b', 'x'.repeat(999));
  assert.deepEqual([await tab.held('a'), bodiesOn(device)], ['last', 1]);
  assert.match(tab.told('refused').join(), /later request.*too large/);
});

test('files', 'settled waits until a replaced body is deleted', async (device) => {
  const tab = await new Tab(device).store('a');
  device.break(/rm/, 'slow');
  await tab.store('a');
  assert.equal(bodiesOn(device), 1);
});

for (const [what, remove] of Object.entries({
  'a purge': (tab) => assert.rejects(tab.purge('a'), { code: 'ERR_CACHE_STORAGE' }),
  'an eviction': async (tab) => assert.equal((await tab.store('b')).told('error').length, 1),
})) {
  test(
    'files',
    `${what} reports a failed deletion, which is retried when the cache is idle`,
    async (device) => {
      const tab = await new Tab(device, { maxEntries: 1, evictionPolicy: 'lru' }).store('a');
      device.break(/rm/, 'fails');
      await remove(tab);
      await elapse(3_000);
      device.heal();
      await elapse(3_000);
      assert.deepEqual([await tab.held('a'), bodiesOn(device)], [undefined, tab.entries]);
    },
  );
}

test('worker', 'a purge waits until a body without a record is deleted', async (device) => {
  const tab = await new Tab(device).store('other');
  device.break(/readwrite/, 'hangs');
  await tab.get('a');
  await device.kill();
  device.break(/delete/, 'slow');
  await new Tab(device).purge('a');
  assert.equal(bodiesOn(device), 1);
});

test('worker', 'a storage timeout drops queued writes, but not a purge', async (device) => {
  const tab = await new Tab(device).store('a');
  device.break(/readwrite/, 'hangs');
  for (const name of 'bc') await tab.get(name).then(() => elapse(1));
  assert.ok((await timeOf(() => tab.cache.settled())) <= 10_000);
  device.heal();
  await elapse(30_000);
  breakOnce(device, { 'database.readwrite': 'hangs' });
  await tab.get('d').then(() => elapse(1));
  assert.equal(await tab.purge('a'), 1);
});

test(
  'files',
  'a POST invalidates despite slow storage, and spares later responses',
  async (device) => {
    const files = ['listed', 'listed again'];
    const tab = await new Tab(device, { fetch: async () => page(files.shift()) }).store('a', 'old');
    await tab.cache.precache([{ url: `${ORIGIN}a`, revision: '1' }]);
    breakOnce(device, { 'files.readdir': 'slow' });
    await post(tab, 'a');
    assert.equal(await (await tab.cache.handler()(new Request(`${ORIGIN}a`))).text(), 'listed');
    assert.equal(await tab.get('a', () => page('new')), 'new');
    await tab.cache.settled();
    assert.equal(await tab.held('a'), 'new');
  },
);

virtualTest('a 304 is ignored only if a matching purge overlaps its request', async () => {
  const sale = (tab) => tab.cache.purge({ tag: 'sale' });
  const other = (tab) => tab.purge('other');
  const many = (tab) => Promise.all(Array.from({ length: 300 }, (_, at) => tab.purge(at)));
  for (const [before, during, version] of [
    [other, sale, 'old'],
    [sale, other, 'new'],
    [many, other, 'new'],
  ]) {
    const tab = await new Tab(MEMORY).store('a', 'a', { version: 'old' });
    await before(tab);
    await tab.renew('a', { 'cache-tag': 'sale', version: 'new' }, () => during(tab));
    assert.equal(await tab.field('a', 'version'), version);
  }
});

test('files', 'a 304 that is not written keeps the response', async (device) => {
  const tab = await new Tab(device).store('a');
  breakOnce(device, { 'files.appendFile': 'fails' });
  await tab.renew('a');
  assert.deepEqual([await tab.held('a'), tab.told('error').length], ['a', 1]);
});

test('files', 'a 304 that is written slowly does not undo a purge', async (device) => {
  const tab = await new Tab(device).store('a');
  breakOnce(device, { 'files.appendFile': 'slow' });
  await Promise.all([tab.renew('a'), elapse(100).then(() => tab.purge('a'))]);
  assert.equal(await tab.field('a'), undefined);
});

test(
  'files',
  'a long download that was purged is not written, and reaches its caller',
  async (device) => {
    const tab = await new Tab(device).store('other');
    const calls = [];
    device.decide = (name) => void calls.push(name);
    const response = await tab.send('a', () => tab.purge('a').then(() => page(megabytes(12))));
    const read = async () => assert.equal((await response.arrayBuffer()).byteLength, 12 << 20);
    assert.equal(await timeOf(read), 0);
    await tab.cache.settled();
    assert.ok(!calls.includes('files.write'));
  },
);

virtualTest(
  'a long download beyond maxBytes is no error, and outdates the stored one',
  async () => {
    const tab = await new Tab(MEMORY, { maxBytes: 10 << 20 }).store('a');
    await tab.store('a', megabytes(11));
    assert.deepEqual([await tab.held('a'), tab.told('error')], [undefined, []]);
  },
);

test('worker', 'a long download that meets the quota is not stored in part', async (device) => {
  const tab = new Tab(device, { maxBytes: '1GB' });
  for (const name of 'abc') await tab.store(name, megabytes(7));
  device.browser.quota = 30 << 20;
  navigator.storage.estimate = async () => ({});
  await tab.store('long', megabytes(10));
  assert.ok(tab.told('evicted').length > 0);
  assert.equal(await tab.field('long'), undefined);
});

test('worker', 'an opaque response evicts others only if that makes room', async (device) => {
  const tab = await new Tab(device).store('a');
  const opaque = () =>
    Object.defineProperties(new Response('x'), {
      type: { value: 'opaque' },
      status: { value: 0 },
      clone: { value: () => new Response('x') },
    });
  const strategy = new CacheFirst({ opaque: { maxEntries: 2, bytes: '1MB' } });
  const get = (answer) =>
    tab.cache
      .fetch(
        answer,
        strategy,
      )(`${ORIGIN}b`)
      .then(() => tab.cache.settled());
  await get(() => tab.purge('b').then(opaque));
  assert.deepEqual([tab.told('refused').length, tab.told('error')], [1, []]);
  device.browser.quota = device.browser.bytes();
  navigator.storage.estimate = async () => ({});
  await get(async () => opaque());
  assert.deepEqual([tab.told('refused').length, tab.told('evicted')], [2, []]);
  assert.equal(await tab.held('a'), 'a');

  // Now there is enough to evict, so the next attempt can succeed.
  device.browser.quota = Infinity;
  for (const name of 'cde') await tab.store(name, MEGABYTE);
  device.browser.quota = device.browser.bytes();
  await get(async () => opaque());
  assert.ok(tab.told('evicted').length > 0);
  assert.ok(tab.entries > 0);
});

virtualTest('after a removal, an idle cache stops setting timers', async (t) => {
  const tab = await new Tab(MEMORY).store('a');
  await tab.purge('a');
  await elapse(60_000);
  const idle = elapse(60_000);
  const { mock } = t.mock.method(globalThis, 'setTimeout');
  await idle;
  mock.restore();
  assert.equal(mock.callCount(), 0);
});

virtualTest('a URL keeps its last 1,000 variants', async () => {
  const tab = new Tab(MEMORY);
  const get = tab.cache.fetch(async () => page(null, { vary: 'user' }));
  for (let user = 0; user <= 1_000; user++) {
    await get(ORIGIN, { headers: { user } });
    await tab.cache.settled();
  }
  assert.deepEqual([tab.entries, tab.told('evicted').length], [1_000, 1]);
  assert.equal(
    (await get(ORIGIN, { headers: { user: 0, 'cache-control': 'only-if-cached' } })).status,
    504,
  );
});
