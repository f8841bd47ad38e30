/** When and at what cost `persist` writes changes: removals, `flush`, and the journal of a file. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  promises,
  readFileSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import {
  copyOf,
  filesBeside,
  fillUp,
  isOnDisk,
  journalOf,
  listOf,
  newFile,
} from '../../../lib/caches/persist-files.mjs';
import { drawCalls, searchPersisted } from '../../../lib/caches/persist-search.mjs';
import { hasLinks } from '../../../lib/files.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { block, elapse, inVirtualTime } from '../../../lib/time/virtual-time.mjs';
import { deferred, stopClock, turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { TTLCache, withCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { file, persistIn } = await load('tidecache/persist');

const NEVER = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };

/** Returns a file-backed cache without timed writes. `errors` collects its error messages. */
function open(name, options, timing) {
  const persist = file(name, { ...NEVER, ...timing });
  const cache = new TTLCache({ defaultTtl: '1h', persist, ...options });
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.message));
  return Object.assign(cache, { errors });
}

/** Simulates a restart after a kill: opens a copy of the files as they are now. */
const afterKill = (name, options) => open(copyOf(name), options);

/** Resolves with a new file and its cache, whose next changes go to the journal. */
async function filled(options, timing) {
  const name = newFile();
  const cache = open(name, options, timing);
  await fillUp(cache);
  return { name, cache };
}

/** Each row has a call that removes the key `user` of a cache or namespace, and its result. */
const REMOVALS = {
  delete: [(of) => of.delete('user'), true],
  deleteMany: [(of) => of.deleteMany(['user', 'none']), 1],
  take: [(of) => of.take('user'), 'secret'],
  expire: [(of) => of.expire('user'), true],
  invalidateTags: [(of) => of.invalidateTags('private'), 1],
  clear: [(of) => of.clear(), undefined],
  transaction: [(of) => of.transaction((tx) => tx.delete('user')), true],
  invalidate: [(of) => withCache(of, () => 1, { key: () => 'user' }).invalidate(), true],
};

for (const [kind, [remove, result]] of Object.entries(REMOVALS)) {
  test(`${kind} is stored when it resolves, also as a first call or in a namespace`, async () => {
    for (const view of [(cache) => cache, (cache) => cache.namespace('n')]) {
      const { name, cache } = await filled();
      await view(cache).set('user', 'secret', { tags: ['private'] });
      await cache.close();
      assert.equal(await remove(view(open(name))), result);
      assert.equal(existsSync(listOf(name)), false);
      const found = afterKill(name);
      assert.equal(await view(found).has('user'), false);
      assert.equal(await found.has('fill 0'), kind !== 'clear' || view(found) !== found);
    }
  });

  test(`persistIn: ${kind} is stored when it resolves`, async () => {
    let saved;
    const store = { read: async () => saved, write: async (one) => void (saved = await one) };
    const cache = new TTLCache({ persist: persistIn(store, NEVER) });
    await cache.set('user', 'secret', { tags: ['private'] });
    await cache.flush();
    assert.equal(await remove(cache), result);
    assert.equal(await new TTLCache({ persist: persistIn(store) }).has('user'), false);
  });
}

test('a removal that finds nothing waits for the earlier one', async () => {
  const { name, cache } = await filled();
  cache.sync.delete('fill 0');
  assert.equal(existsSync(journalOf(name)), false, 'sync keeps the delay');
  assert.equal(await cache.delete('fill 0'), false);
  assert.deepEqual(filesBeside(name), ['cache.bin', 'cache.bin.tidecache-journal']);
  assert.equal(await afterKill(name).has('fill 0'), false);
});

test('clear leaves no cleared value on disk, not even in an old temporary file', async () => {
  for (const view of [(cache) => cache, (cache) => cache.namespace('n')]) {
    const { name, cache } = await filled();
    await view(cache).set('user', 'secret');
    await cache.flush();
    writeFileSync(`${name}.abc.draft`, 'secret');
    writeFileSync(`${name}.2.abc.draft`, 'of another file');
    await view(cache).clear();
    assert.equal(isOnDisk(name, 'secret'), false);
    assert.deepEqual(filesBeside(name), ['cache.bin', 'cache.bin.2.abc.draft']);
  }
});

test('concurrent removals share a write, and one change writes one entry', async (t) => {
  const { name, cache } = await filled();
  const snapshot = readFileSync(name);
  const opened = t.mock.method(promises, 'open');
  await Promise.all(Array.from({ length: 50 }, (_, at) => cache.delete(`fill ${at}`)));
  const names = opened.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(names, [journalOf(name), dirname(name)], 'the folder of a new file is synced');
  const { size } = statSync(journalOf(name));
  await cache.set('fill 70', 'changed');
  await cache.flush();
  assert.ok(statSync(journalOf(name)).size - size < 100);
  assert.deepEqual(readFileSync(name), snapshot);
});

