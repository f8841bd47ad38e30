/** A Temporal value is not a TTL. No call ignores one silently. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { Cluster } from '../../lib/cluster/in-process.mjs';
import { loadFresh } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

/** Returns a real value from Node 26 on, and before that an object like a polyfill's. */
function temporal(type, text) {
  const prototype = { [Symbol.toStringTag]: `Temporal.${type}` };
  return globalThis.Temporal?.[type].from(text) ?? Object.create(prototype);
}

const VALUES = [temporal('Duration', 'PT10S'), temporal('Instant', '2100-01-01T00:00Z')];
const REMEDY = /a Temporal value is ignored as a TTL; pass duration\.total/;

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

/** Opens a cache of a new copy of the package, which has not warned of anything yet. */
async function open(t, kind) {
  const warnings = [];
  t.mock.method(console, 'warn', (message) => warnings.push(message));
  if (kind === 'TTLCache') {
    const exports = await loadFresh();
    return { cache: new exports.TTLCache(), exports, warnings };
  }
  const { DistributedCache } = await loadFresh('cluster.js');
  const cluster = new Cluster({ ids: ['a'], maxTimeout: LONG_TIMEOUT_MS });
  const cache = new DistributedCache({ nodes: [cluster.address('a')], timeout: LONG_TIMEOUT_MS });
  t.after(() => cache.close().then(() => cluster.close()));
  return { cache, warnings };
}

for (const [kind, calls] of Object.entries(CALLS)) {
  for (const [name, call] of Object.entries(calls)) {
    test(`${name} of a ${kind} warns once of a Temporal TTL, and rejects { ttl }`, async (t) => {
      const { cache, exports, warnings } = await open(t, kind);
      await assert.rejects(async () => call(cache, { ttl: VALUES[0] }, exports), TypeError);
      for (const ttl of VALUES) await call(cache, ttl, exports);
      assert.equal(warnings.length, 1);
      assert.match(warnings[0], REMEDY);
    });
  }

  test(`expire of a ${kind} warns of a Temporal value as of any other TTL`, async (t) => {
    const { cache, warnings } = await open(t, kind);
    await cache.expire('a', VALUES[0]);
    assert.match(warnings.join(), /expire ignores argument 2/);
  });
}

test('set stores the value with the default TTL in place of a Temporal.Instant', async (t) => {
  const { cache, warnings } = await open(t, 'TTLCache');
  await cache.set('a', 1, VALUES[1]);
  const { createdAt, expiresAt } = await cache.getEntry('a');
  assert.equal(expiresAt - createdAt, 300_000);
  assert.match(warnings.join(), REMEDY);
});
