/** A browser cache with `indexedDb` also works during server-side rendering. */
import assert from 'node:assert/strict';
import { TTLCache } from 'tidecache';
import { indexedDb } from 'tidecache/persist';

const errors: string[] = [];
const cache = new TTLCache<number>({ persist: indexedDb('users', { delay: 1 }) });
cache.on('error', ({ error }) => errors.push(error.code));
await cache.set('a', 1);
assert.equal(await cache.get('a'), 1);
await cache.close();
assert.deepEqual(errors, []);
