/** Compares `getOrSet`, `withCache` and `getOrSetMany` with libraries that do the same job. */
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

import { openChromium } from '../lib/chromium.mjs';
import { versionsOf } from '../lib/machine.mjs';
import { casesOf, figure, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runRounds } from '../lib/rounds.mjs';
import { median } from '../lib/statistics.mjs';
import { fetchTablesOf, USUAL_JOBS } from './fetch-tables.mjs';
import { isRival, JOBS, LRU, PLAIN_LRU, MANY, OURS, WORKLOADS, workloadsOf } from './load.mjs';

const ABOUT = `Awaited calls whose loader does no work, in a cache of 8,000 entries with a TTL. CPU
time; in Chromium elapsed time. In parentheses: the build that --before names.`;

/** The name of our contestant for the `--before` build. */
const BEFORE = `${OURS} before`;
/** The name of a second contestant for our build, which shows how far equal code differs. */
const CONTROL = `${OURS} as a control`;
/** The number of slices per workload and round. The first half is warm-up. */
const SLICES = 20;
const SLICES_MIN = 4;
/** A contestant stops early when its slices of a workload add up to this many ns per key. */
const ENOUGH_NS = 200_000;

/** The runtime of the README, the summary and the table of times. */
const NODE = `Node ${parseInt(process.versions.node)}`;

const script = fileURLToPath(new URL('cell.mjs', import.meta.url));

/** Measures the loading calls in Node and, for the documents, in Chromium. */
export async function runLoading(options) {
  const { folder, before, rounds } = options;
  printHead('loading', ABOUT);
  const chromium = options.hasBrowser ? await openChromium(folder, before) : undefined;
  const builds = { [OURS]: folder, ...(before !== undefined && { [BEFORE]: before }) };
  const folders = { ...builds, [CONTROL]: folder };
  const entryOf = (who, runtime) =>
    runtime === NODE
      ? pathToFileURL(path.join(folders[who], 'index.js')).href
      : `/${who === BEFORE ? 'before' : 'package'}/index.js`;
  const open = ({ runtime, job }, who) => {
    const cell = {
      job,
      ...(who in folders ? { who: OURS, entry: entryOf(who, runtime) } : { who }),
    };
    return runtime === NODE ? openNode(cell) : chromium.open(cell);
  };
  const cells = chosen(cellsOf(Object.keys(builds), options), options);
  const large = [
    {
      name: `100,000 keys, ${NODE}`,
      parameters: { runtime: NODE, count: 100_000 },
      contestants: Object.keys(builds),
    },
  ];
  const peakOf = ({ who, runtime, count }) => {
    const cell = JSON.stringify({ entry: entryOf(who, runtime), count });
    return JSON.parse(execFileSync(process.execPath, [script, cell]));
  };
  try {
    if (cells.length === 0) return {};
    const run = { ...options, part: 'loading' };
    const results = await runRounds({ ...run, count: rounds, cells, measure: together(open) });
    const peaks = await runRounds({ ...run, count: 1, cells: large, measure: peakOf });
    const other = before && JSON.parse(readFileSync(path.join(before, 'package.json'))).version;
    const rows = cells.map(({ parameters }, at) => ({
      ...parameters,
      times: mediansOf(results[at]),
    }));
    const [times, ratios, memory] = tablesOf(rows, large, peaks, before !== undefined);
    const { means } = fetchTablesOf(rows, Object.keys(folders));
    return {
      tables: [times, ratios],
      means,
      details: [memory],
      compared: rows.flatMap(comparisonsOf),
      headline: headlineOf(rows),
      cases: casesOf([...cells, ...large], [...results, ...peaks]),
      versions: {
        ...versionsOf(['lru-cache', 'async-cache-dedupe', 'dataloader']),
        ...(chromium && { Chromium: chromium.version }),
        ...(other && { 'in parentheses Tidecache': other }),
      },
    };
  } finally {
    await chromium?.close();
  }
}

/** Returns a case for each job and runtime. `builds` has the names of our contestants. */
function cellsOf(builds, { hasBrowser, quick }) {
  const contestantsOf = (job) => {
    const others = Object.keys(JOBS[job]).filter((who) => who !== OURS);
    return [
      ...builds,
      ...(USUAL_JOBS.includes(job) ? [CONTROL] : []),
      ...(quick ? others.filter((who) => who === LRU || who === PLAIN_LRU) : others),
    ];
  };
  return [NODE, ...(hasBrowser ? ['Chromium'] : [])].flatMap((runtime) =>
    (quick ? USUAL_JOBS : Object.keys(JOBS)).map((job) => {
      const contestants = contestantsOf(job);
      return { name: `${job}, ${runtime}`, parameters: { runtime, job, contestants }, contestants };
    }),
  );
}

/** Returns a `measure` that runs all contestants of a case when the first one's result is needed. */
function together(open) {
  let unread = new Map();
  return async ({ who, contestants, ...cell }) => {
    if (unread.size === 0) unread = new Map(Object.entries(await inTurns(cell, contestants, open)));
    const times = unread.get(who);
    unread.delete(who);
    return times;
  };
}

