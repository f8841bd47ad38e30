/** The process of a contestant. It runs the jobs that part.mjs sends, and answers with a number. */
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';

import { CONTESTANTS } from './contestants.mjs';

const { who, ...settings } = JSON.parse(process.argv[2]);
const getOrSet = await CONTESTANTS[who](settings);

const ROW = { id: 7, name: 'Ada', bio: 'x'.repeat(400) };
const HOT_KEYS = 64;
let misses = 0;

/** Makes `calls` calls, `concurrency` at a time, and returns the CPU microseconds per call. */
async function cost(calls, keyOf, loader, { tags, concurrency = 1 } = {}) {
  const before = process.cpuUsage();
  let next = 0;
  const work = async () => {
    while (next < calls) {
      const key = keyOf(next++);
      // Like a server's requests, each begins in its own callback, and not as part of a batch.
      if (concurrency > 1) await turn();
      const { id } = await getOrSet(key, loader, tags);
      if (id !== ROW.id) throw new Error(`${who} has returned a wrong value`);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / calls;
}

const JOBS = {
  calls({ name, calls, keys = HOT_KEYS, isMiss, tags, concurrency }) {
    const keyOf = (at) => `${name} ${isMiss ? misses++ : at % keys}`;
    return cost(calls, keyOf, () => ROW, { tags, concurrency });
  },

  /** Reads random keys of a filled table; returns the microseconds that a call takes. */
  async spread({ calls, rows }) {
    const keyOf = () => `row ${1 + Math.floor(rows * Math.random())}`;
    const began = performance.now();
    await cost(calls, keyOf, () => Promise.reject(new Error('a row is missing')));
    return (1000 * (performance.now() - began)) / calls;
  },

  /** Requests a few keys at a steady rate, and returns how often the query has run. */
  async stampede({ beginAt, seconds, perSecond, keys, queryMs }) {
    let queries = 0;
    const query = () => {
      queries++;
      return sleep(queryMs, ROW);
    };
    const calls = [];
    for (let at = 0; at < perSecond * seconds; at++) {
      await sleep(Math.max(0, beginAt + (1000 * at) / perSecond - Date.now()));
      calls.push(getOrSet(`hot ${beginAt} ${Math.floor(keys * Math.random())}`, query));
    }
    await Promise.all(calls);
    return queries;
  },
};

await getOrSet('first', () => ROW);
process.on('message', async ({ job, ...parameters }) => process.send(await JOBS[job](parameters)));
process.send('ready');
