/** A Temporal value is not a TTL. Each call rejects it, and says how to convert it. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Cluster } from '../../lib/cluster/in-process.mjs';
import { load } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const VALUES = [Temporal.Duration.from('PT10S'), Temporal.Instant.from('2100-01-01T00:00Z')];
const code = 'ERR_CACHE_INVALID_ARGUMENT';
const REMEDY = /Temporal\.\w+; pass duration\.total\('milliseconds'\) or new Date\(instant/;

const COMMON_CALLS = {
  set: (cache, ttl) => cache.set('a', 1, ttl),
  setMany: (cache, ttl) => cache.setMany({ a: 1 }, ttl),
  touch: (cache, ttl) => cache.touch('a', ttl),
  getOrSet: (cache, ttl) => cache.getOrSet('a', () => 1, ttl),
  getOrSetMany: (cache, ttl) => cache.getOrSetMany(['a'], () => ({ a: 1 }), ttl),
  setOptions: (cache, ttl) => cache.getOrSet('a', (load) => load.setOptions(ttl) ?? 1),
  namespace: (cache, ttl) => cache.namespace('part', ttl),
};

const CALLS = {
  TTLCache: {
    ...COMMON_CALLS,
    'sync.set': (cache, ttl) => cache.sync.set('a', 1, ttl),
    increment: (cache, ttl) => cache.increment('a', 1, ttl),
    update: (cache, ttl) => cache.update('a', () => 1, ttl),
    transaction: (cache, ttl) => cache.transaction((tx) => tx.set('a', 1, ttl)),
    withCache: (cache, ttl, { withCache }) => withCache(cache, () => 1, ttl)(),
  },
  DistributedCache: COMMON_CALLS,
};

const exports = await load();
const { DistributedCache } = await load('tidecache/cluster');

function open(t, kind) {
  if (kind === 'TTLCache') {
    return new exports.TTLCache();
  }
  const cluster = new Cluster({ ids: ['a'], maxTimeout: LONG_TIMEOUT_MS });
  const cache = new DistributedCache({ nodes: [cluster.address('a')], timeout: LONG_TIMEOUT_MS });
  t.after(() => cache.close().then(() => cluster.close()));
  return cache;
}

for (const [kind, calls] of Object.entries(CALLS)) {
  for (const [name, call] of Object.entries(calls)) {
    test(`${name} of a ${kind} rejects a Temporal TTL, and stores nothing`, async (t) => {
      const cache = open(t, kind);
      await assert.rejects(async () => call(cache, { ttl: VALUES[0] }, exports), { code });
      for (const ttl of VALUES) {
        await assert.rejects(async () => call(cache, ttl, exports), { code, message: REMEDY });
      }
      assert.equal(await cache.has('a'), false);
    });
  }

  test(`expire of a ${kind} rejects a Temporal value like any other TTL`, async (t) => {
    const cache = open(t, kind);
    await cache.set('a', 1);
    await assert.rejects(cache.expire('a', VALUES[0]), { code, message: /touch\(key, ttl\)/ });
    assert.equal(await cache.get('a'), 1);
  });
}
