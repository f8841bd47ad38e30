/**
 * Recovery under load. With the settings of its guide, every loading API recovers from a database
 * stall, and a busy cache refills after an invalidation. By default only a few rows run. `cargo
 * xtask soak seeds` runs all of them.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import process from 'node:process';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { INVALIDATIONS } from '../lib/pressure/refill.mjs';
import { WORKLOADS } from '../lib/pressure/simulation.mjs';
import { forSeeds, longer } from '../lib/random.mjs';
import { HTTP_WAYS, LOADING_WAYS } from './lib/recovery-ways.mjs';

const ROW = fileURLToPath(new URL('lib/recovery-row.mjs', import.meta.url));

const SERVER_GUIDE = { timeout: '2s' };
/** For queries that take longer than the server guide's timeout even without a stall. */
const SHARED_GUIDE = { timeout: '10s' };
const ORIGIN_GUIDE = { connectionTimeoutMillis: 2000 };
const WINDOWS = { staleWhileRevalidate: '10m', staleIfError: '1h' };
const HTTP_WINDOWS = { staleWindows: 'stale-while-revalidate=600, stale-if-error=3600' };

const SCENARIOS = Object.keys(WORKLOADS).flatMap((workload) =>
  [15_000, 60_000].map((stallMs) => ({ workload, stallMs })),
);
const MANY_KEYS = { workload: 'many keys', stallMs: 60_000 };
const SLOW_QUERIES = { workload: 'slow queries', stallMs: 60_000 };

const ALL_ROWS = [
  ...Object.keys(LOADING_WAYS).flatMap((way) => [
    ...SCENARIOS.map((scenario) => {
      const settings = scenario.workload === 'slow queries' ? SHARED_GUIDE : SERVER_GUIDE;
      return { way, settings, ...scenario };
    }),
    { way, settings: { ...SERVER_GUIDE, ...WINDOWS }, ...MANY_KEYS },
  ]),
  ...Object.keys(HTTP_WAYS).flatMap((way) => [
    ...SCENARIOS.map((scenario) => ({ way, settings: ORIGIN_GUIDE, ...scenario })),
    { way, settings: { ...ORIGIN_GUIDE, ...HTTP_WINDOWS }, ...SLOW_QUERIES },
  ]),
];

const FEW_ROWS = [
  { way: 'getOrSet in memory', settings: SERVER_GUIDE, ...MANY_KEYS },
  { way: 'withCache from four clients', settings: SHARED_GUIDE, ...SLOW_QUERIES },
  { way: 'routeCache of express in memory', settings: ORIGIN_GUIDE, ...SLOW_QUERIES },
];

/** The requests per second under which each backend has to refill, at a round trip of 20 ms. */
const TRAFFIC = {
  PostgreSQL: 80,
  'three nodes': 80,
  'a driver with ten connections': 80,
  'a driver with four connections': 40,
};
const TAGS = { invalidation: 'invalidateTags', settings: {} };

const REFILL_ROWS = longer(
  [{ backend: 'PostgreSQL', ...TAGS }],
  Object.keys(TRAFFIC).flatMap((backend) =>
    Object.keys(INVALIDATIONS).flatMap((invalidation) =>
      [{}, SERVER_GUIDE, SHARED_GUIDE].map((settings) => ({ backend, invalidation, settings })),
    ),
  ),
);

/** Resolves with the result of a simulation, which needs its own process. */
async function run(row) {
  const { stdout } = await promisify(execFile)(process.execPath, [ROW, JSON.stringify(row)]);
  return JSON.parse(stdout);
}

function titleOf({ way, settings, workload, stallMs }) {
  const names = Object.keys(settings).join(', ') || 'defaults';
  return `${way} (${names}), with ${workload} and a stall of ${stallMs / 1000} s,`;
}

/**
 * Returns the baseline for a row's query count. A batch has two keys that expire separately, so the
 * baseline of `getOrSetMany` is the same call without a timeout.
 */
function yardstickOf(row) {
  const isBatch = row.way.startsWith('getOrSetMany');
  return {
    ...row,
    way: isBatch ? 'batches that nobody leaves' : 'a map of Promises',
    settings: {},
  };
}

for (const row of longer(FEW_ROWS, ALL_ROWS)) {
  test(`${titleOf(row)} recovers`, (t) =>
    forSeeds(1, async (_, seed) => {
      const { judged, down, outdated, calls, failed } = await run({ ...row, seed });
      t.diagnostic(`${calls} queries, ${failed} failed requests`);
      assert.ok(judged > 100, 'there was too little traffic');
      assert.deepEqual({ down, outdated }, { down: 0, outdated: 0 });
      if (row.way in HTTP_WAYS) return;
      const fewest = (await run({ ...yardstickOf(row), seed })).calls;
      t.diagnostic(`${(calls / fewest).toFixed(2)} times the fewest queries`);
      // Each of four clients may repeat one load in a stall, which counts if there are few queries.
      const most = Math.max(1.3 * fewest, fewest + 4);
      assert.ok(calls <= most, `${calls} queries instead of ${fewest}`);
    }));
}

for (const row of REFILL_ROWS) {
  const { backend, invalidation, settings } = row;
  const timeout = settings.timeout ?? 'no';
  test(`a busy cache on ${backend} (${timeout} timeout) refills after ${invalidation}`, (t) =>
    forSeeds(1, async (_, seed) => {
      const { before, after, failed } = await run({ ...row, perSecond: TRAFFIC[backend], seed });
      t.diagnostic(`${after} % hits a minute later`);
      assert.deepEqual({ before, failed }, { before: 100, failed: 0 });
      assert.ok(after >= 80, `${after} % hits a minute later`);
    }));
}

test('the guides pass the settings that the rows use', async () => {
  const pages = {
    'caching/loading.md': SERVER_GUIDE,
    'caching/timeouts.md': SHARED_GUIDE,
    'http/routes.md': ORIGIN_GUIDE,
  };
  for (const [page, settings] of Object.entries(pages)) {
    const text = await readFile(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
    const plain = text.replaceAll(/['_]/g, '');
    for (const [name, value] of Object.entries(settings)) {
      assert.ok(plain.includes(`${name}: ${value}`), `${page} lacks ${name}: ${value}`);
    }
  }
});
