/**
 * Every entry has the same exports with `require` as with `import`. An error from the required
 * package is an instance of the imported error class.
 */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';

import { CacheError } from 'tidecache';

const require = createRequire(import.meta.url);
const entries = [
  'tidecache',
  'tidecache/apollo',
  'tidecache/bytes',
  'tidecache/channel',
  'tidecache/cluster',
  'tidecache/fastify',
  'tidecache/hono',
  'tidecache/http',
  'tidecache/http/slim',
  'tidecache/keyv',
  'tidecache/lru',
  'tidecache/metrics',
  'tidecache/nats',
  'tidecache/next',
  'tidecache/persist',
  'tidecache/redis',
  'tidecache/redis-node',
  'tidecache/slim',
  'tidecache/unstorage',
];
for (const entry of entries) {
  const [required, imported] = [require(entry) as object, (await import(entry)) as object];
  const names = (from: object) =>
    Object.keys(from).filter((name) => !/^default$|^module/.test(name));
  assert.deepEqual(names(required).sort(), names(imported).sort(), entry);
}

const { TTLCache } = require('tidecache') as typeof import('tidecache');
const cache = new TTLCache<number>({ maxSize: 1 });
await cache.set('a', 1);
assert.equal(await cache.get('a'), 1);
await cache.close();
await assert.rejects(cache.get('a'), (error) => error instanceof CacheError);
