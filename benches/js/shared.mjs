/** Tags and stale values on one Redis beside BentoCache, and plain calls also beside `--before`. */
import { execFileSync } from 'node:child_process';
import { cp, readFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { root } from '../../tests/released/api/lib/packages.mjs';
import { redisVersion, Server } from './node-servers.mjs';
import { casesOf, figure, figureOf, printHead, printTable } from './report.mjs';
import { chosen, runRounds } from './rounds.mjs';

const script = fileURLToPath(new URL('shared-cell.mjs', import.meta.url));

const ABOUT = `1,000 keys with small objects, through ioredis. Microseconds of CPU time of the client's process at
64 calls at once; in parentheses the commands that Redis runs for a single call, those of scripts
included, and the round trips that the call waits for.`;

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
  await cp(new URL('bentocache', import.meta.url), project, { recursive: true });
  execFileSync('npm', ['ci', '--silent', '--prefer-offline'], { cwd: project });
  const { dependencies } = JSON.parse(await readFile(path.join(project, 'package.json'), 'utf8'));
  return { project, versions: dependencies };
}

/** Measures the cases that `--cells` names, and returns the report. */
export async function runShared(options) {
  const all = options.before ? [...WITH_TAGS, 'before'] : WITH_TAGS;
  const cases = chosen(casesFor(all), options);
  const { project, versions } = await installPeers();
  const folders = { Tidecache: options.folder, before: options.before };
  const redis = await Server.start('redis-server');
  try {
    const where = { project, folders, port: redis.respPort, ms: options.quick ? 400 : 1000 };
    const run = async (mode, some, count) => {
      const cells = [{ name: mode, parameters: { ...where, mode, cases: some }, contestants: all }];
      return (await runRounds({ ...options, part: 'shared', script, cells, count }))[0];
    };
    const [counted] = await run('count', cases, 1);
    const repeated = cases.filter(({ isSingle }) => !isSingle);
    const timed = await run('time', repeated, options.rounds);
    const results = cases.map(({ name, contestants }) =>
      timed.map((round) =>
        Object.fromEntries(
          contestants.map((who) => [who, { ...counted[who][name], ...round[who][name] }]),
        ),
      ),
    );
    printHead('shared', ABOUT);
    const rows = cases.map(({ name }, at) => [name, ...all.map((who) => shown(results[at], who))]);
    return {
      tables: [printTable(['µs of CPU (commands, round trips)', ...all], rows)],
      cases: casesOf(cases, results),
      versions: { ...versions, 'redis-server': await redisVersion() },
    };
  } finally {
    await redis.stop();
  }
}

function shown(rounds, who) {
  if (!(who in rounds[0])) return '';
  const { commands, roundTrips } = rounds[0][who];
  return `${figureOf(rounds, who, 'cpuNs', 1e3)} (${figure(commands)}, ${figure(roundTrips)})`;
}
