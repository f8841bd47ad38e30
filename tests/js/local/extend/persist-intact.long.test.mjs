/** An intact store is not lost to a busy process, a slow disk, its size or a second process. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { promises, readFileSync, statSync, truncateSync, unlinkSync, writeFileSync } from 'node:fs';
import test from 'node:test';

import { copyOf, filesBeside, fillUp, newFile } from '../../../lib/caches/persist-files.mjs';
import { load, project } from '../../../lib/package.mjs';
import { loadSources } from '../../../lib/source.mjs';
import { block, elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { deferred } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { TTLCache } = await load();
const { dump, file, persistIn } = await load('tidecache/persist');

const NEVER = { delay: ENDLESS_TIMEOUT_MS, loadTimeout: ENDLESS_TIMEOUT_MS };
const never = () => new Promise(() => undefined);

/** Returns a cache with the messages of its errors in `errors`. */
function open(persist) {
  const cache = new TTLCache({ defaultTtl: '7d', persist });
  const errors = [];
  cache.on('error', ({ error }) => errors.push(error.message));
  return Object.assign(cache, { errors });
}

/** Resolves with a file that has `count` entries of 200 bytes. */
async function fileOf(count) {
  const name = newFile();
  const cache = open(file(name, NEVER));
  await fillUp(cache, count);
  await cache.close();
  return name;
}

/** Resolves with the number of entries that the next start would find. */
const countIn = async (name) => (await open(file(copyOf(name), NEVER)).items()).length;

/** Lets `change` alter each file that is opened. */
function changeHandles(t, change) {
  const real = promises.open;
  t.mock.method(promises, 'open', async (...args) => {
    const handle = await real(...args);
    return Object.assign(handle, change(handle));
  });
}

/** Makes a disk that calls `wait` before each read, and returns at most 200 kB. */
function slowDisk(t, wait) {
  changeHandles(t, (handle) => {
    const read = handle.read.bind(handle);
    return {
      async read(into, at, length, from) {
        await wait();
        return read(into, at, Math.min(length, 200_000), from);
      },
    };
  });
}

test('loadTimeout does not count synchronous work of the process', async () => {
  const name = await fileOf(100);
  const program = `import { setImmediate } from 'node:timers/promises';
    import { TTLCache } from 'tidecache';
    import { persistIn } from 'tidecache/persist';
    import { readFileSync } from 'node:fs';
    async function read() {
      await setImmediate();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
      await setImmediate();
      await setImmediate();
      return readFileSync(process.argv[1]);
    }
    const persist = persistIn({ read, write: async () => {} }, { loadTimeout: 300 });
    console.log((await new TTLCache({ persist }).items()).length);`;
  const args = ['--input-type=module', '-e', program, name];
  assert.equal(execFileSync(process.execPath, args, { cwd: project, encoding: 'utf8' }), '100\n');
});

for (const [kind, pauses] of Object.entries({
  'a pause beyond the limit': [60_000],
  'a pause that ends just before the limit': [9_900],
  'many short pauses': Array(40).fill(500),
})) {
  virtualTest(`loadTimeout: a store that takes 5 s is loaded after ${kind}`, async () => {
    const before = new TTLCache({ defaultTtl: '7d' });
    await before.set('a', 1);
    const snapshot = await dump(before);
    async function read() {
      for (const ms of pauses) {
        await elapse(1);
        block(ms);
      }
      await elapse(5_000);
      return snapshot;
    }
    const cache = open(persistIn({ read, write: assert.fail }));
    assert.deepEqual([await cache.get('a'), cache.errors], [1, []]);
  });
}

virtualTest('loadTimeout continues, and does not restart, after a blocked loop', async () => {
  const cache = open(persistIn({ read: never, write: never }));
  setTimeout(block, 4_000, 60_000);
  const ms = await timeOf(() => cache.start());
  assert.ok(ms >= 69_800 && ms <= 70_000, `${ms}`);
  assert.match(cache.errors.join(), /has not answered for 10000 ms/);
});

