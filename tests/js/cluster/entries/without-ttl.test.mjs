/** The warning of a `DistributedCache` whose five minutes apply to an adapter's entry. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { loadFresh } from '../../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { apolloCache } = await loadFresh('apollo.js');
const { customEngine } = await loadFresh('engine.js');
const { keyvStore } = await loadFresh('keyv.js');
const { nextCacheHandler } = await loadFresh('next.js');
const { unstorageDriver } = await loadFresh('unstorage.js');

const driver = {
  get: async (keys) => keys.map(() => undefined),
  set: async () => crypto.randomUUID(),
  delete: async () => false,
  clear: async () => undefined,
};

const WRITES = {
  apolloCache: (cache) => apolloCache(cache).set('k', 'v'),
  keyvStore: (cache) => keyvStore(cache).set('k', 'v'),
  unstorageDriver: (cache) => unstorageDriver(cache).setItem('k', 'v'),
  nextCacheHandler: (cache) => new (nextCacheHandler(cache))().set('/', {}),
};

/** Resolves with the warnings of a new copy of the package while `use` works with its cache. */
async function warningsOf(t, options, use) {
  const { DistributedCache } = await loadFresh('cluster-lite.js');
  const { mock } = t.mock.method(console, 'warn', () => undefined);
  const engine = customEngine(driver);
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS, ...options });
  await use(cache);
  await cache.close();
  mock.restore();
  return mock.calls.map((call) => call.arguments[0]);
}

for (const [name, write] of Object.entries(WRITES)) {
  test(`${name} warns once if an entry without a TTL gets five minutes`, async (t) => {
    for (const partOf of [(cache) => cache, (cache) => cache.namespace('a')]) {
      const twice = (cache) => Promise.all([write(partOf(cache)), write(partOf(cache))]);
      const warnings = await warningsOf(t, {}, twice);
      assert.equal(warnings.length, 1);
      assert.match(warnings[0], /expire after 5 minutes; set defaultTtl/);
    }
  });

  test(`${name} does not warn of a default that the application has chosen`, async (t) => {
    assert.deepEqual(await warningsOf(t, { defaultTtl: '5m' }, write), []);
    const inner = (cache) => write(cache.namespace('a', '1h').namespace('b'));
    assert.deepEqual(await warningsOf(t, {}, inner), []);
  });
}

test("an entry with a TTL, or the application's own set, causes no warning", async (t) => {
  const write = (cache) => Promise.all([keyvStore(cache).set('a', 1, 1000), cache.set('b', 1)]);
  assert.deepEqual(await warningsOf(t, {}, write), []);
});
