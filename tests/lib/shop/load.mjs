/** Puts a shop under load, with and without outages, and counts what happens. Linux only. */
import { readdir, readFile } from 'node:fs/promises';

import { letTimePass } from '../wait.mjs';
import { OUTAGES } from './shop.mjs';

export const PRODUCTS = 1_000;
export const REQUESTS_PER_SECOND = 400;
const CALM_MS = 3_000;
const AWAY_MS = 3_000;
const AFTER_MS = 3_000;
/** The time allowed for a write to become visible, and for a reconnected client to recover. */
export const GRACE_MS = 1_000;
/** How many requests of a warm-up run concurrently. */
const WARM_TASKS = 4;

export const CALM = 'no outage';
export const NONE = 'no cache';

/** The caches of app.mjs. */
export const CONTESTANTS = [
  NONE,
  'Tidecache',
  'Tidecache, near',
  'BentoCache',
  'BentoCache, memory',
];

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

/** Measures the shop under load while `outage` begins and ends, or without any outage. */
export async function measurePhase(shop, postgres, outage) {
  const serversUs = () => cpuUsOf([postgres.child.pid, shop.redis.child.pid]);
  const [before, serversBefore] = [await shop.counts(), await serversUs()];
  let lateFrom = 0;
  const answers = await underLoad(shop, async () => {
    if (outage === undefined) return letTimePass(CALM_MS);
    await outage.begin(shop.redis);
    await letTimePass(AWAY_MS);
    await outage.end(shop.redis);
    await shop.untilAll('/connected');
    lateFrom = performance.now() + GRACE_MS;
    return letTimePass(AFTER_MS);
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
export async function warmUp(shop, count) {
  await shop.readAll();
  let left = count;
  const task = async () => {
    while (left-- > 0) await shop.visit();
  };
  await Promise.all(Array.from({ length: WARM_TASKS }, task));
  // The recorded answers would slow down garbage collection, and so distort the latencies.
  shop.answers.length = 0;
}

/** Takes a shop through all outages; resolves with the figures of each, by its name. */
export async function measureOutages(shop, postgres, who) {
  const phases = {};
  for (const [name, outage] of who === NONE ? [] : Object.entries(OUTAGES)) {
    phases[name] = await measurePhase(shop, postgres, outage);
  }
  return phases;
}
