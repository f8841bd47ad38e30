/** Compares the Rust client with the JavaScript client, and with the `redis` crate on one Redis. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { crateVersions } from '../lib/native-program.mjs';
import { casesOf, figure, printHead, printTable } from '../lib/report.mjs';
import { chosen, runNode, runRounds } from '../lib/rounds.mjs';
import { redisVersion, Server } from '../lib/servers.mjs';
import { median } from '../lib/statistics.mjs';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../../..', import.meta.url));
const script = fileURLToPath(new URL('cell.mjs', import.meta.url));

const ABOUT = `1,000 keys with values of 100 characters and a TTL. Client and servers share the machine's cores.`;

const CONTESTANTS = {
  'Rust, 3 nodes': { kind: 'nodes', nodes: 3 },
  'JavaScript, 3 nodes': { kind: 'nodes', nodes: 3, isJs: true },
  'Rust, Redis': { kind: 'engine' },
  'crate redis': { kind: 'redis' },
  'Rust, 3 nodes, 2 threads': { kind: 'nodes', nodes: 3, threads: 2, isExtra: true },
  'Rust, 1 node': { kind: 'nodes', nodes: 1, isExtra: true },
  'JavaScript, 1 node': { kind: 'nodes', nodes: 1, isJs: true, isExtra: true },
  'JavaScript, Redis': { kind: 'engine', isJs: true, isExtra: true },
};

/** Measures the clients and returns the report. */
export async function runRustClient(options) {
  const programs = await build(options.onProgress);
  const isFull = options.extent === 'full';
  const contestants = Object.keys(CONTESTANTS).filter((who) => isFull || !CONTESTANTS[who].isExtra);
  const all = [64, 1].flatMap((tasks) =>
    ['get', 'set'].map((op) => ({
      name: `${op}, ${tasks === 1 ? 'one by one' : `${tasks} concurrent`}`,
      parameters: { op, tasks, ms: isFull ? 2000 : 500 },
      contestants,
      isExtra: tasks === 1,
    })),
  );
  const [part, cells] = ['rust-client', chosen(all, options)];
  const measure = (parameters, environment) => measureOne(programs, parameters, environment);
  const results = await runRounds({ ...options, part, measure, cells, count: options.rounds });
  printHead(part, ABOUT);
  const rows = cells.map(({ name }, at) => [
    name,
    ...contestants.map((who) => figure(1e6 / median(results[at].map((one) => one[who].wallNs)))),
  ]);
  const { redis } = await crateVersions(['redis']);
  return {
    tables: [printTable(['thousands of calls a second', ...contestants], rows)],
    cases: casesOf(cells, results),
    versions: { 'redis-server': await redisVersion(), 'crate redis': redis },
  };
}

/** Returns the paths of the benchmark and of the server, by their names. */
async function build(onProgress) {
  onProgress('building benches/client.rs and tidecache-node');
  const words = 'bench --quiet --features node,redis --bench client --no-run'.split(' ');
  const options = { cwd: root, maxBuffer: 2 ** 28 };
  const { stdout } = await run('cargo', [...words, '--message-format=json'], options);
  const lines = stdout.trim().split('\n');
  const built = lines.map((line) => JSON.parse(line)).filter(({ executable }) => executable);
  return Object.fromEntries(built.map(({ target, executable }) => [target.name, executable]));
}

/** Measures one contestant on newly started servers. */
async function measureOne(programs, { who, op, tasks, ms }, environment) {
  const { kind, nodes, threads = 1, isJs = false } = CONTESTANTS[who];
  const servers = [];
  try {
    while (servers.length < (nodes ?? 1)) {
      const name = nodes === undefined ? 'redis-server' : 'tidecache-node';
      servers.push(await Server.start(name, programs['tidecache-node']));
    }
    const urls = servers.map(({ ws, respPort }) => ws ?? `redis://127.0.0.1:${respPort}`);
    if (isJs) return await runNode(script, { kind, urls, op, tasks, ms }, environment);
    const { stdout } = await run(programs.client, [kind, urls, op, tasks, threads, ms].map(String));
    return JSON.parse(stdout);
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
  }
}
