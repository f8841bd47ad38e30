/**
 * Methods and wrapped functions as callbacks of `map`, which also passes an index and the array.
 */
import assert from 'node:assert/strict';

import { TTLCache, withCache } from 'tidecache';

const cache = new TTLCache<unknown>();
await cache.set('ada', 'Ada');
const found = await Promise.all(['ada', 'alan', 'grace'].map(cache.get, cache));
assert.deepEqual(found, ['Ada', undefined, undefined]);

let questions = 0;
const user = withCache(cache, async (id: number) => [id, ++questions]);
const users = await Promise.all([7, 8].map(user));
assert.deepEqual([await user(7), await user(8)], users);