test('a journal does not outgrow its snapshot, and close merges it into the snapshot', async () => {
  const { name, cache } = await filled();
  for (let round = 0; round < 12; round++) {
    await cache.set('large', String(round).repeat(4_000));
    await cache.flush();
    const journal = statSync(journalOf(name), { throwIfNoEntry: false });
    assert.ok((journal?.size ?? 0) < statSync(name).size);
  }
  await cache.delete('fill 0');
  const killed = copyOf(name);
  assert.ok(existsSync(journalOf(killed)));
  const reader = open(killed);
  await reader.start();
  for (const [closed, its] of [
    [cache, name],
    [reader, killed],
  ]) {
    await closed.close();
    assert.deepEqual(filesBeside(its), ['cache.bin']);
    assert.equal((await open(its).items()).length, 100);
  }
});

test('a journal truncated anywhere restores its complete writes, and is continued', async () => {
  const { name, cache } = await filled();
  const ends = [];
  for (const value of [1, 2]) {
    await cache.setMany({ a: value, b: value });
    await cache.flush();
    ends.push(statSync(journalOf(name)).size);
  }
  const journal = readFileSync(journalOf(name));
  for (let length = 0; length <= journal.length; length += amount(19, 3)) {
    const copy = copyOf(name);
    writeFileSync(journalOf(copy), journal.subarray(0, length));
    const found = open(copy);
    const value = ends.filter((end) => end <= length).length || undefined;
    assert.deepEqual(
      [await found.get('a'), await found.get('b'), found.errors],
      [value, value, []],
    );
    await found.delete('fill 0');
    assert.equal((await afterKill(copy).items()).length, value ? 101 : 99);
  }
});

test('damage within a journal loads nothing, since it may hide a removal', async () => {
  const { name, cache } = await filled();
  await cache.delete('fill 0');
  await cache.delete('fill 1');
  const journal = readFileSync(journalOf(name));
  journal[journal.indexOf('fill 0')] ^= 1;
  writeFileSync(journalOf(name), journal);
  const found = afterKill(name);
  assert.deepEqual(await found.items(), []);
  assert.match(found.errors.join(), /cannot be loaded.*damaged/);
});

test('a journal of a newer version stays, and flush says so', async () => {
  const { name, cache } = await filled();
  await cache.delete('fill 0');
  const journal = readFileSync(journalOf(name));
  journal.writeUInt32LE(2, 8);
  writeFileSync(journalOf(name), journal);
  const found = open(name);
  await found.clear();
  await assert.rejects(found.flush(), /is of version 2, and this package reads 1/);
  await found.close();
  assert.deepEqual([found.errors.length, readFileSync(journalOf(name))], [1, journal]);
});

test('a write stores all again if somebody has removed a file', async () => {
  for (const change of [unlinkSync, (name) => unlinkSync(journalOf(name))]) {
    const { name, cache } = await filled();
    await cache.delete('fill 0');
    change(name);
    await cache.delete('fill 1');
    assert.equal((await afterKill(name).items()).length, 98);
  }
});

test('a cache that has only read does not replace later writes when it is closed', async () => {
  const { name, cache } = await filled();
  await cache.delete('fill 0');
  const reader = open(name);
  await reader.start();
  await cache.delete('fill 1');
  await reader.close();
  assert.equal((await afterKill(name).items()).length, 98);
});

test('no earlier value comes back for one that is refused or cannot be encoded', async () => {
  const { name, cache } = await filled();
  await cache.set('heavy', 'y'.repeat(1_000), { tags: ['t'] });
  await cache.close();
  const light = open(name, { maxWeight: 500, weigh: (value) => (value[0] === 'y' ? 501 : 1) });
  await light.set('fill 0', () => 1);
  await light.invalidateTags('t');
  const found = afterKill(name);
  assert.deepEqual([await found.has('heavy'), await found.has('fill 0')], [false, false]);
  assert.equal(light.errors.length, 1);
});

test('the file matches the cache after thousands of evictions between two writes', async () => {
  const { name, cache } = await filled({ maxSize: 100, storage: bytes() });
  for (let at = 0; at < 12_000; at++) cache.sync.set(`key ${at}`, `value ${at}`);
  await cache.flush();
  assert.deepEqual(new Map(await afterKill(name).items()), new Map(await cache.items()));
});

