/** What a call costs the caller's process: the cache beside the clients of Redis and NATS. */
import { fileURLToPath } from 'node:url';

import { NatsServers } from '../../tests/engines/lib/nats-servers.mjs';
import { buildServer, redisVersion, Server } from './node-servers.mjs';
import { interval, printHead, printTable } from './report.mjs';
import { runRounds } from './rounds.mjs';
import { median, spread } from './statistics.mjs';

const script = fileURLToPath(new URL('client-cost-cell.mjs', import.meta.url));

const ABOUT = `10,000 keys with values of 100 characters; 64 calls under way. 'CPU': microseconds of the client's process,
all its threads, a call. Ratios are of CPU against the rival in the same round: below 1 is cheaper. 'NATS client'
sends the requests of a key-value get and put through @nats-io/nats-core.`;

/** By client: its rival, and how many times the rival's CPU it may cost. */
const CLIENTS = {
  ioredis: [],
  'node-redis': ['ioredis'],
  'redisEngine, ioredis': ['ioredis', 2],
  'redisEngine, node-redis': ['ioredis', 2],
  'three nodes': ['ioredis', 2.5],
  'NATS client': [],
  'natsEngine, connection': ['NATS client', 2],
  'natsEngine, servers': ['NATS client', 2],
};
const HEADS = ['client', 'rival', 'get CPU', 'ratio', 'set CPU', 'ratio', 'goal'];

/** Measures the clients that `--cells` names, and their rivals. */
export async function runClientCost(options) {
  const { rounds, quick, onProgress, pattern } = options;
  const named = Object.keys(CLIENTS).filter((who) => pattern.test(who));
  const contestants = [...new Set(named.flatMap((who) => [CLIENTS[who][0] ?? who, who]))];
  const program = await buildServer(onProgress);
  const servers = [];
  try {
    servers.push(await NatsServers.start());
    for (const name of ['redis-server', ...Array(3).fill('tidecache-node')]) {
      servers.push(await Server.start(name, program));
    }
    const [nats, redis, ...nodes] = servers;
    const urls = {
      nats: nats.urls,
      redis: `redis://127.0.0.1:${redis.respPort}`,
      nodes: nodes.map(({ ws }) => ws),
    };
    const parameters = { urls, tasks: 64, ms: quick ? 500 : 1200 };
    const [part, cells] = ['client-cost', [{ name: 'get and set', parameters, contestants }]];
    const [results] = await runRounds({ ...options, part, script, cells, count: rounds });
    printHead(part, ABOUT);
    const rows = contestants.map((who) => rowOf(who, results));
    const versions = { 'redis-server': await redisVersion() };
    return { about: ABOUT, versions, tables: [printTable(HEADS, rows)], results };
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
  }
}

function rowOf(who, rounds) {
  const [rival = '', goal = ''] = CLIENTS[who];
  const figures = ['get', 'set'].flatMap((op) => {
    const cpu = (median(rounds.map((round) => round[who][op].cpuNs)) / 1e3).toFixed(1);
    if (rival === '') return [cpu, ''];
    const ratios = rounds.map((round) => round[who][op].cpuNs / round[rival][op].cpuNs);
    return [cpu, `${median(ratios).toFixed(2)} (${interval(spread(ratios))})`];
  });
  return [who, rival, ...figures, `${goal}`];
}
