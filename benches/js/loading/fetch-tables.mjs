/** Compares the four usual loading calls with lru-cache's `fetch`, by case and on average. */
import { printTable } from '../lib/report.mjs';
import { geometricMean } from '../lib/statistics.mjs';
import { CONCURRENT, LRU, OURS, PLAIN_LRU, WITH_OPTIONS, WORKLOADS } from './load.mjs';

/** The jobs that are compared. */
export const USUAL_JOBS = ['getOrSet', WITH_OPTIONS, 'stale windows', 'withCache'];

const HEAD = "times as fast as lru-cache's `fetch`";
const ONE_AT_A_TIME = WORKLOADS.filter((workload) => workload !== CONCURRENT);
/** The name of each total, the workloads that it covers, and how it is computed. */
const TOTALS = [
  ['geometric mean of twelve cases', ONE_AT_A_TIME, geometricMean],
  ['the worst of them', ONE_AT_A_TIME, (ratios) => Math.min(...ratios)],
  ['geometric mean of four with 50 concurrent misses', [CONCURRENT], geometricMean],
];

const ratioOf = ({ times }, workload, who, rival = LRU) =>
  times[rival in times ? rival : LRU][workload] / times[who][workload];

/**
 * Prints each ratio and the totals of all our contestants, and returns the totals of this build as
 * `means`. A row has a `runtime`, a `job`, and `times` by contestant and workload. A runtime counts
 * only if all four jobs have run in it.
 */
export function fetchTablesOf(rows, builds) {
  const usual = rows.filter(({ job }) => USUAL_JOBS.includes(job));
  const runtimes = [...Map.groupBy(usual, ({ runtime }) => runtime)].filter(
    ([, jobs]) => jobs.length === USUAL_JOBS.length,
  );
  if (runtimes.length === 0) return {};
  const ratiosOf = (row, rival) =>
    WORKLOADS.map((workload) =>
      builds.map((who) => ratioOf(row, workload, who, rival).toFixed(2)).join(' / '),
    );
  const byCase = runtimes.map(([runtime, jobs]) => [
    [`${HEAD} in ${runtime}: ${builds.join(' / ')}`, ...WORKLOADS],
    ...jobs.flatMap((row) => [
      [row.job, ...ratiosOf(row)],
      ...(PLAIN_LRU in row.times ? [[`the same ${PLAIN_LRU}`, ...ratiosOf(row, PLAIN_LRU)]] : []),
    ]),
  ]);
  const totals = runtimes.map(([runtime, jobs]) => [
    [`${HEAD} in ${runtime}`, ...builds],
    ...TOTALS.map((total) => [total[0], ...builds.map((who) => totalOf(total, jobs, who))]),
  ]);
  for (const [heads, ...lines] of [...byCase, ...totals]) {
    console.log();
    printTable(heads, lines);
  }
  console.log(`In parentheses: with ${PLAIN_LRU.slice(1, -1)} as the rival.`);
  const means = {
    heads: [HEAD, ...runtimes.map(([runtime]) => runtime)],
    rows: TOTALS.map((total) => [
      total[0],
      ...runtimes.map(([, jobs]) => totalOf(total, jobs, OURS)),
    ]),
  };
  return { means: [means] };
}

/** Returns a total against the rival that does the same work, and against the plain one. */
function totalOf([, workloads, combine], jobs, who) {
  const [same, plain] = [LRU, PLAIN_LRU].map((rival) =>
    combine(jobs.flatMap((row) => workloads.map((one) => ratioOf(row, one, who, rival)))),
  );
  return `${same.toFixed(2)} (${plain.toFixed(2)})`;
}
