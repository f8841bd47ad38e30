/**
 * Compares synchronous calls in realistic programs with lru-cache with a TTL. `--before` names
 * another build, which then runs in the same rounds.
 */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

import { versionsOf } from '../lib/machine.mjs';
import { figure, printHead, printTable, quotient, short } from '../lib/report.mjs';
import { runNode, runRounds } from '../lib/rounds.mjs';
import { geometricMean, median } from '../lib/statistics.mjs';

export const ABOUT = `Reads with a set after each miss, by Zipf's law (0.9) over three times as many keys as fit. Keys are
new strings out of parsed input. A figure is the time of lru-cache with a TTL divided by Tidecache's,
each the median of the rounds: above 1 Tidecache is faster.`;

const RIVAL = 'lru-cache';
/** The file in the package, and the policy of a `TTLCache`. */
const OURS = {
  lru: ['index.js', 'lru'],
  adaptive: ['index.js', 'adaptive'],
  'tidecache/lru': ['lru.js'],
};

const KEYS = {
  id: [1_000, 10_000, 100_000],
  uuid: [1_000, 10_000],
  email: [10_000],
  url: [1_000, 10_000],
  path: [10_000],
  json: [1_000],
  token: [1_000],
};

const one = (name, parameters) => [{ name, parameters }];

/** The rows of the table, each with its cases. The `browser` part runs the first three. */
export const ROWS = {
  'one cache, seven kinds of keys': Object.entries(KEYS).flatMap(([kind, sizes]) =>
    sizes.flatMap((size) => one(`${kind} ${short(size)}`, { program: 'alone', kind, size })),
  ),
  'short ids, among four other caches': one('among', { program: 'among', kind: 'id', size: 1e4 }),
  'two reads in each turn': one('turns', { program: 'turns', kind: 'uuid', size: 1e4 }),
  'short-lived caches, 20 reads each': one('brief', {
    ...{ program: 'many', kind: 'id', size: 100 },
    ...{ count: 4_000, reads: 20 },
  }),
  'making 4,000 caches for 1,000 entries': one('making', {
    ...{ program: 'many', kind: 'id', size: 1_000 },
    ...{ count: 4_000, reads: 1, isKept: true },
  }),
  'import and first use': one('start', { program: 'start', size: 1_000 }),
};

/** Runs the programs in Node. */
export function runSync(options) {
  printHead('sync', `${ABOUT} CPU time.`);
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  return runRows(Object.entries(ROWS), {
    ...options,
    part: 'sync',
    urlOf: (folder, file) => pathToFileURL(path.resolve(folder, file)).href,
    rival: import.meta.resolve(RIVAL),
    run: (cell) => (cell.program === 'start' ? start(cell) : runNode(script, cell)),
  });
}

/** Returns the median of five processes that import a library by its name and use a cache once. */
function start({ entry, policy, size }) {
  const ours = policy === undefined ? 'tidecache/lru' : 'tidecache';
  const cache =
    policy === undefined
      ? `LRUCache({ max: ${size}, ttl: 300_000 })`
      : `TTLCache({ maxSize: ${size}, evictionPolicy: '${policy}' }).sync`;
  const program = `const [rss, usage] = [process.memoryUsage.rss(), process.cpuUsage()];
    const library = await import('${entry === import.meta.resolve(RIVAL) ? RIVAL : ours}');
    const cache = new library.${cache};
    cache.set('key', 1);
    const hitRatio = cache.get('key');
    const [{ user, system }, bytes] = [process.cpuUsage(usage), process.memoryUsage.rss() - rss];
    console.log(JSON.stringify({ ns: 1e3 * (user + system), bytes, hitRatio }));`;
  // A package can import itself by name from inside its own folder.
  const cwd = new URL('.', entry.replace(/dist\/esm\/.*/, ''));
  const run = () => execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd });
  return Array.from({ length: 5 }, () => JSON.parse(run())).sort((a, b) => a.ns - b.ns)[2];
}

/** Measures the cases of the rows with `run`, and returns the report. */
export async function runRows(allRows, { folder, before, pattern, urlOf, rival, run, ...options }) {
  const caches = { [RIVAL]: { entry: rival } };
  for (const [name, [file, policy]] of Object.entries(OURS)) {
    if (before !== undefined) caches[`${name} before`] = { entry: urlOf(before, file), policy };
    caches[name] = { entry: urlOf(folder, file), policy };
  }
  const rows = allRows
    .map(([title, cases]) => [title, cases.filter(({ name }) => pattern.test(name))])
    .filter(([, cases]) => cases.length !== 0);
  if (rows.length === 0) throw new Error(`no case is called like ${pattern}`);
  const cells = rows
    .flatMap(([, cases]) => cases)
    .map((cell) => ({ ...cell, contestants: Object.keys(caches), check: checkHits }));
  const measure = ({ who, ...parameters }) => run({ ...parameters, ...caches[who] });
  const results = await runRounds({ ...options, cells, count: options.rounds, measure });
  const roundsOf = new Map(cells.map(({ name }, at) => [name, results[at]]));
  return report(rows, roundsOf, Object.keys(caches).slice(1));
}

/** Throws unless all LRU contestants have the same hit ratio. */
function checkHits(measured) {
  for (const [who, { hitRatio }] of Object.entries(measured)) {
    if (!who.startsWith('adaptive') && hitRatio !== measured[RIVAL].hitRatio) {
      throw new Error(`${who} has the hit ratio ${hitRatio}, not ${measured[RIVAL].hitRatio}`);
    }
  }
}

/** Prints each case and the table of the rows, and returns them. */
function report(rows, roundsOf, ours) {
  const medianOf = (name, read) => median(roundsOf.get(name).map(read));
  const timeOf = (name, who) => figure(medianOf(name, (round) => round[who].ns));
  const ratioOf = (name, who) => Number(quotient(timeOf(name, RIVAL), timeOf(name, who)));
  const caseOf = (name) => [
    name,
    ...[RIVAL, ...ours].map((who) => timeOf(name, who).replaceAll(',', '')),
    ...[RIVAL, 'adaptive'].map((who) => medianOf(name, (round) => round[who].hitRatio).toFixed(3)),
  ];
  const heads = [
    'case',
    ...[RIVAL, ...ours].map((who) => `${who}, ns`),
    'hit ratio of lru',
    'of adaptive',
  ];
  const cases = printTable(heads, [...roundsOf.keys()].map(caseOf));
  const ratiosOf = (of, who) => of.map(({ name }) => ratioOf(name, who));
  const line = (title, figureOf) => [title, ...ours.map((who) => figureOf(who).toFixed(2))];
  const lines = rows.flatMap(([title, of]) => [
    line(title, (who) => geometricMean(ratiosOf(of, who))),
    ...(of.length === 1
      ? []
      : [line(`the lowest of these ${of.length}`, (who) => Math.min(...ratiosOf(of, who)))]),
  ]);
  console.log();
  const tables = [printTable([`times as fast as ${RIVAL}`, ...ours], lines)];
  const details = [];
  if (roundsOf.has('start')) {
    const more = (who) => medianOf('start', (round) => round[who].bytes - round[RIVAL].bytes) / 1e6;
    console.log();
    details.push(
      printTable([`MB more than ${RIVAL}`, ...ours], [line('after the first use', more)]),
    );
  }
  return { tables, details, cases, versions: versionsOf([RIVAL]) };
}
