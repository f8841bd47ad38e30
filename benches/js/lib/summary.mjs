/**
 * The table at the top of docs/benchmarks.md. Its figures are copied from the tables of the parts,
 * and lower is better in every row.
 */
import { numberIn, quotient } from './report.mjs';

/** The parts whose reports the summary needs. */
export const SUMMED_UP = ['stampede', 'loading', 'single', 'sql', 'outages', 'routes', 'worker'];

/** The page that has most of their tables. */
const DETAILS = 'benchmarks-details.md';

/** Returns the summary, given the reports by part. */
export function summaryOf({ stampede, loading, single, sql, outages, routes, worker }) {
  const hand = 'GET and SET';
  const bento = 'BentoCache';
  const down = (report, head) => (who) => cellOf(report, who, head);
  const across = (report, row) => (who) => cellOf(report, row, who);
  const [withLimits, workbox] = cellOf(worker, 'generated with limits, route', 'kB after gzip')
    .replace(')', '')
    .split(' (');
  const rows = [
    rowOf(
      '[Hot keys expire](#hot-keys-that-expire) in 8 processes: database queries',
      versus(down(stampede, 'queries'), 'Tidecache', [hand, bento]),
    ),
    ...loadingRows(loading),
    rowOf(
      '[A miss on Redis](#single-calls-on-redis), one call at a time: µs of CPU',
      versus(across(single, 'miss, one row'), 'Tidecache', ['GET by hand', bento]),
    ),
    rowOf(
      '[A large value on Redis](#single-calls-on-redis), with msgpackr: µs of CPU per hit',
      versus(across(single, 'hit, 200 rows'), 'Tidecache, msgpackr', ['GET by hand', bento]),
    ),
    rowOf(
      `[A miss on PostgreSQL](${DETAILS}#sqlite-and-postgresql), one call at a time: µs of CPU`,
      versus(across(sql, 'PostgreSQL: miss'), 'Tidecache', [bento, 'Keyv']),
    ),
    rowOf(
      `[A shop](${DETAILS}#an-application-through-outages) with two tiers: µs of CPU per request`,
      versus(down(outages, 'µs of CPU, application'), 'Tidecache, near', [`${bento}, memory`]),
    ),
    rowOf(
      `[A hit of an Express route](${DETAILS}#cached-routes) whose handler takes 5 ms: µs of CPU`,
      versus(across(routes, 'Express: hit, handler of 5 ms'), 'routeCache', ['apicache']),
    ),
    rowOf(`[A service worker](${DETAILS}#service-workers) with a runtime cache: kB after gzip`, {
      ours: withLimits,
      theirs: workbox,
      rival: 'Workbox',
    }),
  ];
  return { heads: ['Job', 'Tidecache', 'best rival', 'Tidecache / best rival'], rows };
}

function rowOf(job, { ours, theirs, rival }) {
  return [job, ours, `${theirs} (${rival})`, quotient(ours, theirs)];
}

/** Returns our figure, and the figure and name of the rival that has the lowest. */
function versus(figureOf, ours, rivals) {
  const [rival] = rivals.toSorted((a, b) => numberIn(figureOf(a)) - numberIn(figureOf(b)));
  return { ours: figureOf(ours), theirs: figureOf(rival), rival: rival.split(',')[0] };
}

/** Returns whether a case has about the same ratio in each run. */
function isSteady({ job, workload, runtime }) {
  const isStaleInChromium = job === 'every hit stale' && runtime === 'Chromium';
  return workload !== 'mixed' && !isStaleInChromium;
}

/** Returns the usual call's hits and misses in the first runtime, and the worst case in any. */
function loadingRows({ compared }) {
  const ratioOf = ({ ours, theirs }) => numberIn(ours) / numberIn(theirs);
  const steady = compared.filter(isSteady);
  const usual = (name) =>
    steady.find(({ job, workload }) => job === 'getOrSet' && workload === name);
  const worst = steady.reduce((a, b) => (ratioOf(b) > ratioOf(a) ? b : a));
  const where = [worst.job, worst.workload, worst.runtime].join('; ');
  return [
    rowOf(`[In-memory loading](${DETAILS}#loading) with \`getOrSet\`: ns per hit`, usual('hits')),
    rowOf('The same: ns per miss', usual('misses')),
    rowOf(`Worst case of loading (${where}): ns per key`, worst),
  ];
}

function cellOf({ tables }, name, head) {
  for (const { heads, rows } of tables) {
    const cell = rows.find(([first]) => first === name)?.[heads.indexOf(head)];
    if (cell) return cell;
  }
  throw new Error(`the summary needs the row '${name}' and the column '${head}'`);
}
