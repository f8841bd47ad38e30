/** Two cached functions share a cache and a `key` function, but have different key prefixes. */
import assert from 'node:assert/strict';

import { TTLCache, withCache } from 'tidecache';

const cache = new TTLCache<number | string>();
const key = (path: string) => path;
const length = withCache(cache, async (path: string) => path.length, { key, keyPrefix: 'length:' });
const title = withCache(cache, async (path: string) => `On ${path}`, { key, keyPrefix: 'title:' });
assert.deepEqual([await length('/a'), await title('/a')], [2, 'On /a']);
assert.deepEqual([await length('/a'), await title('/a')], [2, 'On /a']);
