/** A child process with several clients, which use the cluster until the parent sends `stop`. */
import process from 'node:process';
import { writeFileSync } from 'node:fs';

import { load } from '../../package.mjs';
import { Random } from '../../random.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../wait.mjs';
import { Talker } from '../talker.mjs';

const { DistributedCache } = await load('tidecache/cluster');

let [plan, talkers, running] = [];
/** Functions that close the Redis clients. */
const ends = [];

/** Resolves with a function that maps an address to a node, using `redisNode` for Redis servers. */
async function opener() {
  if (plan.nodes.every(({ redis }) => redis === undefined)) return (node) => node;
  const { redisNode } = await load('tidecache/redis-node');
  const { LIBRARIES } = await import('../../servers/redis-clients.mjs');
  return ({ redis, id }) => {
    const { client, end } = LIBRARIES[plan.library ?? 'node-redis'].single(redis);
    ends.push(end);
    return redisNode({ client, id, maxTimeout: ENDLESS_TIMEOUT_MS });
  };
}

/** Starts the clients of a plan; resolves when all are connected. */
async function begin(next) {
  plan = next;
  const open = await opener();
  talkers = Array.from({ length: plan.clients }, (_, at) => {
    const number = plan.first + at;
    const cache = new DistributedCache({ nodes: plan.nodes.map(open), ...plan.options });
    return new Talker(cache, { ...plan, number, random: new Random(plan.seed * 1_000 + number) });
  });
  await Promise.all(talkers.map(({ cache }) => cache.connect()));
  running = Promise.all(talkers.map((talker) => talker.run()));
}

/** Resolves when a `share` of the clients have made `count` more operations. None makes more. */
function calls({ count, share }) {
  let left = Math.ceil(share * talkers.length);
  let resume;
  const done = new Promise((resolve) => (resume = resolve));
  for (const talker of talkers) talker.make(count, done).then(() => --left === 0 && resume());
  return done;
}

/** Resolves when every client reports all nodes as `up`. */
async function linked() {
  const isUp = ({ state }) => state === 'up';
  await until('all links are up', () => talkers.every(({ cache }) => cache.nodes.every(isUp)));
}

async function stop() {
  talkers.forEach((talker) => talker.stop());
  await running;
  const stats = talkers.map(({ cache }) => cache.getStats());
  await Promise.all(talkers.map(({ cache }) => cache.close()));
  ends.splice(0).forEach((end) => end());
  writeFileSync(plan.file, talkers.flatMap(({ lines }) => lines).join(''));
  return { stats, faults: talkers.flatMap(({ faults }) => faults) };
}

function obey(what) {
  if (what === 'stop') return stop();
  if (what === 'linked') return linked();
  return what.plan === undefined ? calls(what) : begin(what.plan);
}

process.on('disconnect', () => process.exit());
process.on('message', async (what) => process.send((await obey(what)) ?? {}));