/** Returns the median of the rounds, by contestant and workload. */
function mediansOf(rounds) {
  const byName = (object, make) =>
    Object.fromEntries(Object.keys(object).map((name) => [name, make(name)]));
  return byName(rounds[0], (who) =>
    byName(rounds[0][who], (workload) => median(rounds.map((round) => round[who][workload]))),
  );
}

/** Starts a contestant in its own process. `ask(workload)` runs one slice. */
function openNode(cell) {
  const child = fork(script, [JSON.stringify(cell)]);
  const ended = new AbortController();
  child.once('exit', () => ended.abort());
  const answer = async () => (await once(child, 'message', { signal: ended.signal }))[0];
  const ask = (workload) => (child.send(workload), answer());
  return answer().then(() => ({ ask, close: () => child.kill() }));
}

/**
 * Resolves with the ns per key, by contestant and workload. The contestants take turns after each
 * slice, so that a change in the machine's speed affects all of them.
 */
async function inTurns(cell, contestants, open) {
  const runners = await Promise.all(contestants.map((who) => open(cell, who)));
  const measured = Object.fromEntries(contestants.map((who) => [who, {}]));
  try {
    for (const workload of workloadsOf(cell.job)) {
      const all = contestants.map(() => []);
      for (let slice = 0; slice < SLICES * (workload === 'hits' ? 2 : 1); slice++) {
        for (const turn of contestants.keys()) {
          const at = (slice + turn) % contestants.length;
          const times = all[at];
          const isEnough = slice >= SLICES_MIN && times.reduce((sum, ns) => sum + ns) > ENOUGH_NS;
          if (!isEnough) times.push(await runners[at].ask(workload));
        }
      }
      for (const [at, times] of all.entries()) {
        measured[contestants[at]][workload] = median(times.slice(times.length >> 1));
      }
    }
    return measured;
  } finally {
    await Promise.all(runners.map((runner) => runner.close()));
  }
}

/** Returns a time as the tables print it. */
const rounded = (ns) => Number(ns.toPrecision(3));

/** Returns the name of the fastest rival. */
function rivalOf({ job, times }, workload) {
  const rivals = Object.keys(JOBS[job]).filter((who) => isRival(who) && who in times);
  return rivals.reduce((a, b) => (times[b][workload] < times[a][workload] ? b : a));
}

const bestOf = (row, workload) => row.times[rivalOf(row, workload)][workload];

/** Returns the printed times of each workload of a job, for the summary. */
const comparisonsOf = (row) =>
  workloadsOf(row.job).map((workload) => ({
    runtime: row.runtime,
    job: row.job,
    workload,
    ours: figure(row.times[OURS][workload]),
    theirs: figure(bestOf(row, workload)),
    rival: rivalOf(row, workload),
  }));

const ratioOf = (row, workload, who = OURS) =>
  rounded(bestOf(row, workload)) / rounded(row.times[who][workload]);

const lowestOf = (row, who) =>
  Math.min(...workloadsOf(row.job).map((workload) => ratioOf(row, workload, who)));

/** Returns the README's sentence about `getOrSet`. It omits `mixed`, which varies too much. */
function headlineOf([row]) {
  if (row.job !== 'getOrSet') return undefined;
  const [hits, misses] = ['hits', 'misses'].map((workload) => ratioOf(row, workload).toFixed(1));
  return (
    `In ${row.runtime}, \`getOrSet\` is ${hits} times as fast as the faster of lru-cache's \`fetch\` ` +
    `and async-cache-dedupe on hits, and ${misses} times on misses.`
  );
}

/** Prints and returns the times in the first runtime, the ratios in all, and the memory. */
function tablesOf(rows, large, peaks, hasBefore) {
  const both = (show) => (hasBefore ? `${show(OURS)} (${show(BEFORE)})` : show(OURS));
  const [runtimes, jobs] = ['runtime', 'job'].map((name) => [
    ...new Set(rows.map((row) => row[name])),
  ]);
  const timesOf = (row, workload) =>
    workload in row.times[OURS]
      ? `${both((who) => figure(row.times[who][workload]))} / ${figure(bestOf(row, workload))}`
      : '';
  const lowest = (job, runtime) => {
    const row = rows.find((one) => one.job === job && one.runtime === runtime);
    return row === undefined ? '' : both((who) => lowestOf(row, who).toFixed(2));
  };
  return [
    [
      [`ns per key in ${runtimes[0]}: Tidecache / fastest rival`, ...WORKLOADS],
      ...rows
        .filter(({ runtime }) => runtime === runtimes[0])
        .flatMap((row) => [
          [row.job, ...WORKLOADS.map((workload) => timesOf(row, workload))],
          ...Object.keys(JOBS[row.job])
            .filter((who) => who !== OURS && !isRival(who) && who in row.times)
            .map((who) => [who, ...WORKLOADS.map((workload) => figure(row.times[who][workload]))]),
        ]),
    ],
    [
      ['times as fast as the fastest rival, in the worst workload', ...runtimes],
      ...jobs.map((job) => [job, ...runtimes.map((runtime) => lowest(job, runtime))]),
    ],
    [
      [`one ${MANY} with signal and timeout`, 'peak of resident memory, MB more'],
      ...large.map(({ name }, at) => [name, both((who) => figureOf(peaks[at], who, 'bytes', 1e6))]),
    ],
  ].map(([heads, ...lines]) => {
    console.log();
    return printTable(heads, lines);
  });
}
