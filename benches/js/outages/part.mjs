/**
 * Measures the benefit of a shared cache for an application, and the cost of Redis outages. It runs
 * the shop of tests/lib/shop without a cache, with Tidecache and with BentoCache. Linux only.
 */
import { readFile } from 'node:fs/promises';

import { installPeers } from '../../../tests/lib/bentocache/install.mjs';
import { Postgres } from '../../../tests/lib/servers/postgres.mjs';
import {
  CALM,
  CONTESTANTS,
  measureOutages,
  measurePhase,
  NONE,
  PRODUCTS,
  REQUESTS_PER_SECOND,
  warmUp,
} from '../../../tests/lib/shop/load.mjs';
import { OUTAGES, Shop } from '../../../tests/lib/shop/shop.mjs';
import { casesOf, figure, printHead, printTable, quotient } from '../lib/report.mjs';
import { redisVersion } from '../lib/servers.mjs';
import { median } from '../lib/statistics.mjs';

/** The number of requests that warm up a shop's JIT. */
const WARM_REQUESTS = 16_000;

const CALM_FIELDS = ['queriesPer100', 'p99Ms', 'appUs', 'serversUs'];

const ABOUT = `Express and Drizzle in two processes, ${REQUESTS_PER_SECOND} requests a second, 1 % writes. An answer is outdated
if a later write had ended a second before; it is late from a second after the clients have connected again.`;

/** Resolves with the rounds without an outage, in which the shops take turns, and the outages. */
async function measureAll(postgres, parameters, { rounds, quick, onProgress }) {
  const shops = new Map();
  try {
    for (const [at, who] of CONTESTANTS.entries()) {
      onProgress(`warming up: ${who}`);
      const own = { who, products: PRODUCTS, table: `products${at}`, cachesRoutes: false };
      shops.set(who, await Shop.start(postgres, { ...parameters, ...own }));
      await warmUp(shops.get(who), quick ? WARM_REQUESTS / 4 : WARM_REQUESTS);
    }
    const calm = Array.from({ length: rounds }, () => ({}));
    for (const [at, round] of calm.entries()) {
      for (const who of at % 2 === 0 ? CONTESTANTS : CONTESTANTS.toReversed()) {
        onProgress(`round ${at + 1} of ${rounds}: ${who}`);
        // Near-cache entries last a minute, so many have expired while the other shops were
        // measured.
        await shops.get(who).readAll();
        round[who] = await measurePhase(shops.get(who), postgres);
      }
    }
    const outages = {};
    for (const [who, shop] of shops) {
      onProgress(`outages: ${who}`);
      await shop.readAll();
      outages[who] = await measureOutages(shop, postgres, who);
    }
    onProgress('');
    return { calm, outages };
  } finally {
    await Promise.all([...shops.values()].map((shop) => shop.stop()));
  }
}

/** Prints and returns the tables for `results`, which are keyed by contestant. */
function printShops(results) {
  printHead('outages', ABOUT);
  const all = Object.entries(results);
  const calm = all.map(([who, { [CALM]: phase }]) => {
    const [queries, p99, app, servers] = CALM_FIELDS.map((field) => figure(phase[field]));
    const ratio = quotient(app, figure(results[NONE][CALM].appUs));
    return [who, queries, p99, app, ratio, servers];
  });
  const outages = all
    .filter(([who]) => who !== NONE)
    .map(([who, phases]) => {
      const of = (field) => Object.keys(OUTAGES).map((name) => figure(phases[name][field]));
      const fields = ['failed', 'outdated', 'late', 'queriesPer100', 'p99Ms'];
      return [who, ...fields.map((field) => of(field).join(' / '))];
    });
  const [queries, p99] = ['queries per 100 requests', 'p99, ms'];
  return [
    printTable(
      [
        CALM,
        queries,
        p99,
        'µs of CPU, application',
        `times ${NONE}`,
        'µs of CPU, PostgreSQL and Redis',
      ],
      calm,
    ),
    printTable(
      ['paused / killed / shut down', 'failed', 'outdated', 'late', queries, p99],
      outages,
    ),
  ];
}

/** Measures all contestants, and returns the report. */
export async function runOutages(options) {
  const { project: peers, versions } = await installPeers();
  const postgres = await Postgres.start();
  try {
    const parameters = { folder: options.folder, peers, seed: 1 };
    const { calm, outages } = await measureAll(postgres, parameters, options);
    const results = {};
    for (const who of CONTESTANTS) {
      const medianOf = (field) => [field, median(calm.map((round) => round[who][field]))];
      results[who] = { [CALM]: Object.fromEntries(CALM_FIELDS.map(medianOf)), ...outages[who] };
    }
    const cells = [CALM, ...Object.keys(OUTAGES)].map((name) => ({
      name,
      contestants: CONTESTANTS.filter((who) => name in results[who]),
    }));
    const rounds = cells.map(({ name, contestants }) =>
      name === CALM
        ? calm
        : [Object.fromEntries(contestants.map((who) => [who, results[who][name]]))],
    );
    const manifest = new URL('../../../tests/engines/apps/package.json', import.meta.url);
    const { express, 'drizzle-orm': drizzle } = JSON.parse(await readFile(manifest)).dependencies;
    const [{ server_version: version }] = await postgres.query('show server_version');
    return {
      tables: printShops(results),
      cases: casesOf(cells, rounds),
      versions: {
        express,
        'drizzle-orm': drizzle,
        ...versions,
        PostgreSQL: version.split(' ')[0],
        'redis-server': await redisVersion(),
      },
    };
  } finally {
    await postgres.stop();
  }
}
