/** `file` after a kill between two writes: what was replaced or removed does not come back. */
import assert from 'node:assert/strict';
import files, { appendFileSync, existsSync, readFileSync, statSync } from 'node:fs';
import { symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { copyOf, filesBeside, fillUp } from '../../../lib/caches/persist-files.mjs';
import { listOf, newFile } from '../../../lib/caches/persist-files.mjs';
import { hasLinks } from '../../../lib/files.mjs';
import { load } from '../../../lib/package.mjs';
import { deferred, stopClock, turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { Disk } from '../../lib/disk.mjs';

const { TTLCache, withCache } = await load();
const { file } = await load('tidecache/persist');

const NEVER = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };
const open = (name, options, timing = NEVER) =>
  new TTLCache({ defaultTtl: '1h', persist: file(name, timing), ...options });
const afterKill = async (name, view = (cache) => cache) =>
  Object.fromEntries(await view(open(copyOf(name))).items());

/** Resolves with a started cache, whose file has `bob` and `ada`. */
async function saved(options, view = (cache) => cache) {
  const name = newFile();
  const first = open(name);
  await view(first).set('bob', 1, { tags: ['t'] });
  await view(first).set('ada', 1);
  await first.close();
  const cache = open(name, options);
  await cache.start();
  return { name, cache };
}

function mount(t, name, decide) {
  const disk = new Disk(path.dirname(name), decide);
  t.after(() => disk.restore());
}

const CHANGES = {
  set: (cache) => cache.set('bob', 2),
  'sync.set': (cache) => cache.sync.set('bob', 2),
  setMany: (cache) => cache.setMany({ bob: 2, eve: 2 }),
  update: (cache) => cache.update('bob', () => 2),
  increment: (cache) => cache.increment('bob'),
  transaction: (cache) => cache.transaction((tx) => tx.set('bob', 2)),
  'a fresh load': (cache) => cache.getOrSet('bob', () => 2, { fresh: true }),
  'sync.delete': (cache) => cache.sync.delete('bob'),
  'a delete that is not awaited': (cache) => void cache.delete('bob'),
  'an expire that is not awaited': (cache) => void cache.expire('bob'),
  'invalidateTags that is not awaited': (cache) => void cache.invalidateTags('t'),
};

for (const [kind, change] of Object.entries(CHANGES)) {
  test(`after ${kind} and a kill, the old value is missing and others stay`, async () => {
    for (const view of [(cache) => cache, (cache) => cache.namespace('n').namespace('m')]) {
      const { name, cache } = await saved({}, view);
      const changed = change(view(cache));
      if (changed instanceof Promise) await changed;
      assert.deepEqual(await afterKill(name, view), { ada: 1 });
      await cache.flush();
      assert.deepEqual(await afterKill(name, view), Object.fromEntries(await view(cache).items()));
      assert.equal(existsSync(listOf(name)), false);
    }
  });
}

test('after sync.clear and a kill, the entries of inner namespaces are missing too', async () => {
  const { name, cache } = await saved({}, (one) => one.namespace('n').namespace('m'));
  await cache.set('outside', 1);
  await cache.flush();
  cache.namespace('n').sync.clear();
  assert.deepEqual(await afterKill(name, (one) => one.namespace('n').namespace('m')), {});
  assert.deepEqual(await afterKill(name), { outside: 1 });
  cache.sync.clear();
  assert.deepEqual(await afterKill(name), {});
});

test('a result of a cached function that a set has removed does not return', async () => {
  const { name, cache } = await saved();
  await withCache(cache, () => 'old', { key: String, keyPrefix: 'f/' })('eve');
  await cache.flush();
  await cache.set('eve', 'new');
  assert.deepEqual(await afterKill(name), { ada: 1, bob: 1 });
});

test('an evicted key that is set again does not get its stored value back', async () => {
  const { name, cache } = await saved({ maxSize: 2, evictionPolicy: 'lru' });
  await cache.setMany({ a: 1, b: 1 });
  await cache.set('bob', 2);
  assert.deepEqual(await afterKill(name), { ada: 1 });
});

test('a key is listed once between two writes, and a new key not at all', async () => {
  const { name, cache } = await saved();
  for (let at = 0; at < 10; at++) await cache.set('eve', at);
  cache.sync.delete('eve');
  cache.sync.delete('nobody');
  assert.deepEqual(filesBeside(name), ['cache.bin']);
  for (let at = 0; at < 10; at++) await cache.set('bob', at);
  assert.equal(readFileSync(listOf(name), 'utf8'), '\n"deletebob"');
});

for (const [kind, count] of Object.entries({ snapshot: 0, journal: 100 })) {
  test(`a value that is replaced while the ${kind} gets it does not return`, async (t) => {
    const { name, cache } = await saved();
    await fillUp(cache, count);
    await cache.setMany({ ada: 2, eve: 2 });
    let isSet = false;
    mount(t, name, (call) => {
      if (call.name === 'handle.sync' && !isSet) isSet = cache.sync.set('eve', 3);
    });
    await cache.flush();
    const { ada, eve } = await afterKill(name);
    assert.deepEqual([ada, eve], [2, undefined]);
  });
}

test('a value from a write that failed on its last step does not return', async (t) => {
  const { name, cache } = await saved();
  await fillUp(cache);
  cache.on('error', () => {});
  let isWritten = false;
  mount(t, name, (call) => {
    isWritten ||= call.name === 'handle.sync';
    return isWritten && { code: 'EIO' };
  });
  await cache.set('eve', 1);
  await assert.rejects(cache.flush());
  assert.equal((await afterKill(name)).eve, 1);
  await cache.set('eve', 2);
  assert.equal((await afterKill(name)).eve, undefined);
});

test('a write removes the list even if it cannot stat its new snapshot', async (t) => {
  const { name, cache } = await saved();
  mount(t, name, (call) => call.name === 'stat' && call.file.endsWith('.draft') && { code: 'EIO' });
  await cache.set('bob', 2);
  await cache.flush();
  assert.deepEqual(await afterKill(name), { ada: 1, bob: 2 });
});

test('a value in a file that was too slow to load does not return', async (t) => {
  const { name } = await saved();
  t.mock.timers.enable({ apis: ['setTimeout'] });
  stopClock(t);
  const [asked, disk] = [deferred(), deferred()];
  mount(t, name, (call) => call.name === 'readFile' && (asked.resolve(), disk.promise));
  const late = open(name, {}, { ...NEVER, loadTimeout: 100 });
  late.on('error', () => {});
  const started = late.start();
  await asked.promise;
  t.mock.timers.tick(100);
  await started;
  await late.set('bob', 2);
  assert.deepEqual(await afterKill(name), { ada: 1 });
  disk.resolve();
});

test('a key stays missing over several kills, and the next write removes the list', async () => {
  const { name, cache } = await saved();
  await fillUp(cache);
  await cache.set('bob', 2);
  const copy = copyOf(name);
  const second = open(copy);
  await second.set('eve', 1);
  assert.equal((await afterKill(copy)).bob, undefined);
  await second.flush();
  assert.deepEqual(filesBeside(copy), ['cache.bin']);
  const { ada, bob, eve } = await afterKill(copy);
  assert.deepEqual([ada, bob, eve], [1, undefined, 1]);
});

test('keys of any spelling are listed, and none stands for another', async () => {
  const keys = ['', '\n', 'a\nb', '"', '\\', '\0', '\0.a', '\ud800', '\udc00', '\ufffd', '\u2028'];
  keys.push('a', 'clear', '"\n"clear', '__proto__', 'ä'.repeat(100_000));
  for (const key of keys) {
    const name = newFile();
    const cache = open(name);
    await cache.setMany(keys.map((one) => [one, 1]));
    await cache.flush();
    await cache.set(key, 2);
    const found = Object.keys(await afterKill(name)).sort();
    assert.deepEqual(found, keys.filter((one) => one !== key).sort());
  }
});

test('a list that is empty, or torn at any byte, spoils no other line', async () => {
  const line = Buffer.from('\n"clear\\u0000ä"');
  for (let length = 0; length < line.length; length++) {
    const { name } = await saved();
    writeFileSync(listOf(name), line.subarray(0, length));
    const cache = open(name);
    await cache.set('bob', 2);
    appendFileSync(listOf(name), line.subarray(0, length));
    assert.deepEqual(await afterKill(name), { ada: 1 });
  }
});

test('a list or its draft that is left over costs no later value', async () => {
  const name = newFile();
  writeFileSync(listOf(name), '\n"clear"\nnull\n{}\n\0\0\0');
  writeFileSync(`${listOf(name)}.next`, '\n"clear"');
  const cache = open(name);
  await cache.set('ada', 1);
  await cache.flush();
  assert.deepEqual([filesBeside(name), await afterKill(name)], [['cache.bin'], { ada: 1 }]);
});

test('a list that cannot be written causes one error event, and no call fails', async (t) => {
  const { name, cache } = await saved();
  const errors = [];
  cache.on('error', ({ error }) => errors.push([error.message, cache.sync.get('bob')]));
  const failing = t.mock.method(files, 'openSync', () => {
    throw Object.assign(new Error('full'), { code: 'ENOSPC' });
  });
  await cache.set('bob', 2);
  await cache.set('ada', 2);
  failing.mock.restore();
  const message = 'cache: a kill before the next write would undo a change: Error: full';
  assert.deepEqual(errors, [[message, 2]]);
  await cache.flush();
  assert.deepEqual(await afterKill(name), { ada: 2, bob: 2 });
});

/** Stops `Date.now`. Returns a function that moves it on by a millisecond. */
function stopDate(t) {
  let now = Date.now();
  t.mock.method(Date, 'now', () => now);
  return () => now++;
}

test('sets in a row share one open file, which is closed after the turn', async (t) => {
  const { name, cache } = await saved();
  stopDate(t);
  const [opened, closed] = ['openSync', 'closeSync'].map((call) => t.mock.method(files, call));
  await cache.set('ada', 2);
  await cache.set('bob', 2);
  await turn();
  assert.deepEqual([opened.mock.callCount(), closed.mock.callCount()], [1, 1]);
  assert.ok(statSync(listOf(name)).size > 0);
});

test('a list that another process removes during a long turn is made again', async (t) => {
  const { name, cache } = await saved();
  const tick = stopDate(t);
  await cache.set('ada', 2);
  files.rmSync(listOf(name));
  tick();
  await cache.set('bob', 2);
  assert.equal(readFileSync(listOf(name), 'utf8'), '\n"deletebob"');
});

if (hasLinks) {
  test('the list is beside the file that a symbolic link leads to', async () => {
    const { name } = await saved();
    const link = newFile();
    symlinkSync(name, link);
    await open(link).set('bob', 2);
    assert.deepEqual(await afterKill(name), { ada: 1 });
  });
}
