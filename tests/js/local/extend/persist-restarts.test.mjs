/** Restarts with a persisted file: renewed deadlines, symbolic links, and a full disk. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, lstatSync, promises, renameSync, statSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import {
  copyOf,
  filesBeside,
  fillUp,
  isOnDisk,
  journalOf,
  newFile,
} from '../../../lib/caches/persist-files.mjs';
import { hasLinks } from '../../../lib/files.mjs';
import { load, project } from '../../../lib/package.mjs';
import { deferred, manualClock, turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { file, persistIn } = await load('tidecache/persist');

const NEVER = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };

/** Returns a file-backed cache without timed writes. `errors` collects its error messages. */
function open(name, options) {
  const cache = new TTLCache({ defaultTtl: '1h', persist: file(name, NEVER), ...options });
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.message));
  return Object.assign(cache, { errors });
}

/** Returns a store for `persistIn` that keeps all its `writes`. */
function recordingStore() {
  const writes = [];
  return { writes, read: async () => writes.at(-1), write: async (one) => void writes.push(one) };
}

/** Each row has a call that renews `a`, which slides by 100 ms, and the resulting TTL in ms. */
const RENEWALS = {
  'a longer touch': [(cache) => cache.touch('a', 500), 500],
  'a shorter touch': [(cache) => cache.sync.touch('a', 10), 10],
  get: [(cache) => cache.get('a'), 100],
  getMany: [(cache) => cache.getMany(['a']), 100],
  getOrSet: [(cache) => cache.getOrSet('a', assert.fail), 100],
};

for (const [kind, [renew, leftMs]] of Object.entries(RENEWALS)) {
  test(`close stores a deadline that only ${kind} has changed`, async () => {
    const [name, store, clock] = [newFile(), recordingStore(), manualClock()];
    for (const more of [
      () => ({ persist: file(name, NEVER) }),
      () => ({ persist: persistIn(store, NEVER), storage: bytes() }),
    ]) {
      const restart = () => new TTLCache({ clock, defaultTtl: 100, sliding: true, ...more() });
      const cache = restart();
      await cache.set('a', 'session');
      await cache.flush();
      clock.advance(60);
      await renew(cache);
      await cache.close();
      assert.equal((await restart().getEntry('a')).expiresAt, clock.now() + leftMs);
    }
  });
}

test('a touch starts the timer of a write, and sliding does not', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const store = recordingStore();
  const cache = new TTLCache({ clock: manualClock(), sliding: true, persist: persistIn(store) });
  await cache.set('a', 1);
  await cache.flush();
  await cache.get('a');
  await cache.touch('none');
  t.mock.timers.runAll();
  assert.equal(store.writes.length, 1);
  await cache.touch('a');
  t.mock.timers.runAll();
  assert.equal(store.writes.length, 2);
});

test('a process stores sliding deadlines at its end, and ends even if it reads on', async () => {
  const name = newFile();
  const program = `import { TTLCache } from 'tidecache';
    import { file } from 'tidecache/persist';
    let time = 1000;
    const cache = new TTLCache({ clock: { now: () => time }, persist: file(process.argv[1]) });
    await cache.set('a', 1, { ttl: 100, sliding: true });
    await cache.flush();
    time += 60;
    await cache.get('a');
    let ends = 0;
    process.on('beforeExit', () => (++ends > 2 ? process.exit(1) : cache.sync.get('a')));`;
  execFileSync(process.execPath, ['--input-type=module', '-e', program, name], { cwd: project });
  assert.equal((await open(name, { clock: manualClock() }).getEntry('a')).expiresAt, 1160);
});

test('a cache that has only read sliding entries does not undo the writes of another', async () => {
  const name = newFile();
  const [writer, reader] = [open(name), open(name)];
  await writer.set('a', 1, { sliding: true });
  await writer.flush();
  assert.equal(await reader.get('a'), 1);
  await writer.delete('a');
  await reader.close();
  assert.deepEqual(await open(name).items(), []);
});