test('if the disk fails, a removal resolves, flush rejects, and no change is lost', async (t) => {
  const { name, cache } = await filled();
  const full = new Error('ENOSPC');
  const opened = t.mock.method(promises, 'open', () => Promise.reject(full));
  assert.equal(await cache.delete('fill 0'), true);
  assert.match(cache.errors.join(), /^cache: the cache cannot be persisted: Error: ENOSPC$/);
  await cache.set('new', 1);
  await assert.rejects(cache.flush(), { code: 'ERR_CACHE_CALLBACK', cause: full });
  opened.mock.restore();
  await cache.flush();
  const found = afterKill(name);
  assert.deepEqual([await found.has('fill 0'), await found.get('new')], [false, 1]);
});

test('a listener that clears the cache at each failure does not write for ever', async (t) => {
  const { cache } = await filled();
  t.mock.method(promises, 'open', () => Promise.reject(new Error('ENOSPC')));
  const clears = [];
  cache.on('error', () => void (clears.length < 10 && clears.push(cache.clear())));
  await cache.delete('fill 0');
  for (const cleared of clears) await cleared;
  assert.equal(clears.length, 2);
});

test('if the disk hangs, removals wait for loadTimeout, and are stored later', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { name, cache } = await filled({}, { loadTimeout: 100 });
  const [disk, real] = [deferred(), promises.open];
  t.mock.method(promises, 'open', (...args) => disk.promise.then(() => real(...args)));
  for (const keys of [['fill 0'], ['fill 1', 'fill 2']]) {
    let isDone = false;
    const removed = Promise.all(keys.map((key) => cache.delete(key))).then(() => (isDone = true));
    t.mock.timers.tick(99);
    await turn();
    assert.equal(isDone, false);
    t.mock.timers.tick(1);
    await removed;
  }
  assert.equal(cache.errors.length, 2);
  assert.match(cache.errors[0], /a removal is not persisted yet: .* not answered for 100 ms$/);
  const [flushed, closed] = [cache.flush(), cache.close()];
  disk.resolve();
  await Promise.all([flushed, closed]);
  assert.equal((await open(name).items()).length, 97);
});

test('a removal while a late file loads waits for it, and is stored', async (t) => {
  const { name, cache } = await filled();
  await cache.close();
  t.mock.timers.enable({ apis: ['setTimeout'] });
  stopClock(t);
  const [asked, disk, real] = [deferred(), deferred(), promises.readFile];
  t.mock.method(promises, 'readFile', (path) => {
    asked.resolve();
    return disk.promise.then(() => real(path));
  });
  const late = open(name, {}, { loadTimeout: 100 });
  const removed = late.delete('fill 0');
  await asked.promise;
  t.mock.timers.tick(100);
  await turn();
  disk.resolve();
  await removed;
  assert.equal(await afterKill(name).has('fill 0'), false);
});

test('persistIn stores an awaited removal; flush writes if anything has changed', async () => {
  const writes = [];
  const store = { read: async () => writes.at(-1), write: async (one) => void writes.push(one) };
  const cache = new TTLCache({ persist: persistIn(store, NEVER) });
  void cache.namespace('n').namespace('m').set('a', 1);
  await cache.flush();
  await cache.flush();
  assert.equal(writes.length, 1);
  await cache.set('b', 2);
  assert.equal(writes.length, 1);
  await cache.deleteMany(['c', 'd']);
  assert.equal(writes.length, 2);
  await cache.flush();
  assert.equal(writes.length, 2);
  await cache.touch('b', Infinity);
  await cache.namespace('n').flush();
  const found = new TTLCache({ persist: persistIn(store) });
  assert.equal((await found.getEntry('b')).expiresAt, Infinity);
  assert.equal(await found.namespace('n').namespace('m').get('a'), 1);
});

test('flush resolves without persist, and rejects once the cache is closed', async () => {
  for (const cache of [new TTLCache(), open(newFile()), open(newFile(), { enabled: false })]) {
    assert.equal(await cache.flush(), undefined);
    assert.equal(await cache.namespace('n').flush(), undefined);
    await cache.close();
    await assert.rejects(cache.flush(), { code: 'ERR_CACHE_CLOSED' });
  }
});

test('after any calls, a removal or flush leaves the files with exactly what the cache has', () =>
  forSeeds(longer(2, 4), async (chance, seed) => {
    const name = newFile();
    const kind = () => (seed % 2 === 0 ? { storage: bytes() } : {});
    const make = (options) => open(name, { ...options, ...kind() });
    const readers = [{ read: (options) => afterKill(name, options), isExact: true }];
    const result = await searchPersisted(make, readers, drawCalls(chance, amount(150, 400)));
    assert.ok(result > 20, result);
  }));

/** Makes the process pause, and the disk take its time, before calls that read a file. */
function pauseAtReads(t, chance) {
  const real = promises.readFile;
  return t.mock.method(promises, 'readFile', async (...args) => {
    await elapse(1);
    if (chance.happens(0.1)) block(chance.pick([300, 9_000, 11_000]));
    await elapse(chance.below(2_000));
    return real(...args);
  });
}

