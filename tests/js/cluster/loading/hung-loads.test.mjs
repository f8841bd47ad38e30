/** Both cache classes warn of a hung load: one that calls still join after a long time. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { Cluster } from '../../../lib/cluster/in-process.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { MapStorage } from '../../lib/map-engine.mjs';
import { slow } from '../../lib/two-clients.mjs';

/** The copy of the package that has made the last `TTLCache`. */
let local = await load();
const KEY = 'secret';
const HUNG_MS = 1_000_000;

// A copy of the package warns only once, so each cache has its own.
async function distributed(options) {
  const { DistributedCache } = await loadFresh('cluster.js');
  return new DistributedCache({ logger: { error() {} }, ...options });
}

const CACHES = {
  TTLCache: async () => {
    local = await loadFresh();
    return new local.TTLCache();
  },
  'an engine': () => distributed({ engine: new MapStorage().engine() }),
  'an engine that is down': () => {
    const engine = new MapStorage().engine(() => Promise.reject(new Error('down')));
    return distributed({ engine, whenUnavailable: 'load' });
  },
  nodes: (cluster) => distributed({ nodes: ['a', 'b', 'c'].map((id) => cluster.address(id)) }),
};

const CALLS = {
  getOrSet: (cache, loader) => cache.getOrSet(KEY, loader),
  getOrSetMany: (cache, loader) => cache.namespace('users').getOrSetMany([KEY], loader),
  withCache: (cache, loader) => local.withCache(cache, loader, { key: () => KEY })(),
};

/** Makes a call at each of these seconds, and resolves with the warnings and their seconds. */
async function warningsOf(t, open, seconds, call) {
  const cluster = new Cluster();
  const cache = await open(cluster);
  const warnings = [];
  let now = 0;
  t.mock.method(console, 'warn', (text) => warnings.push({ second: now, text }));
  for (const second of seconds) {
    await elapse(1000 * (second - now));
    now = second;
    call(cache, second).catch(() => undefined);
  }
  await elapse(1000);
  await cache.close();
  await cluster.close();
  return warnings;
}

const secondsOf = (warnings) => warnings.map(({ second }) => second);

for (const [backend, open] of Object.entries(CACHES)) {
  for (const [name, call] of Object.entries(CALLS)) {
    virtualTest(`${name} warns once of a hung load and starts no other: ${backend}`, async (t) => {
      const loader = slow(HUNG_MS, {});
      const warnings = await warningsOf(t, open, [0, 1, 59, 62, 70], (it) => call(it, loader));
      assert.deepEqual(secondsOf(warnings), [62]);
      assert.match(warnings[0].text, /option timeout; see docs\/caching\/timeouts\.md/);
      assert.ok(!warnings[0].text.includes(KEY));
      assert.equal(loader.runs, 1);
    });
  }

  virtualTest(`getOrSet does not warn of a long load with a timeout: ${backend}`, async (t) => {
    const call = (cache) => cache.getOrSet(KEY, slow(HUNG_MS, 1), { timeout: '5m' });
    assert.deepEqual(await warningsOf(t, open, [0, 1, 62], call), []);
  });

  virtualTest(
    `getOrSet warns if only the calls that join have a timeout: ${backend}`,
    async (t) => {
      const call = (cache, second) =>
        cache.getOrSet(KEY, slow(HUNG_MS, 1), second === 0 ? {} : { timeout: '2s' });
      assert.deepEqual(secondsOf(await warningsOf(t, open, [0, 1, 62], call)), [62]);
    },
  );

  virtualTest(`getOrSet does not add up the times of several loads: ${backend}`, async (t) => {
    const call = (cache) => cache.getOrSet(KEY, slow(35_000, 1), '1s');
    assert.deepEqual(await warningsOf(t, open, [0, 1, 40, 41, 70], call), []);
  });
}

virtualTest('getOrSet of a TTLCache counts the minute from the first join', async (t) => {
  const call = (cache) => cache.getOrSet(KEY, slow(HUNG_MS, 1));
  assert.deepEqual(secondsOf(await warningsOf(t, CACHES.TTLCache, [0, 90, 149, 151], call)), [151]);
});

virtualTest('maxLoadTime delays the warning of a hung load', async (t) => {
  const open = () => distributed({ engine: new MapStorage().engine(), maxLoadTime: '2m' });
  const call = (cache) => cache.getOrSet(KEY, slow(HUNG_MS, 1));
  assert.deepEqual(secondsOf(await warningsOf(t, open, [0, 1, 119, 121], call)), [121]);
});
