/** Compares `getOrSet` on one Redis with BentoCache, with 64 concurrent calls. */
import { fileURLToPath } from 'node:url';

import { onRedis } from '../lib/on-redis.mjs';
import { casesOf, figure, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runNode, runRounds } from '../lib/rounds.mjs';

const script = fileURLToPath(new URL('cell.mjs', import.meta.url));

const ABOUT = `Microseconds of CPU time of the client's process, through ioredis, for 64 concurrent
calls. In parentheses are the commands that Redis runs for a single call, those of scripts included,
and the round trips that the call waits for.`;

const WITH_TAGS = ['Tidecache', 'BentoCache'];
const casesFor = (all) => [
  { name: 'hot hit', contestants: WITH_TAGS },
  { name: 'hit from Redis', contestants: WITH_TAGS },
  { name: 'miss', contestants: WITH_TAGS },
  { name: 'invalidating 100,000', contestants: WITH_TAGS, isSingle: true },
  ...['get', 'set', 'hit', 'miss'].map((call) => ({ name: `plain ${call}`, contestants: all })),
];

/** Resolves with the rounds of each case at 64 concurrent calls. */
async function measureConcurrent(cases, all, where, options) {
  const run = async (mode, some, count) => {
    const cells = [{ name: mode, parameters: { ...where, mode, cases: some }, contestants: all }];
    const measure = (...cell) => runNode(script, ...cell);
    return (await runRounds({ ...options, part: 'shared', measure, cells, count }))[0];
  };
  const [counted] = await run('count', cases, 1);
  const repeated = cases.filter(({ isSingle }) => !isSingle);
  const timed = await run('time', repeated, options.rounds);
  return cases.map(({ name, contestants }) =>
    timed.map((round) =>
      Object.fromEntries(
        contestants.map((who) => [who, { ...counted[who][name], ...round[who][name] }]),
      ),
    ),
  );
}

/** Measures the concurrent calls that `--cells` names, and returns the report. */
export function runShared(options) {
  const all = options.before ? [...WITH_TAGS, 'before'] : WITH_TAGS;
  const cases = chosen(casesFor(all), options);
  return onRedis(options, async (where) => {
    const results = await measureConcurrent(cases, all, where, options);
    printHead('shared', ABOUT);
    const rows = cases.map(({ name }, at) => [name, ...all.map((who) => shown(results[at], who))]);
    const heads = ['64 concurrent calls, µs of CPU (commands, round trips)', ...all];
    return { tables: [printTable(heads, rows)], cases: casesOf(cases, results) };
  });
}

function shown(rounds, who) {
  if (!(who in rounds[0])) return '';
  const { commands, roundTrips } = rounds[0][who];
  return `${figureOf(rounds, who, 'cpuNs', 1e3)} (${figure(commands)}, ${figure(roundTrips)})`;
}
