/**
 * Counts the old rows that an application serves while its writers are killed:
 *
 *     node benches/js/writers/main.mjs [--docs]
 *
 * It takes under three minutes. With `--docs`, it also writes its tables into the manual.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { text } from 'node:stream/consumers';

import { installPeers } from '../../../tests/lib/bentocache/install.mjs';
import { reportOnServers } from '../lib/measured-block.mjs';
import { figure } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';
import { installDrivers } from '../sql/install.mjs';

const PROCESSES = 3;
const [ROWS, TEAMS] = [100, 10];
/** How long each cache runs with kills, and without. */
const [KILLING_MS, CALM_MS] = [15_000, 5_000];
/** A process that is killed this close to the end is not started again. */
const START_MS = 1_000;

/** The names of the ways to write that app.mjs knows. */
const WAYS = {
  bentocache: 'BentoCache',
  delete: 'Tidecache, `delete`',
  invalidating: 'Tidecache, `invalidating`',
};

/** Runs app.mjs until it ends or kills itself, and resolves with its counts. */
async function runApp(settings) {
  const words = [path.join(import.meta.dirname, 'app.mjs'), JSON.stringify(settings)];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [said] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  if (said === '') throw new Error(`a process of ${settings.way} has crashed`);
  return JSON.parse(said);
}

/** Fills an empty cache, runs the processes for `ms`, and resolves with their counts. */
async function measure(settings, ms) {
  await runApp({ ...settings, fills: true });
  const end = Date.now() + ms;
  const lives = [];
  const restart = async () => {
    while (Date.now() < end - START_MS) lives.push(await runApp({ ...settings, end }));
  };
  await Promise.all(Array.from({ length: PROCESSES }, restart));
  const sum = (name) => lives.reduce((total, counts) => total + counts[name], 0);
  if (sum('writes') < ms / 200) throw new Error('the machine is too busy for this benchmark');
  const counts = ['reads', 'old', 'queries', 'writes', 'kills'].map((name) => [name, sum(name)]);
  return { ...Object.fromEntries(counts), writeMs: median(lives.flatMap((it) => it.writeMs)) };
}

/** Resolves with the rows of both tables. */
async function measureAll(common) {
  const [killed, calm] = [[], []];
  for (const backend of ['Redis', 'PostgreSQL']) {
    for (const [way, name] of Object.entries(WAYS)) {
      const title = `${backend}: ${name}`;
      console.error(title);
      const cellsOf = ({ reads, old, queries, writes }) =>
        [reads, old]
          .map((count) => count.toLocaleString('en'))
          .concat((queries / writes).toFixed(1));
      const withKills = await measure({ ...common, backend, way, kills: true }, KILLING_MS);
      killed.push([title, withKills.kills, ...cellsOf(withKills)]);
      const without = await measure({ ...common, backend, way, kills: false }, CALM_MS);
      calm.push([title, ...cellsOf(without), figure(without.writeMs)]);
    }
  }
  const heads = ['reads', 'old rows', 'queries per write'];
  return [
    { heads: [`with kills, in ${KILLING_MS / 1000} s`, 'kills', ...heads], rows: killed },
    { heads: [`without kills, in ${CALM_MS / 1000} s`, ...heads, 'median write, ms'], rows: calm },
  ];
}

async function report(postgres, redis) {
  const [peers, drivers] = [await installPeers(), await installDrivers()];
  await postgres.query(`create table users as
    select id, id % ${TEAMS} as team, 'user' || id as name, 0 as version
    from generate_series(0, ${ROWS - 1}) id`);
  const tables = await measureAll({
    rows: ROWS,
    teams: TEAMS,
    url: postgres.url,
    redisPort: redis.respPort,
    peers: peers.project,
    drivers: drivers.project,
  });
  const libraries = `bentocache ${peers.versions.bentocache}, ioredis ${peers.versions.ioredis}`;
  return { tables, libraries };
}

await reportOnServers('writers', report);
