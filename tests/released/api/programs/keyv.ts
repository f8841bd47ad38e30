/** `tidecache/keyv`: a store for Keyv, used directly and through Keyv. */
import assert from 'node:assert/strict';

import { Keyv } from 'keyv';
import { TTLCache } from 'tidecache';
import { keyvStore } from 'tidecache/keyv';
import type { KeyvPair, KeyvStore } from 'tidecache/keyv';

const clock = { time: 0, now: () => clock.time };
const store: KeyvStore = keyvStore(new TTLCache({ clock }));
assert.equal(await store.set('a', 1), true);
assert.equal(await store.set('b', 2, 10), true);
const pair: KeyvPair = { key: 'users:c', value: 3, ttl: 20 };
await store.setMany([pair]);
assert.deepEqual([await store.get('a'), await store.has('a')], [1, true]);
assert.deepEqual(await store.getMany(['a', 'x']), [1, undefined]);
clock.time = 10;
assert.deepEqual(await store.hasMany(['a', 'b', 'users:c']), [true, false, true]);
const listed: unknown[] = [];
for await (const entry of store.iterator('users')) {
  listed.push(entry);
}
assert.deepEqual(listed, [['users:c', 3]]);
store.namespace = 'users';
await store.clear();
assert.deepEqual(await store.hasMany(['a', 'users:c']), [true, false]);
assert.deepEqual([await store.delete('a'), await store.deleteMany(['a', 'b'])], [true, false]);
assert.equal(
  store.on('error', () => undefined),
  store,
);
assert.equal(typeof store.opts, 'object');
await store.disconnect();

const keyv = new Keyv({ store: keyvStore(new TTLCache()), namespace: 'pages' });
await keyv.set('a', { text: 'A' });
assert.deepEqual(await keyv.get('a'), { text: 'A' });
