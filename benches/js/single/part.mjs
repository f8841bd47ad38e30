/** Compares `getOrSet` on one Redis with BentoCache, one call at a time. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

import { onRedis } from '../lib/on-redis.mjs';
import { casesOf, figureOf, printHead, printTable, quotient } from '../lib/report.mjs';
import { chosen } from '../lib/rounds.mjs';

const app = fileURLToPath(new URL('app.mjs', import.meta.url));

const ABOUT = `Microseconds of CPU time of the client's process, through ioredis,
for one call at a time in a namespace.`;

/** The cases. `calls` is the number of calls in one slice. */
const CASES = [
  { name: 'hit, one row', rows: 1, calls: 300 },
  { name: 'hit, 10 rows with a tag', rows: 10, hasTag: true, calls: 200 },
  { name: 'hit, 200 rows', rows: 200, calls: 40 },
  { name: 'hit, 200 rows from pg', rows: 200, isOfPg: true, calls: 20 },
  { name: 'miss, one row', rows: 1, isMiss: true, calls: 100 },
];
const [OURS, TEXT, BENTO] = ['Tidecache', 'Tidecache, text', 'BentoCache'];
const DIRECT = ['GET by hand', BENTO, OURS, TEXT];
const TUNED = [
  'Tidecache, msgpackr',
  'Tidecache, jsonCodec',
  'Tidecache, near',
  'BentoCache, memory',
];
/**
 * How many slices of each case warm the JIT up. V8 compiles for the first 20,000 to 30,000 calls,
 * and the CPU time of a process includes its compiler threads.
 */
const [WARM_SLICES, QUICK_WARM_SLICES] = [100, 10];
const ROUND_SLICES = 8;

/** Measures the single calls that `--cells` names, and returns the report. */
export function runSingle(options) {
  const others = options.before ? [...TUNED, 'before'] : TUNED;
  const contestants = [...DIRECT, ...others];
  const cases = chosen(CASES, options).map((one) => ({ ...one, contestants }));
  return onRedis(options, async (where, msgpackr) => {
    const results = await measureSingles(cases, contestants, where, options);
    printHead('single', ABOUT);
    const tables = printSingles(cases, results, others);
    return { tables, cases: casesOf(cases, results), versions: { msgpackr } };
  });
}

/** Starts the process of a contestant. `run(slice)` resolves with its answer. */
async function startApp(who, where) {
  const child = fork(app, [JSON.stringify({ ...where, who })]);
  const ended = once(child, 'exit').then(() => Promise.reject(new Error(`${who} has ended`)));
  const next = async () => (await Promise.race([once(child, 'message'), ended]))[0];
  await next();
  return { who, child, run: (slice) => (child.send(slice), next()) };
}

/** Resolves with the rounds of each case. The contestants take turns after each slice. */
async function measureSingles(cases, contestants, where, { rounds, quick, onProgress }) {
  const apps = await Promise.all(contestants.map((who) => startApp(who, where)));
  try {
    onProgress('one call at a time: warming up');
    for (let left = quick ? QUICK_WARM_SLICES : WARM_SLICES; left > 0; left--) {
      for (const slice of cases) await Promise.all(apps.map(({ run }) => run(slice)));
    }
    const newRound = () => Object.fromEntries(contestants.map((who) => [who, { cpuNs: 0 }]));
    const results = cases.map(() => Array.from({ length: rounds }, newRound));
    for (let pass = 0; pass < rounds * ROUND_SLICES; pass++) {
      const round = Math.floor(pass / ROUND_SLICES);
      onProgress(`one call at a time: round ${round + 1} of ${rounds}`);
      apps.push(apps.shift());
      for (const [at, slice] of cases.entries()) {
        for (const { who, run } of apps) {
          results[at][round][who].cpuNs += (await run(slice)) / ROUND_SLICES;
        }
      }
    }
    for (const [at, slice] of cases.entries()) {
      for (const { who, run } of slice.isMiss ? [] : apps) {
        const bytes = await run({ ...slice, asksForBytes: true });
        for (const round of results[at]) round[who].bytes = bytes;
      }
    }
    return results;
  } finally {
    for (const { child } of apps) child.kill();
  }
}

/**
 * Prints and returns three tables: CPU time, bytes in Redis, and CPU time with a codec or from
 * memory.
 */
function printSingles(cases, results, others) {
  // A column is one contestant, or a pair whose quotient it shows.
  const tableOf = (head, columns, field, unit) => {
    const rows = cases.flatMap(({ name }, at) => {
      const of = (who) => figureOf(results[at], who, field, unit);
      const cellOf = (column) => (Array.isArray(column) ? quotient(...column.map(of)) : of(column));
      return field in results[at][0][OURS] ? [[name, ...columns.map(cellOf)]] : [];
    });
    console.log();
    return printTable([head, ...columns.map((column) => [column].flat().join(' / '))], rows);
  };
  const paired = others.includes('before') ? [[OURS, 'before']] : [];
  return [
    tableOf('µs of CPU', [...DIRECT, [OURS, BENTO]], 'cpuNs', 1e3),
    tableOf('bytes in Redis', [...DIRECT, [OURS, TEXT]], 'bytes', 1),
    tableOf('µs of CPU with a codec or from memory', [...others, ...paired], 'cpuNs', 1e3),
  ];
}
