/**
 * A process that uses a SQL engine. Its argument is JSON: `task`, and `path` or `port` and `table`.
 */
import { once } from 'node:events';
import process from 'node:process';

import { DistributedCache } from '../../../pkg/cluster-lite.js';
import { postgresEngine } from '../../../pkg/postgres.js';
import { sqliteEngine } from '../../../pkg/sqlite.js';

const { task, path, port, table, client, timeout } = JSON.parse(process.argv[2]);

async function sqlite() {
  const Database = client && (await import(client)).default;
  return sqliteEngine({ path, table, open: Database && ((file) => new Database(file)) });
}

async function postgres() {
  const { poolAt } = await import('../../lib/servers/postgres.mjs');
  return postgresEngine({ pool: poolAt(port, { allowExitOnIdle: true }), table });
}

const cache = new DistributedCache({ engine: await (path ? sqlite() : postgres()), timeout });

const TASKS = {
  /**
   * Waits until stdin ends, so that all processes start together. Then loads three keys, and
   * increments a shared counter twice.
   */
  async crowd() {
    console.log('ready');
    await once(process.stdin.resume(), 'end');
    let loads = 0;
    let longestMs = 0;
    for (let at = 0; at < 3; at++) {
      const began = performance.now();
      await cache.getOrSet(`k${at}`, () => ++loads, { tags: ['t'] });
      longestMs = Math.max(longestMs, performance.now() - began);
    }
    await cache.set('count', 0, { ifAbsent: true });
    for (let added = 0; added < 2;) {
      const { value, version } = await cache.getEntry('count');
      added += Number(await cache.compareAndSet('count', version, value + 1));
    }
    return { loads, longestMs };
  },

  /** Uses each statement, and ends without `close`. */
  async script() {
    const keys = ['', 'a\0b', '\uFEFFü😀'];
    await cache.clear();
    await cache.setMany(keys.map((key) => [key, Uint8Array.of(key.length)]));
    const found = [...(await cache.getMany(keys)).values()].map(([length]) => length);
    await cache.getOrSet('loaded', () => 'stored', { tags: ['t'], ttl: Infinity });
    const answers = [await cache.delete(''), await cache.set('loaded', 0, { ifAbsent: true })];
    await cache.set('last', 'awaited');
    return [...found, ...answers];
  },

  async killed() {
    await cache.set('last', 'awaited');
    process.kill(process.pid, 'SIGKILL');
  },

  /** Resolves with the error of a write. */
  blocked: () => cache.set('k', 1).catch(({ message }) => message),
};

console.log(JSON.stringify(await TASKS[task]()));