test('loadTimeout: with the default, the files match the cache after a pause in a read', (t) =>
  forSeeds(longer(1, 3), async (chance) => {
    const name = newFile();
    const timing = { loadTimeout: undefined };
    const make = (options) => open(name, options, timing);
    const readers = [{ read: (options) => open(copyOf(name), options, timing), isExact: true }];
    const draws = drawCalls(chance, 200);
    const reads = pauseAtReads(t, chance);
    const result = await inVirtualTime(() => searchPersisted(make, readers, draws));
    reads.mock.restore();
    assert.ok(result > 20, result);
  }));

test('a removal is stored even if the entry has expired only in memory', async () => {
  for (const remove of [(of) => of.delete('user'), (of) => of.invalidateTags('private')]) {
    let time = 1e6;
    const clock = { now: () => time };
    const { name, cache } = await filled({ clock });
    await cache.set('user', 'secret', { ttl: 1_000, tags: ['private'] });
    await cache.flush();
    // The system clock is set back. The cache's own time continues from where it was.
    time -= 5_000;
    await cache.has('user');
    time += 2_000;
    await remove(cache);
    assert.equal(await afterKill(name, { clock }).has('user'), false);
  }
});

test('a journal and a new snapshot are as private as the snapshot was made', async () => {
  const { name, cache } = await filled();
  chmodSync(name, 0o600);
  const { mode } = statSync(name);
  await cache.delete('fill 0');
  assert.equal(statSync(journalOf(name)).mode, mode);
  await cache.close();
  assert.equal(statSync(name).mode, mode);
});

test('a removal is stored even if the journal cannot be written', async (t) => {
  const { name, cache } = await filled();
  await cache.delete('fill 0');
  const real = promises.open;
  t.mock.method(promises, 'open', (path, ...more) =>
    path === journalOf(name) ? Promise.reject(new Error('EACCES')) : real(path, ...more),
  );
  await cache.delete('fill 1');
  assert.deepEqual([(await afterKill(name).items()).length, cache.errors], [98, []]);
});

if (hasLinks()) {
  test('a link in place of the journal is not followed', async () => {
    const { name, cache } = await filled();
    symlinkSync(`${name}.elsewhere`, journalOf(name));
    await cache.delete('fill 0');
    assert.deepEqual(filesBeside(name), ['cache.bin']);
    assert.equal(await afterKill(name).has('fill 0'), false);
  });
}

test('a damaged journal record header restores no key that was deleted later', async () => {
  const { name, cache } = await filled();
  await cache.delete('fill 0');
  const second = statSync(journalOf(name)).size;
  await cache.delete('fill 1');
  await cache.delete('fill 2');
  // Offsets of the magic number and the length, in the journal's marker record and in a write.
  for (const at of [12, 12 + 22, second, second + 23]) {
    const copy = copyOf(name);
    const journal = readFileSync(journalOf(copy));
    journal[at] ^= 1;
    writeFileSync(journalOf(copy), journal);
    assert.deepEqual(await open(copy).items(), [], `byte ${at}`);
  }
});

test('after a disk failure, few removals retry a full write, but clear does', async (t) => {
  const name = newFile();
  const cache = open(name);
  await fillUp(cache, 10_000);
  unlinkSync(name);
  const renamed = t.mock.method(promises, 'rename', () => Promise.reject(new Error('ENOSPC')));
  for (let at = 0; at < 15; at++) assert.equal(await cache.delete(`fill ${at}`), true);
  assert.deepEqual([renamed.mock.callCount(), cache.errors.length], [2, 15]);
  renamed.mock.restore();
  await cache.clear();
  assert.deepEqual(filesBeside(name), ['cache.bin']);
});

test('the timer calls the write of persistIn at once, as fake timers expect', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const write = t.mock.fn(async () => {});
  const cache = new TTLCache({ persist: persistIn({ read: async () => undefined, write }) });
  await cache.set('a', 1);
  t.mock.timers.tick(1_000);
  assert.equal(write.mock.callCount(), 1);
});

test('flush waits for the write that is under way', async (t) => {
  const { name, cache } = await filled();
  const [disk, real] = [deferred(), promises.open];
  const writing = deferred();
  t.mock.method(promises, 'open', (...args) => {
    writing.resolve();
    return disk.promise.then(() => real(...args));
  });
  const first = cache.delete('fill 0');
  await writing.promise;
  const flushed = cache.flush();
  assert.equal(await Promise.race([flushed, turn().then(() => 'they wait')]), 'they wait');
  disk.resolve();
  await Promise.all([first, flushed]);
  assert.equal(await afterKill(name).has('fill 0'), false);
});
