/** `tidecache/unstorage`: a driver for unstorage. */
import assert from 'node:assert/strict';

import { TTLCache } from 'tidecache';
import { unstorageDriver } from 'tidecache/unstorage';
import type { UnstorageDriver, UnstorageSetOptions } from 'tidecache/unstorage';

const clock = { time: 0, now: () => clock.time };
const cache = new TTLCache<unknown>({ clock, defaultTtl: '1h' });
const driver: UnstorageDriver<typeof cache> = unstorageDriver(cache);
assert.deepEqual([typeof driver.name, driver.flags.ttl], ['string', true]);
assert.equal(driver.getInstance(), cache);
const seconds: UnstorageSetOptions = { ttl: 60 };
await driver.setItem('user:ada', 'Ada', seconds);
await driver.setItemRaw('raw', new Uint8Array([1]), { ttl: 120 });
await driver.setItem('user:alan', 'Alan');
assert.deepEqual([await driver.getItem('user:ada'), await driver.getItem('x')], ['Ada', null]);
assert.deepEqual(await driver.getItemRaw('raw'), new Uint8Array([1]));
assert.deepEqual((await driver.getKeys()).sort(), ['raw', 'user:ada', 'user:alan']);
assert.deepEqual((await driver.getKeys('user:')).sort(), ['user:ada', 'user:alan']);
clock.time = 60_000;
assert.deepEqual([await driver.hasItem('user:ada'), await driver.hasItem('raw')], [false, true]);
await driver.removeItem('raw');
assert.equal(await driver.hasItem('raw'), false);
await driver.clear('user:');
assert.equal(cache.size, 0);

// The driver also accepts any object with a cache's methods
const map = new Map<string, unknown>();
const other = unstorageDriver({
  get: async (key) => map.get(key),
  set: async (key, value, ttl) => map.set(key, value) && ttl !== 0,
  has: async (key) => map.has(key),
  delete: async (key) => map.delete(key),
  clear: async () => map.clear(),
  getMany: async (keys) => new Map([...keys].map((key) => [key, map.get(key)])),
  deleteMany: async (keys) => [...keys].filter((key) => map.delete(key)).length,
  async *keys() {
    yield* map.keys();
  },
});
await other.setItem('a', 'A');
assert.deepEqual([await other.getItem('a'), await other.getKeys()], ['A', ['a']]);
