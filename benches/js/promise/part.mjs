/** Benchmarks awaited calls: sequential `get`s, and `getMany`. */
import { fileURLToPath } from 'node:url';

import { versionsOf } from '../lib/machine.mjs';
import { casesOf, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runNode, runRounds } from '../lib/rounds.mjs';
import { PROMISE } from './contestants.mjs';

const CELLS = [
  { title: '`get`, one key', op: 'get', size: 1, isExtra: true },
  { title: '`get`', op: 'get', size: 1_000 },
  { title: '`getMany`', op: 'get-many', size: 100 },
];

const ABOUT = `Awaited calls, CPU time for each key. get: one after the other, over 1,000 held keys. getMany: 100
held keys in one call. async-map is the least that anything awaited costs: an async method over a bare
Map, without limit or TTL. keyv as installed serialises values; the others keep them as they are.`;

/** Measures the awaited calls and returns the report. */
export async function runPromise(options) {
  const contestants = Object.keys(PROMISE);
  const all = CELLS.map(({ op, size, ...rest }) => ({
    ...rest,
    name: `${op} ${size}`,
    parameters: { op, size, ms: options.ms },
    contestants,
    check(measured) {
      for (const [who, { hitRatio }] of Object.entries(measured)) {
        if (hitRatio !== 1) throw new Error(`${op} ${size}: ${who} missed keys that it holds`);
      }
    },
  }));
  const cells = chosen(all, options);
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  const count = options.rounds;
  const measure = (parameters, environment) => runNode(script, parameters, environment);
  const results = await runRounds({ ...options, part: 'promise', measure, cells, count });
  printHead('promise', ABOUT);
  const rows = cells.map(({ title }, at) => [
    title,
    ...contestants.map((who) => figureOf(results[at], who, 'cpuNs')),
  ]);
  return {
    tables: [printTable(['ns per key', ...contestants], rows)],
    cases: casesOf(cells, results),
    versions: versionsOf(['keyv6', 'cache-manager', 'cacheable']),
  };
}
