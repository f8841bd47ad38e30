/** Measures time, pauses and memory for a million entries under churn, and the expiry sweep. */
import { fileURLToPath } from 'node:url';

import { versionsOf } from '../lib/machine.mjs';
import { casesOf, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runNode, runRounds } from '../lib/rounds.mjs';

const ABOUT = `Churn: of 16 operations 8 read what was set lately, 7 set new keys, which mostly evicts, and one
deletes. Bytes: heap, external memory and wasm after a full collection, less what there was before the
cache; keys of 32 characters included, one value shared by all. Operations are timed in batches of 64;
the pause is the slowest batch.`;

const SWEEP_ABOUT = `The entries live from 1 s to 30 days. The benchmark's clock goes through those days in growing
steps, and each step sweeps once, as the timer would. Microseconds of CPU time of a step.`;

const NAMES = { 'tidecache:lru': 'Tidecache', 'lru-cache': 'lru-cache' };
const ENTRIES = 1_000_000;
/** The fields of each table, with their column headings. */
const HEADS = {
  churn: { cpuNs: 'ns per operation', pauseMs: 'longest pause, ms', bytes: 'bytes per entry' },
  sweep: { p50: 'median', p99: 'p99', p999: 'p99.9', longest: 'longest' },
};

/** Measures the churn, in a full run also the sweep, and returns the report. */
export async function runMemory(options) {
  const { rounds: count, quick, environment } = options;
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  const measure = (parameters) => runNode(script, parameters, environment, ['--expose-gc']);
  const churn = { op: 'churn', entries: ENTRIES, operations: (quick ? 1 : 4) * 1_048_576 };
  const sweep = { op: 'sweep', entries: ENTRIES };
  const all = [
    { name: 'churn 1M', parameters: churn, contestants: Object.keys(NAMES) },
    { name: 'sweep 1M', parameters: sweep, contestants: ['tidecache:lru'], isExtra: true },
  ];
  const cells = chosen(all, options);
  const results = await runRounds({ ...options, part: 'memory', measure, cells, count });
  const tables = cells.map(({ parameters: { op }, contestants }, at) => {
    printHead(`memory: ${op}`, op === 'sweep' ? SWEEP_ABOUT : ABOUT);
    const rows = contestants.map((who) => [
      NAMES[who],
      ...Object.keys(HEADS[op]).map((field) => figureOf(results[at], who, field)),
    ]);
    return printTable([op === 'sweep' ? 'sweep step, µs' : '', ...Object.values(HEADS[op])], rows);
  });
  return { tables, cases: casesOf(cells, results), versions: versionsOf(['lru-cache']) };
}