test('every close waits for the last write, also while the cache loads', async () => {
  for (const isLoaded of [true, false]) {
    const [disk, began, order] = [deferred(), deferred(), []];
    const write = () => (began.resolve(), disk.promise.then(() => order.push('written')));
    const cache = new TTLCache({
      persist: persistIn({ read: async () => undefined, write }, NEVER),
    });
    const set = cache.set('a', 1);
    if (isLoaded) await set;
    const closes = [cache.close(), cache.close(), cache[Symbol.asyncDispose]()];
    const closed = Promise.race(closes).then(() => order.push('closed'));
    await began.promise;
    await turn();
    disk.resolve();
    await closed;
    assert.deepEqual(order, ['written', 'closed']);
  }
});

/** Returns a relative symbolic link to a path, in a new folder. */
function linkTo(target) {
  const link = newFile();
  symlinkSync(path.relative(path.dirname(link), target), link);
  return link;
}

if (hasLinks()) {
  test('writes go to the file behind symbolic links, which need not exist yet', async () => {
    const shared = newFile();
    const links = [linkTo(linkTo(shared)), linkTo(shared)];
    const first = open(links[0]);
    await fillUp(first);
    await first.delete('fill 0');
    assert.deepEqual(filesBeside(shared), ['cache.bin', journalOf('cache.bin')]);
    const second = open(links[1]);
    assert.equal((await second.items()).length, 99);
    await second.clear();
    assert.equal(isOnDisk(shared, 'fill'), false);
    for (const link of links) {
      assert.deepEqual(
        [lstatSync(link).isSymbolicLink(), filesBeside(link)],
        [true, ['cache.bin']],
      );
    }
  });

  test('a journal beside a link, as 0.2.0 leaves it, is applied and folded in', async () => {
    const name = newFile();
    const link = linkTo(name);
    const killed = open(name);
    await fillUp(killed);
    await killed.delete('fill 0');
    renameSync(journalOf(name), journalOf(link));
    await open(link).delete('fill 1');
    assert.equal((await open(name).items()).length, 98);
    assert.deepEqual(filesBeside(link), ['cache.bin']);
  });

  test('a loop of links is reported and left as it is', async () => {
    const name = newFile();
    symlinkSync(name, name);
    const cache = open(name);
    await cache.set('a', 1);
    await cache.close();
    assert.match(cache.errors[0], /ELOOP/);
    assert.ok(lstatSync(name).isSymbolicLink());
  });
}

/** Resolves with a private file that has a secret in its snapshot and in its journal. */
async function withSecrets() {
  const name = newFile();
  const cache = open(name);
  await cache.namespace('user').set('a', 'secret');
  await fillUp(cache);
  await cache.namespace('user').set('b', 'secret');
  await cache.flush();
  chmodSync(name, 0o600);
  return { name, cache };
}

/** Makes writes fail while `isFull` returns true. */
function fillDisk(t, isFull) {
  const real = promises.open;
  const full = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
  t.mock.method(promises, 'open', (...args) => (isFull() ? Promise.reject(full) : real(...args)));
}

test('clear on a full disk erases the entries, and the file stays usable', async (t) => {
  const { name, cache } = await withSecrets();
  fillDisk(t, () => true);
  await cache.clear();
  assert.equal(isOnDisk(name, 'secret'), false);
  assert.match(cache.errors.join(), /no space left/);
  t.mock.restoreAll();
  const copy = copyOf(name);
  const restarted = open(copy);
  await restarted.set('new', 1);
  await restarted.close();
  assert.deepEqual([await open(copy).items(), restarted.errors.length], [[['new', 1]], 1]);
});

test('a namespace is cleared in the space of the old file, which stays private', async (t) => {
  const { name, cache } = await withSecrets();
  const { mode } = statSync(name);
  fillDisk(t, () => statSync(name).size > 0);
  await cache.namespace('user').clear();
  assert.deepEqual([isOnDisk(name, 'secret'), cache.errors], [false, []]);
  assert.equal((await open(name).items()).length, 100);
  assert.equal(statSync(name).mode, mode);
});

test('a cache that has only read leaves what another has written to its store', async () => {
  const store = recordingStore();
  const start = () => new TTLCache({ sliding: true, persist: persistIn(store, NEVER) });
  const writer = start();
  await writer.set('session', 1);
  await writer.flush();
  const reader = start();
  await reader.get('session');
  await writer.delete('session');
  await writer.close();
  await reader.close();
  assert.equal(await start().get('session'), undefined);
});
