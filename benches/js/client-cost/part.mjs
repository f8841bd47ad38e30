/** Measures the client's CPU time per call: the cache compared with bare Redis and NATS clients. */
import { fileURLToPath } from 'node:url';

import { NatsServers } from '../../../tests/lib/servers/nats-servers.mjs';
import { buildServer } from '../../../tests/lib/servers/release-build.mjs';
import { versionsOf } from '../lib/machine.mjs';
import { casesOf, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runNode, runRounds } from '../lib/rounds.mjs';
import { Server } from '../lib/servers.mjs';

const script = fileURLToPath(new URL('cell.mjs', import.meta.url));

const ABOUT = `10,000 keys with values of 100 characters; 64 concurrent calls. Microseconds of CPU time of the client's
process, all its threads. 'NATS client' sends the requests of a key-value get and put through
@nats-io/nats-core.`;

const CLIENTS = [
  { name: 'ioredis' },
  { name: 'redisEngine, ioredis' },
  { name: 'node-redis' },
  { name: 'redisEngine, node-redis' },
  { name: 'NATS client' },
  { name: 'natsEngine, connection' },
  { name: 'natsEngine, servers', isExtra: true },
  { name: 'three nodes' },
];
const CALLS = ['get', 'set'];

/** Measures the clients that `--cells` names, and returns the report. */
export async function runClientCost(options) {
  const { rounds, quick, onProgress } = options;
  const contestants = chosen(CLIENTS, options).map(({ name }) => name);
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
    const measure = (...cell) => runNode(script, ...cell);
    const [results] = await runRounds({ ...options, part, measure, cells, count: rounds });
    printHead(part, ABOUT);
    const byCall = CALLS.map((call) =>
      results.map((round) => Object.fromEntries(contestants.map((who) => [who, round[who][call]]))),
    );
    const rows = contestants.map((who) => [
      who,
      ...byCall.map((measured) => figureOf(measured, who, 'cpuNs', 1e3)),
    ]);
    const calls = CALLS.map((name) => ({ name, contestants }));
    return {
      tables: [printTable(['µs of CPU', ...CALLS], rows)],
      cases: casesOf(calls, byCall),
      versions: versionsOf(['ioredis', 'redis', '@nats-io/nats-core']),
    };
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
  }
}
