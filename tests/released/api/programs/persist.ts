/** `tidecache/persist`: entries that outlive the process, and manual snapshots. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { TTLCache } from 'tidecache';
import {
  CacheError,
  CacheSerializationError,
  dump,
  file,
  indexedDb,
  load,
  persistIn,
} from 'tidecache/persist';
import type {
  Attachable,
  DumpedCache,
  Duration,
  PersistentStore,
  PersistOptions,
} from 'tidecache/persist';

// Manual snapshots with `dump` and `load`
const users = new TTLCache<unknown>({ defaultTtl: '1h' });
await users.setMany({ ada: { born: new Date(0) }, alan: new Map([['a', 1n]]) });
const dumped: DumpedCache = users;
assert.deepEqual([dumped.size, dumped.closed], [2, false]);
const snapshot = await dump(dumped);
const copy = new TTLCache<unknown>();
assert.equal(await load(copy, snapshot), 2);
assert.deepEqual(new Map(await copy.items()), new Map(await users.items()));
await assert.rejects(load(copy, snapshot.slice(1)), (error) => {
  return error instanceof CacheSerializationError && error.code === 'ERR_CACHE_SNAPSHOT';
});
await users.set('f', () => 1);
await assert.rejects(dump(users), (error) => {
  return (
    error instanceof CacheError && error.code === 'ERR_CACHE_SERIALIZATION' && error.key === 'f'
  );
});

// A custom store
let kept: Uint8Array | undefined;
const store: PersistentStore = {
  read: async () => kept,
  write: async (bytes) => {
    kept = bytes.slice();
  },
};
const delay: Duration = '1ms';
const options: PersistOptions = { delay, loadTimeout: '1h' };
const persist: Attachable = persistIn(store, options);
const first = new TTLCache<number>({ persist });
await first.set('a', 1);
await first.close();
assert.ok(kept);
const second = new TTLCache<number>({ persist: persistIn(store) });
assert.equal(await second.get('a'), 1);
await second.close();
assert.throws(() => persistIn({} as PersistentStore), { code: 'ERR_CACHE_INVALID_ARGUMENT' });

// A file
const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-'));
const name = path.join(folder, 'users.cache');
const written = new TTLCache<string>({ persist: file(name, options) });
await written.set('ada', 'Ada');
await written.close();
const reopened = new TTLCache<string>({ persist: file(name) });
assert.equal(await reopened.get('ada'), 'Ada');
await reopened.close();
await rm(folder, { recursive: true });

// The cache also works without IndexedDB, as in Node
const paged = new TTLCache<number>({ persist: indexedDb('users', options) });
await paged.set('a', 1);
assert.equal(await paged.get('a'), 1);
await paged.close();