virtualTest('loadTimeout ends the wait in a process that is always busy', async () => {
  const cache = open(persistIn({ read: never, write: never }));
  const busy = setInterval(block, 1, 1_000);
  await cache.start();
  clearInterval(busy);
  assert.match(cache.errors.join(), /has not answered/);
});

virtualTest('a pause does not let a write overtake a late store of a newer version', async () => {
  const newer = await dump(new TTLCache());
  new DataView(newer.buffer).setUint32(8, 2, true);
  async function read() {
    await elapse(11_000);
    block(60_000);
    await elapse(5_000);
    return newer;
  }
  const writes = [];
  const cache = open(persistIn({ read, write: async (bytes) => void writes.push(bytes) }));
  await cache.set('a', 1);
  await cache.close();
  assert.deepEqual(writes, []);
});

virtualTest('loadTimeout restarts with each piece of a file', async (t) => {
  const name = await fileOf(4_000);
  slowDisk(t, () => elapse(9_000));
  const cache = open(file(name));
  assert.ok((await timeOf(() => cache.start())) > 40_000);
  assert.deepEqual([cache.size, cache.errors], [4_000, []]);
});

virtualTest('loadTimeout restarts with the answers that come before the first piece', async (t) => {
  const name = await fileOf(100);
  for (const method of ['readlink', 'readdir', 'stat', 'readFile']) {
    const real = promises[method];
    t.mock.method(promises, method, (...args) => elapse(6_000).then(() => real(...args)));
  }
  const cache = open(file(name));
  await cache.start();
  t.mock.restoreAll();
  assert.deepEqual([cache.size, cache.errors], [100, []]);
});

virtualTest('loadTimeout ends the wait for a file whose pieces stop', async (t) => {
  const name = await fileOf(4_000);
  const waits = [9_000, 9_000, 15_000];
  slowDisk(t, () => elapse(waits.shift()));
  const cache = open(file(name));
  assert.equal(await timeOf(() => cache.start()), 28_000);
  assert.match(cache.errors.join(), /has not answered for 10000 ms/);
  await elapse(20_000);
  await cache.close();
  assert.equal(await countIn(name), 4_000);
});

test('a file that is replaced by a larger one before it is opened is read whole', async (t) => {
  const name = await fileOf(3_000);
  const larger = await fileOf(9_000);
  const real = promises.open;
  t.mock.method(promises, 'open', () => real(larger, 'r'));
  assert.equal((await open(file(name, NEVER)).items()).length, 9_000);
});

test('a file whose reading fails halfway is never overwritten', async (t) => {
  const name = await fileOf(4_000);
  let reads = 0;
  slowDisk(t, () => assert.ok(++reads < 3, 'EIO'));
  const cache = open(file(name, NEVER));
  await cache.set('a', 1);
  await cache.close();
  t.mock.restoreAll();
  assert.match(cache.errors.join(), /cannot be loaded.*EIO/);
  assert.equal(await countIn(name), 4_000);
});

test('a file that does not fit into memory is never overwritten', async (t) => {
  const name = await fileOf(100);
  const real = promises.stat;
  t.mock.method(promises, 'stat', async (path) =>
    Object.assign(await real(path), { size: 2 ** 53 }),
  );
  const cache = open(file(name, NEVER));
  await cache.set('a', 1);
  await assert.rejects(cache.flush(), /too large for this runtime or its memory/);
  t.mock.restoreAll();
  assert.equal(await countIn(name), 100);
});

