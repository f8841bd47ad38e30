/** Benchmarks the cluster with real nodes, real sockets and one client process. */
import { fileURLToPath } from 'node:url';

import { casesOf, figure, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runRounds } from '../lib/rounds.mjs';

const ABOUT = `CacheNodes in processes of their own, sockets of \`ws\` on this machine, one client process; keys of 32
characters, values of 100. Microseconds by the clock, divided by the calls.`;

/** The client setups of cell.mjs with their column headings. `--full` adds `EXTRA_CLIENTS`. */
const CLIENTS = { quorum: 'three nodes', single: 'one node', near: 'near cache' };
const EXTRA_CLIENTS = { one: 'three, reading one', fetch: 'by fetch', port: 'by MessagePort' };

const SPEEDS = [
  { name: 'read, one by one', kind: 'read', loops: 1 },
  { name: 'read, 64 concurrent', kind: 'read', loops: 64 },
  { name: 'write, one by one', kind: 'write', loops: 1, isExtra: true },
  { name: 'write, 64 concurrent', kind: 'write', loops: 64 },
];

const grouped = (number) => number.toLocaleString('en');

/** Each fault runs once. `result` formats its measurements as a sentence. */
const FAULTS = [
  {
    name: 'one node is 200 ms late',
    parameters: { load: 'late' },
    contestants: ['hedging', 'plain'],
    result: ({ hedging, plain }) =>
      `${hedging.slow} of ${hedging.reads} reads take over 100 ms (${plain.slow} without \`hedge\`)`,
  },
  {
    name: 'one node is killed',
    parameters: { load: 'kill' },
    contestants: ['quorum'],
    result({ quorum: { kills } }) {
      const sum = (field) => grouped(kills.reduce((total, kill) => total + kill[field], 0));
      const slowest = figure(Math.max(...kills.map(({ worstMs }) => worstMs)));
      return `${sum('failed')} of ${sum('operations')} calls fail; the slowest takes ${slowest} ms`;
    },
  },
  {
    name: 'all nodes are killed and restarted',
    parameters: { load: 'restart' },
    contestants: ['quorum'],
    result: ({ quorum: { atOnce } }) =>
      `${grouped(atOnce.failedReads + atOnce.failedWrites)} calls fail; ` +
      `${grouped(atOnce.stale)} of ${grouped(atOnce.hits)} hits are outdated`,
  },
];

/** Measures the cluster and returns the report. */
export async function runCluster(options) {
  const isFull = options.extent === 'full';
  const clients = { ...CLIENTS, ...(isFull && EXTRA_CLIENTS) };
  const speeds = chosen(SPEEDS, options).map(({ name, kind, loops }) => ({
    name,
    parameters: { load: 'speed', kind, loops, ms: isFull ? 1_500 : 600 },
    contestants: Object.keys(clients).filter((who) => kind === 'read' || !/near|one/.test(who)),
  }));
  const faults = chosen(FAULTS, options);
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  const run = (cells, count) => runRounds({ ...options, part: 'cluster', script, cells, count });
  const [times, seen] = [await run(speeds, options.rounds), await run(faults, 1)];
  printHead('cluster', ABOUT);
  const timeRows = speeds.map(({ name, contestants }, at) => [
    name,
    ...Object.keys(clients).map((who) =>
      contestants.includes(who) ? figureOf(times[at], who, 'wallNs', 1e3) : '',
    ),
  ]);
  const faultRows = faults.map(({ name, result }, at) => [name, result(seen[at][0])]);
  const tables = [
    printTable(['µs per call', ...Object.values(clients)], timeRows),
    printTable(['Fault, of three nodes', 'Result'], faultRows),
  ];
  return { tables, cases: casesOf(speeds, times) };
}
