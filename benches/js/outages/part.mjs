/**
 * What an application gains from a shared cache, and what outages of Redis cost it: the shop of
 * tests/lib/shop without a cache, with ours and with BentoCache. Linux only.
 */
import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';

import { Postgres } from '../../../tests/lib/servers/postgres.mjs';
import { OUTAGES, Shop } from '../../../tests/lib/shop/shop.mjs';
import { redisVersion } from '../lib/servers.mjs';
import { casesOf, figure, printHead, printTable, quotient } from '../lib/report.mjs';
import { installPeers } from '../shared/part.mjs';
import { median } from '../lib/statistics.mjs';

const PRODUCTS = 1_000;
const REQUESTS_PER_SECOND = 400;
const [CALM_MS, AWAY_MS, AFTER_MS] = [3_000, 3_000, 3_000];
/** How many requests warm the JIT of a shop up, and how many of them run at once. */
const [WARM_REQUESTS, WARM_TASKS] = [16_000, 4];
/** How long a write may take to show, and a client that is connected again to recover. */
const GRACE_MS = 1_000;

const CALM = 'no outage';
const NONE = 'no cache';
const CALM_FIELDS = ['queriesPer100', 'p99Ms', 'appUs', 'serversUs'];

/** The caches of tests/lib/shop/app.mjs. */
export const CONTESTANTS = [
  NONE,
  'Tidecache',
  'Tidecache, near',
  'BentoCache',
  'BentoCache, memory',
];

const ABOUT = `Express and Drizzle in two processes, ${REQUESTS_PER_SECOND} requests a second, 1 % writes. An answer is outdated
if a later write had ended a second before; it is late from a second after the clients have connected again.`;

/** Sends requests at a fixed rate, however long they take, until `work` ends; waits for them. */
export async function underLoad(shop, work) {
  const [began, requests] = [performance.now(), []];
  const timer = setInterval(() => {
    const dueAt = () => began + (1000 * requests.length) / REQUESTS_PER_SECOND;
    while (dueAt() <= performance.now()) requests.push(shop.visit(dueAt()));
  }, 1);
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
  return Promise.all(requests);
}

/** Resolves with the CPU time so far of processes and their children, in microseconds by process. */
async function cpuUsOf(pids) {
  const times = new Map();
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    // A process may end meanwhile.
    const read = (name) => readFile(`/proc/${pid}/${name}`, 'utf8').catch(() => '');
    const stat = await read('stat');
    const [, parent] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    if (pids.includes(Number(pid)) || pids.includes(Number(parent))) {
      times.set(pid, Number((await read('schedstat')).split(' ')[0]) / 1000);
    }
  }
  return times;
}

const growth = (before, after) =>
  [...after].reduce((sum, [pid, us]) => sum + Math.max(0, us - (before.get(pid) ?? 0)), 0);

/** Measures the time in which `outage` begins and ends; without one, a time in which all is well. */
async function measurePhase(shop, postgres, outage) {
  const serversUs = () => cpuUsOf([postgres.child.pid, shop.redis.child.pid]);
  const [before, serversBefore] = [await shop.counts(), await serversUs()];
  let lateFrom = 0;
  const answers = await underLoad(shop, async () => {
    if (outage === undefined) return pause(CALM_MS);
    await outage.begin(shop.redis);
    await pause(AWAY_MS);
    await outage.end(shop.redis);
    await shop.untilAll('/connected');
    lateFrom = performance.now() + GRACE_MS;
    return pause(AFTER_MS);
  });
  const after = await shop.counts();
  const times = answers.map(({ dueAt, endedAt }) => endedAt - dueAt).sort((a, b) => a - b);
  const outdated = answers.filter((answer) => shop.isOutdated(answer, GRACE_MS));
  const failures = answers.filter(({ error }) => error !== undefined);
  return {
    requests: answers.length,
    failed: failures.length,
    firstFailure: failures[0]?.error.message,
    outdated: outdated.length,
    late: outdated.filter(({ endedAt }) => endedAt >= lateFrom).length,
    queriesPer100: (100 * (after.queries - before.queries)) / answers.length,
    p99Ms: times[Math.floor(0.99 * times.length)],
    appUs: (after.cpuUs - before.cpuUs) / answers.length,
    serversUs: growth(serversBefore, await serversUs()) / answers.length,
  };
}

/** Fills the cache of a shop, and sends `count` requests as fast as it answers them. */
async function warmUp(shop, count) {
  await shop.readAll();
  let left = count;
  const task = async () => {
    while (left-- > 0) await shop.visit();
  };
  await Promise.all(Array.from({ length: WARM_TASKS }, task));
  // They would slow this process's garbage collection down, and so show in the latencies.
  shop.answers.length = 0;
}

/** Takes a shop through all outages; resolves with the figures of each, by its name. */
async function measureOutages(shop, postgres, who) {
  const phases = {};
  for (const [name, outage] of who === NONE ? [] : Object.entries(OUTAGES)) {
    phases[name] = await measurePhase(shop, postgres, outage);
  }
  return phases;
}

/** Runs one contestant once, for the drill; resolves with the figures of each phase, by its name. */
export async function measureShop(postgres, parameters) {
  const shop = await Shop.start(postgres, { products: PRODUCTS, ...parameters });
  try {
    await warmUp(shop, WARM_REQUESTS / 10);
    const calm = await measurePhase(shop, postgres);
    return { [CALM]: calm, ...(await measureOutages(shop, postgres, parameters.who)) };
  } finally {
    await shop.stop();
  }
}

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
        // Near copies last a minute, so many have expired during the turns of the others.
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

/** Prints the figures of contestants, which are given by their names; returns the tables. */
export function printShops(results) {
  printHead('outages', ABOUT);
  const all = Object.entries(results);
  const calm = all.map(([who, { [CALM]: phase }]) => {
    const [queries, p99, app, servers] = CALM_FIELDS.map((field) => figure(phase[field]));
    const ratio = NONE in results ? quotient(app, figure(results[NONE][CALM].appUs)) : '';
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
