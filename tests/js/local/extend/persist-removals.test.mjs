/** The queue of removals for IndexedDB is bounded. A fake database records its writes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../../lib/wait.mjs';

const { TTLCache } = await load();
const { broadcast } = await load('tidecache/channel');
const { indexedDb } = await load('tidecache/persist');

const KEYS = Array.from({ length: 10_001 }, (_, at) => `k${at}`);

/**
 * Installs an empty IndexedDB that is over its quota. Returns the removals of each failed write.
 */
function fullDatabase(t) {
  const offered = [];
  const request = (result) => {
    const made = { result };
    queueMicrotask(() => made.onsuccess());
    return made;
  };
  const store = {
    getAll: () => request([]),
    getAllKeys: () => request([]),
    put([, removals]) {
      offered.push([...removals.keys()]);
      throw new DOMException('full', 'QuotaExceededError');
    },
    transaction: {},
  };
  const database = { version: 1, close() {}, transaction: () => ({ objectStore: () => store }) };
  globalThis.indexedDB = { open: () => request(database) };
  t.after(() => delete globalThis.indexedDB);
  return offered;
}

test('removals that pile up while IndexedDB fails become one clear', async (t) => {
  const offered = fullDatabase(t);
  const cache = new TTLCache({ persist: indexedDb('full', { delay: ENDLESS_TIMEOUT_MS }) });
  cache.on('error', () => {});
  await cache.deleteMany(KEYS);
  await cache.close();
  assert.equal(offered[0].length, KEYS.length);
  assert.deepEqual(offered.at(-1).slice(0, 2), ['clear']);
});

test('an idle tab persists the removals of other tabs once there are many', async (t) => {
  const offered = fullDatabase(t);
  const persist = indexedDb('idle', { delay: 1 });
  const idle = new TTLCache({ channel: broadcast('idle'), persist });
  const busy = new TTLCache({ channel: broadcast('idle') });
  idle.on('error', () => {});
  await idle.start();
  await busy.deleteMany(KEYS);
  await until('a write', () => offered.length > 0);
  await Promise.all([idle.close(), busy.close()]);
  assert.equal(offered[0].length, KEYS.length);
});
