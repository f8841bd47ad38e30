/** Data that a newer version or another program has stored is rejected and left unchanged. */
import assert from 'node:assert/strict';
import { cpSync, promises, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { loadToday, RELEASES, scratch, stored } from '../../lib/releases/releases.mjs';
import { letTimePass } from '../../lib/wait.mjs';
import { errorsOf } from './lib/caches.mjs';
import { ASKED, BASE, origin } from './lib/responses.mjs';

const { TTLCache } = await loadToday('index');
const { createCache } = await loadToday('http');
const { LRUCache } = await loadToday('lru');
const { dump, file, load, persistIn } = await loadToday('persist');

/** The expected error message, which names both versions and the remedy. */
const NEWER = /is of version 2, and this package reads 1: update tidecache, or store elsewhere/;

/** Returns a snapshot whose header claims format version 2. */
async function newer() {
  const cache = new TTLCache();
  await cache.set('theirs', 1);
  const snapshot = await dump(cache);
  new DataView(snapshot.buffer).setUint32(8, 2, true);
  return snapshot;
}

/** Checks that a cache works as if nothing was persisted, and returns its error messages. */
async function use(options) {
  const cache = new TTLCache(options);
  const errors = errorsOf(cache);
  assert.equal(await cache.get('theirs'), undefined);
  for (const value of [1, 2]) {
    await cache.set('mine', value);
    // Wait longer than the write delay of 1 ms.
    await letTimePass(2);
  }
  assert.equal(await cache.get('mine'), 2);
  await cache.close();
  return errors.map(({ message }) => message);
}

const FOREIGN = {
  'a snapshot of version 2': [await newer(), NEWER],
  'one whose head alone is known': [(await newer()).slice(0, 12), NEWER],
  'a text': [Buffer.from('Milk, eggs, and the password.'), /no snapshot of .*store elsewhere/],
  'a short text': [Buffer.from('hi'), /no snapshot/],
};

for (const [name, [content, message]] of Object.entries(FOREIGN)) {
  test(`persist leaves ${name} as it is, says so once, and works in memory`, async () => {
    const folder = scratch();
    const notes = path.join(folder, 'notes.txt');
    writeFileSync(notes, content);
    const writes = [];
    const store = { read: async () => content, write: async (bytes) => void writes.push(bytes) };
    const inFile = file(notes, { delay: 1 });
    for (const persist of [inFile, persistIn(store, { delay: 1 })]) {
      const said = await use({ persist });
      assert.equal(said.length, 1);
      assert.match(said[0], message);
      assert.equal(said[0].includes(`${notes} cannot be loaded`), persist === inFile);
    }
    assert.deepEqual([readdirSync(folder), writes], [['notes.txt'], []]);
    assert.deepEqual(readFileSync(notes), Buffer.from(content));
  });
}

test('persist leaves a file as it is that cannot be read for a moment', async (t) => {
  const name = path.join(scratch(), 'cache.bin');
  const cache = new TTLCache({ persist: file(name) });
  for (let at = 0; at < 100; at++) await cache.set(`k${at}`, at);
  await cache.close();
  const before = readFileSync(name);
  const refuse = async () => {
    throw Object.assign(new Error('EMFILE: too many open files'), { code: 'EMFILE' });
  };
  t.mock.method(promises, 'readFile', refuse, { times: 1 });
  const said = await use({ persist: file(name, { delay: 1 }) });
  assert.equal(said.length, 1);
  assert.ok(said[0].includes(`${name} cannot be loaded: Error: EMFILE: too many`), said[0]);
  assert.deepEqual(readFileSync(name), before);
});

test('persist replaces a snapshot that is damaged or empty', async () => {
  const cache = new TTLCache();
  await cache.set('theirs', 1);
  const whole = await dump(cache);
  const cuts = [0, 5, 9, whole.length - 1].map((length) => whole.subarray(0, length));
  // A power loss can leave a file full of zeros.
  for (const left of [...cuts, new Uint8Array(5), new Uint8Array(whole.length)]) {
    const name = path.join(scratch(), 'cache.bin');
    writeFileSync(name, left);
    assert.equal((await use({ persist: file(name) })).length, 1);
    const again = new TTLCache({ persist: file(name) });
    assert.equal(await again.get('mine'), 2);
    await again.close();
  }
});

test('a dump of a newer version is refused with both versions, and nothing is loaded', async () => {
  const cache = new TTLCache();
  await assert.rejects(load(cache, await newer()), { code: 'ERR_CACHE_SNAPSHOT', message: NEWER });
  const message = /these bytes are no snapshot of tidecache/;
  await assert.rejects(load(cache, Buffer.from('hi')), { code: 'ERR_CACHE_SNAPSHOT', message });
  const lru = new LRUCache({ max: 3 });
  lru.set('mine', 1);
  const dumped = { version: 2, entries: [['theirs', { value: 2 }]] };
  assert.throws(() => lru.load(dumped), { code: 'ERR_CACHE_FORMAT', message: NEWER });
  assert.deepEqual([...lru.entries()], [['mine', 1]]);
});

test('responses of a newer version are left unchanged, and the cache uses memory', async () => {
  const directory = stored(RELEASES[0], 'http');
  const of = (name) => path.join(directory, encodeURIComponent(`tidecache/${name}`));
  const journal = path.join(of('default'), 'journal.ndjson');
  writeFileSync(journal, `{"version":2}\n${readFileSync(journal, 'utf8')}`);
  const before = path.join(scratch(), 'before');
  cpSync(directory, before, { recursive: true });
  const errors = [];
  const on = (event) => event.type === 'error' && errors.push(event);
  const cache = createCache({ storage: { directory }, on });
  let asked = 0;
  const get = cache.fetch((request) => {
    asked++;
    return origin(request);
  });
  for (let round = 0; round < 2; round++) {
    for (const [name, headers = {}] of ASKED) {
      await (await get(BASE + name, { headers })).arrayBuffer();
    }
    await cache.settled();
  }
  assert.equal(asked, ASKED.length);
  await cache.purge({ prefix: BASE });
  await cache.close();
  assert.deepEqual(
    errors.map(({ error }) => error.code),
    ['ERR_CACHE_FORMAT'],
  );
  assert.match(errors[0].reason, NEWER);
  const list = (folder) => readdirSync(folder, { recursive: true }).sort();
  assert.deepEqual(list(of('default')), list(path.join(before, path.basename(of('default')))));
  assert.equal(readFileSync(journal, 'utf8').startsWith('{"version":2}\n'), true);
});
