/** `getOrSet` on one Redis beside BentoCache: one call at a time (`single`), and 64 (`shared`). */
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { cp, readFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { root } from '../../../tests/lib/releases/packages.mjs';
import { redisVersion, Server } from '../lib/servers.mjs';
import { casesOf, figure, figureOf, printHead, printTable, quotient } from '../lib/report.mjs';
import { chosen, runRounds } from '../lib/rounds.mjs';

const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
const app = fileURLToPath(new URL('../single/app.mjs', import.meta.url));

const ABOUT_SINGLE = `Microseconds of CPU time of the client's process, through ioredis,
for one call at a time in a namespace.`;
const ABOUT = `Microseconds of CPU time of the client's process, through ioredis, for 64 concurrent
calls. In parentheses are the commands that Redis runs for a single call, those of scripts included,
and the round trips that the call waits for.`;

/** The cases of one call at a time, each with the `calls` of one slice. */
const SINGLE_CASES = [
  { name: 'hit, one row', rows: 1, calls: 300 },
  { name: 'hit, 10 rows with a tag', rows: 10, hasTag: true, calls: 200 },
  { name: 'hit, 200 rows', rows: 200, calls: 40 },
  { name: 'miss, one row', rows: 1, isMiss: true, calls: 100 },
];
const DIRECT = ['GET by hand', 'Tidecache', 'BentoCache'];
const TUNED = [
  'Tidecache, msgpackr',
  'Tidecache, jsonCodec',
  'Tidecache, near',
  'BentoCache, memory',
];
/** How many slices of each case warm the JIT up, and how many make a round. */
const [WARM_SLICES, ROUND_SLICES] = [40, 8];

const WITH_TAGS = ['Tidecache', 'BentoCache'];
const casesFor = (all) => [
  { name: 'hot hit', contestants: WITH_TAGS },
  { name: 'hit from Redis', contestants: WITH_TAGS },
  { name: 'miss', contestants: WITH_TAGS },
  { name: 'invalidating 100,000', contestants: WITH_TAGS, isSingle: true },
  ...['get', 'set', 'hit', 'miss'].map((call) => ({ name: `plain ${call}`, contestants: all })),
];

/** Installs BentoCache apart from our tools, whose ioredis it refuses. */
export async function installPeers() {
  const project = path.join(root, 'target/bench/bentocache');
  await cp(new URL('../../../tests/lib/bentocache', import.meta.url), project, { recursive: true });
  execFileSync('npm', ['ci', '--silent', '--prefer-offline'], { cwd: project });
  const { dependencies } = JSON.parse(await readFile(path.join(project, 'package.json'), 'utf8'));
  const { msgpackr, ...versions } = dependencies;
  return { project, versions, msgpackr };
}

/** Starts the process of a contestant. `run(slice)` resolves with the CPU nanoseconds of a call. */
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
    for (let left = quick ? WARM_SLICES / 4 : WARM_SLICES; left > 0; left--) {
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
    return results;
  } finally {
    for (const { child } of apps) child.kill();
  }
}

function printSingles(cases, results, others) {
  const rows = cases.map(({ name }, at) => {
    const of = (who) => figureOf(results[at], who, 'cpuNs', 1e3);
    const ratio = quotient(of('Tidecache'), of('BentoCache'));
    return [name, ...DIRECT.map(of), ratio, ...others.map(of)];
  });
  const heads = ['one call at a time, µs of CPU', ...DIRECT, 'Tidecache / BentoCache', ...others];
  return printTable(heads, rows);
}

/** Resolves with the rounds of each case at 64 concurrent calls. */
async function measureConcurrent(cases, all, where, options) {
  const run = async (mode, some, count) => {
    const cells = [{ name: mode, parameters: { ...where, mode, cases: some }, contestants: all }];
    return (await runRounds({ ...options, part: 'shared', script, cells, count }))[0];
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

/** Resolves with the report of `measure`, which gets a server, and with the versions. */
async function onRedis(options, measure) {
  const { project, versions, msgpackr } = await installPeers();
  const folders = { Tidecache: options.folder, before: options.before };
  const redis = await Server.start('redis-server');
  try {
    const where = { project, folders, port: redis.respPort, ms: options.quick ? 400 : 800 };
    const report = await measure(where, msgpackr);
    const all = { ...versions, ...report.versions, 'redis-server': await redisVersion() };
    return { ...report, versions: all };
  } finally {
    await redis.stop();
  }
}

/** Measures the single calls that `--cells` names, and returns the report. */
export function runSingle(options) {
  const others = options.before ? [...TUNED, 'before'] : TUNED;
  const contestants = [...DIRECT, ...others];
  const cases = chosen(SINGLE_CASES, options).map((one) => ({ ...one, contestants }));
  return onRedis(options, async (where, msgpackr) => {
    const results = await measureSingles(cases, contestants, where, options);
    printHead('single', ABOUT_SINGLE);
    const tables = [printSingles(cases, results, others)];
    return { tables, cases: casesOf(cases, results), versions: { msgpackr } };
  });
}

/** The same for concurrent calls. */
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