// persist-size.soak.mjs has the real limit.
test('a write beyond the size limit rejects, and leaves the file as it is', async () => {
  const { files, persistence } = await loadSources({
    files: 'local/extend/persist/file.ts',
    persistence: 'local/extend/persist/persistence.ts',
  });
  const name = await fileOf(100);
  const before = readFileSync(name);
  const store = new files.FileStore(promises, process.getBuiltinModule('node:path'), name);
  store.bytesMax = before.length;
  const { delay, loadTimeout } = NEVER;
  const cache = open({
    attach: () => new persistence.Persistence(store, delay, delay, loadTimeout),
  });
  await cache.set('large', 'x'.repeat(before.length));
  await assert.rejects(cache.flush(), (error) => {
    assert.match(error.message, /too large for one snapshot: the limit is \d+ bytes.*sqliteEngine/);
    return error.cause.code === 'ERR_CACHE_SERIALIZATION';
  });
  assert.deepEqual([readFileSync(name), filesBeside(name)], [before, ['cache.bin']]);
  cache.sync.delete('large');
  await cache.close();
  assert.deepEqual([cache.errors.length, statSync(name).size], [1, before.length]);
});

for (const [code, isStored] of [
  ['ERR_ACCESS_DENIED', true],
  ['ENOTSUP', true],
  ['EIO', false],
]) {
  test(`a write whose sync fails with ${code} ${isStored ? 'is stored' : 'fails'}`, async (t) => {
    const name = await fileOf(100);
    const error = Object.assign(new Error(code), { code });
    changeHandles(t, () => ({ sync: () => Promise.reject(error) }));
    const cache = open(file(name, NEVER));
    await cache.set('a', 1);
    await cache.close();
    assert.equal(await countIn(name), isStored ? 101 : 100);
    assert.equal(cache.errors.length, isStored ? 0 : 1);
  });
}

/** Returns a function that returns the warnings so far. */
function watchWarnings(t) {
  const { mock } = t.mock.method(console, 'warn', () => undefined);
  return () => mock.calls.map((call) => call.arguments[0]);
}

for (const [kind, make] of Object.entries({ new: newFile, existing: () => fileOf(100) })) {
  for (const end of ['flush', 'close']) {
    test(`a write over the ${end} of another cache warns once (${kind} file)`, async (t) => {
      const warnings = watchWarnings(t);
      const name = await make();
      const first = open(file(name, NEVER));
      const second = open(file(name, NEVER));
      await Promise.all([first.set('a', 1), second.set('b', 2)]);
      await first[end]();
      assert.deepEqual(warnings(), []);
      await second.flush();
      assert.equal(warnings().length, 1);
      assert.match(warnings()[0], /another process .*cache\.bin.*sqliteEngine/);
      await first.close();
      await open(file(name, NEVER)).clear();
      await second.clear();
      assert.equal(warnings().length, 1);
    });
  }
}

test('two caches that replace the file at the same moment warn too', async (t) => {
  const warnings = watchWarnings(t);
  const name = newFile();
  const caches = [open(file(name, NEVER)), open(file(name, NEVER))];
  await Promise.all(caches.map((cache, at) => cache.set(`${at}`, at)));
  const bothAreReady = deferred();
  const real = promises.rename;
  let renames = 0;
  t.mock.method(promises, 'rename', async (from, to) => {
    if (++renames === 2) bothAreReady.resolve();
    await bothAreReady.promise;
    return real(from, to);
  });
  await Promise.all(caches.map((cache) => cache.close()));
  assert.deepEqual([await countIn(name), warnings().length], [1, 1]);
});

test('a cache that is alone with its file never warns of another process', async (t) => {
  const warnings = watchWarnings(t);
  const name = await fileOf(100);
  const killed = open(file(name, NEVER));
  await killed.delete('fill 0');
  await open(file(name, NEVER)).clear();

  truncateSync(name, 20);
  writeFileSync(`${name}.abc.draft`, 'left by a killed process');
  const cache = open(file(name, NEVER));
  await fillUp(cache);
  unlinkSync(name);
  await cache.delete('fill 0');

  // The journal gets half a record, and the rewrite after that fails too.
  changeHandles(t, (handle) => ({
    async writeFile(bytes) {
      await handle.write(bytes.subarray(0, 20));
      throw new Error('no space');
    },
  }));
  await cache.delete('fill 1');
  promises.open.mock.restore();
  await cache.close();
  assert.deepEqual([await countIn(name), warnings()], [98, []]);
});
