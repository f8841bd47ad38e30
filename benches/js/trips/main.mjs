/**
 * Measures the elapsed time of single calls across a network with 1 ms of delay:
 *
 *     node benches/js/trips/main.mjs [--docs]
 *
 * It takes under a minute. With `--docs`, it also writes its tables into the manual.
 */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

import { installPeers } from '../../../tests/lib/bentocache/install.mjs';
import { TcpProxy } from '../../../tests/lib/proxy.mjs';
import { reportOnServers } from '../lib/measured-block.mjs';
import { median } from '../lib/statistics.mjs';
import { installDrivers } from '../sql/install.mjs';
import { CACHES } from './caches.mjs';

const DELAY_MS = 1;
/** The rounds that warm the code up, and those that count. */
const [WARM_ROUNDS, ROUNDS] = [10, 21];

const keysOf = (name) => Array.from({ length: 100 }, (_, at) => `${name}:${at}`);

/** Each call gets a cache and a new key. One that `needsTags` leaves out Keyv. */
const CALLS = {
  'a hit': { call: (cache) => cache.load('hot:0') },
  'a miss': { call: (cache, key) => cache.load(key) },
  'a miss with a new tag': { needsTags: true, call: (cache, key) => cache.load(key, [key]) },
  'a miss after an invalidation': {
    needsTags: true,
    // BentoCache compares times in milliseconds.
    prepare: (cache) => cache.invalidate('news').then(() => sleep(2)),
    call: (cache) => cache.load('front', ['news']),
  },
  'reading 100 keys': { call: (cache) => cache.getMany(keysOf('hot')) },
  'loading 100 missing keys': { call: (cache, key) => cache.loadMany(keysOf(key)) },
};

/** Resolves with the median milliseconds of a call for each cache. The caches take turns. */
async function measure(caches, name, { call, prepare, needsTags }) {
  const times = caches.map(() => []);
  for (let round = -WARM_ROUNDS; round < ROUNDS; round++) {
    for (const [at, cache] of caches.entries()) {
      if (needsTags && cache.invalidate === undefined) continue;
      await prepare?.(cache);
      const start = performance.now();
      await call(cache, `${name} ${round}`);
      if (round >= 0) times[at].push(performance.now() - start);
      // Lets the requests end that the call has not waited for.
      await sleep(3 * DELAY_MS);
    }
  }
  return times.map((all) => (all.length === 0 ? 'no tags' : median(all).toFixed(1)));
}

async function tableOf(backend, serverPort, projects) {
  const line = await TcpProxy.start(serverPort);
  const caches = [];
  for (const open of Object.values(CACHES)) {
    caches.push(await open({ backend, port: line.port, ...projects }));
    await caches.at(-1).loadMany(keysOf('hot'));
  }
  line.up.delayMs = DELAY_MS;
  const rows = [];
  for (const [name, how] of Object.entries(CALLS)) {
    rows.push([name, ...(await measure(caches, name, how))]);
  }
  return { heads: [`${backend}, ms`, ...Object.keys(CACHES)], rows };
}

async function report(postgres, redis) {
  const [peers, drivers] = [await installPeers(), await installDrivers()];
  const projects = { peers: peers.project, drivers: drivers.project };
  const tables = [
    await tableOf('Redis', redis.respPort, projects),
    await tableOf('PostgreSQL', postgres.port, projects),
  ];
  const libraries = `bentocache ${peers.versions.bentocache}, keyv ${drivers.versions.keyv}`;
  return { tables, libraries };
}

await reportOnServers('trips', async (postgres, redis) => {
  const result = await report(postgres, redis);
  // The clients are still connected, and report it when their servers stop.
  process.on('uncaughtException', () => undefined);
  return result;
}).catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
process.exit();
